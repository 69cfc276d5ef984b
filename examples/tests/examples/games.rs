//! The three forms of the game, with players who join, crash, return and leave.

use std::process::Command;
use std::time::Duration;

use tempfile::TempDir;

use crate::player::{Player, new_address};
use crate::proxies::delay_tcp;

#[test]
fn the_game_loop_works_at_30_to_144_frames_per_second_and_a_round_trip_of_300_ms() {
    let folder = TempDir::new().expect("a temporary folder can be created");
    let players = [30, 60, 144].map(|fps| (new_address(), new_address(), fps.to_string()));
    for (public, local, _) in &players {
        delay_tcp(public, local.clone(), Duration::from_millis(150));
    }
    play(|player| {
        let (public, local, fps) = &players[player];
        let mut command = Command::new(env!("CARGO_BIN_EXE_game_loop"));
        command.arg(public).arg(folder.path().join(fps)).env("LISTEN", local).env("FPS", fps);
        command
    });
}

#[test]
#[cfg(feature = "tokio")]
fn the_short_form_works() {
    let addresses = [(); 3].map(|()| new_address());
    play(|player| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_short_game"));
        command.arg(&addresses[player]);
        command
    });
}

#[test]
fn the_game_loop_has_guests_and_keeps_a_game_until_its_end() {
    let folder = TempDir::new().expect("a temporary folder can be created");
    let address = new_address();
    let start = |arguments: &[&str]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_game_loop"));
        Player::start(command.current_dir(folder.path()).args(arguments))
    };

    let mut host = start(&[&address, "ada"]);
    host.enter("pick gold");
    let invitation = host.sees("1 players, 1 coins");
    host.exits_after("quit");

    let host = start(&[&address, "ada", &invitation]);
    let mut guest = start(&["-", "bob", &invitation]);
    guest.sees("2 players, 1 coins, 1 voters");
    guest.exits_after("end");
    host.exits();

    let mut host = start(&[&address, "ada"]);
    let invitation = host.sees("1 players, 0 coins");
    let mut guest = start(&["-", "bob", &invitation]);
    guest.sees("2 players");

    // The adapter logs the problem.
    drop(host);
    guest.logs("`quit`");
}

fn play(command: impl Fn(usize) -> Command) {
    let join = |player, invitation: &str| Player::start(command(player).arg(invitation));
    let mut ada = Player::start(&mut command(0));
    let invitation = ada.sees("1 players");
    let mut bob = join(1, &invitation);
    let mut cyd = join(2, &bob.sees("2 players"));

    // All players reach for the same 20 coins.
    let mut players = [&mut ada, &mut bob, &mut cyd];
    for player in &mut players {
        player.sees("3 players, 0 coins, 3 voters");
    }
    for coin in 0..20 {
        players.iter_mut().for_each(|player| player.enter(&format!("pick {coin}")));
    }
    assert_eq!(players.map(|player| player.wins(20)).iter().sum::<usize>(), 20);

    // The host crashes. It returns with an invitation that contains only its own address.
    drop(ada);
    bob.enter("pick gold");
    assert_eq!(bob.wins(1), 1);
    let mut ada = join(0, &invitation);
    ada.enter("pick gold");
    assert_eq!(ada.wins(1), 0);
    ada.sees("3 players, 21 coins, 3 voters");

    // One player leaves, and one of the two others is killed.
    cyd.exits_after("leave");
    bob.sees("2 players");
    drop(ada);
    bob.sees("players are missing; wait, `recover`");
    bob.enter("recover");
    bob.sees("1 players, 21 coins");
    bob.enter("pick silver");
    assert_eq!(bob.wins(1), 1);
}

#[cfg(feature = "quic")]
mod quic {
    use std::sync::atomic::Ordering;
    use std::time::Instant;

    use super::*;
    use crate::proxies::udp::{Link, connect};

    #[test]
    fn the_game_works() {
        let (folder, addresses) = (folder_with_key(), [(); 3].map(|()| new_address()));
        play(|player| command(&folder, &addresses[player], &addresses[player]));
    }

    #[test]
    fn a_player_with_another_key_is_refused() {
        let ([ours, theirs], [ada, eve]) =
            ([(); 2].map(|()| folder_with_key()), [(); 2].map(|()| new_address()));
        let mut host = Player::start(&mut command(&ours, &ada, &ada));
        let invitation = host.sees("1 players");
        Player::start(command(&theirs, &eve, &eve).arg(invitation))
            .logs("invalid peer certificate");
    }

    #[test]
    fn a_late_joiner_gets_1_mb_at_200_ms_and_5_percent_loss() {
        let round_trip = Duration::from_millis(200);
        join_late(Link { round_trip, loss_percent: 5, bytes_per_second: 10_000_000 });
    }

    #[test]
    fn a_late_joiner_gets_1_mb_at_125_kb_per_second() {
        let round_trip = Duration::from_millis(40);
        join_late(Link { round_trip, loss_percent: 0, bytes_per_second: 125_000 });
    }

    fn join_late(link: Link) {
        let (folder, [ada, ada_local, bob, bob_local]) =
            (folder_with_key(), [(); 4].map(|()| new_address()));
        let sent = connect([(&ada, &ada_local), (&bob, &bob_local)], link);
        let mut host = Player::start(&mut command(&folder, &ada, &ada_local));
        (0..250).for_each(|coin| host.enter(&format!("pick {coin:04000}")));
        let invitation = host.sees("1 players, 250 coins");

        let begun = Instant::now();
        Player::start(command(&folder, &bob, &bob_local).arg(invitation))
            .sees("2 players, 250 coins");
        let sent = sent.load(Ordering::Relaxed);
        println!("{sent} bytes were sent in {:?}", begun.elapsed());
        assert!((1_000_000..=3_000_000).contains(&sent));
    }

    fn command(folder: &TempDir, public: &str, local: &str) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_quic"));
        command.current_dir(folder.path()).args([public, &public.replace(':', "_")]);
        command.env("KEY", "key.pem").env("LISTEN", local);
        command
    }

    fn folder_with_key() -> TempDir {
        let folder = TempDir::new().expect("a temporary folder can be created");
        let it = rcgen::generate_simple_self_signed(["lobby".into()]).expect("the name is valid");
        let pem = it.cert.pem() + &it.signing_key.serialize_pem();
        std::fs::write(folder.path().join("key.pem"), pem).expect("the folder can be written");
        folder
    }
}
