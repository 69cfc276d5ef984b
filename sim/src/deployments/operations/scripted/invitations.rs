//! A pasted invitation leads to its lobby, whatever a chat has added. A damaged or outdated one gives an error that says so.

use std::net::SocketAddr;
use std::time::Duration;

use hamok::operating::ProblemKind;
use hamok_server::{Bytes, Input, Invitation, LobbyKey, Output, Settings, Ticket};

use crate::deployments::expectation::{Checked, require, same};
use crate::deployments::operations::stage::Stage;
use crate::deployments::pid::Pid;
use crate::deployments::process::Program;
use crate::deployments::scripted::runner::tests;
use crate::deployments::spec::Spec;

tests! {
    seeds: 4;
    pasted_invitations,
}

/// The version of the game.
const SCHEMA: u32 = 2;

fn pasted_invitations(stage: &mut Stage) -> Checked {
    check_addresses(stage)?;

    let key =
        stage.rng.chance(500_000).then(|| LobbyKey(std::array::from_fn(|_| stage.rng.raw() as u8)));
    let address = stage.world.address_of_any_form(&mut stage.rng);
    let host = start_host(stage, &address, key.clone());
    let text = stage.world.node(host).invitation().ok_or("a host has no invitation")?.to_string();
    check_damage::<Invitation>(stage, &text)?;

    let invitation: Invitation = decorate(stage, &text).parse()?;
    same("the key of an invitation", invitation.key(), key.as_ref())?;
    check_guest(stage, &invitation)?;
    expect_refusal(stage, &invitation, SCHEMA - 1, ProblemKind::WrongVersion)?;

    // The host's next lobby has the same address.
    stage.world.kill(host);
    let next = start_host(stage, &address, key);
    expect_refusal(stage, &invitation, SCHEMA, ProblemKind::WrongGroup)?;
    same("the players of the next lobby", stage.world.members(next), 1)?;

    check_web_server(stage, &invitation)
}

/// A web server has taken over the address of an invitation. A further address may still lead to the lobby.
fn check_web_server(stage: &mut Stage, invitation: &Invitation) -> Checked {
    let [address, silent] = stage.world.addresses();
    stage.world.launch_program(Spec::new(&address, &[]), |_| WebServer);
    stage.world.host(&address).is_raw = true;

    let outdated = format!("hamok:{address}/{}", invitation.name()).parse()?;
    expect_refusal(stage, &outdated, SCHEMA, ProblemKind::Incompatible)?;

    let doubtful = format!("hamok:{address},{silent}/{}", invitation.name()).parse()?;
    let player = launch(stage, guest(&doubtful), SCHEMA);
    let text = stage.world.report(player, ProblemKind::Waiting);
    require(
        text.contains(&format!("cannot connect to {address}")),
        format_args!("a player reads: {text}"),
    )
}

/// A host that listens on all interfaces, or on any port, still hands out an address that can be dialed.
fn check_addresses(stage: &mut Stage) -> Checked {
    for (configured, listener) in
        [("0.0.0.0:0", "0.0.0.0:9"), ("[::]:9", "[::]:9"), ("0.0.0.0:9", "10.9.9.9:9")]
    {
        let mut spec = stage.server(&[]).with(Settings::host);
        spec.settings.address = configured.to_owned();
        spec.settings.listens_at = Some(listener.parse()?);
        let host = stage.world.start_ready(spec);

        let invitation = stage.world.node(host).invitation().ok_or("a host has no invitation")?;
        let address: SocketAddr = invitation.addresses()[0].parse()?;
        let can_be_dialed = !address.ip().is_unspecified() && address.port() == 9;
        require(can_be_dialed, format_args!("a host at {configured} invites to {address}"))?;
        stage.world.kill(host);
    }
    Ok(())
}

fn start_host(stage: &mut Stage, address: &str, key: Option<LobbyKey>) -> Pid {
    let spec = Spec::new(address, &[]).with_socket_of_address().with(|settings| {
        settings.host();
        settings.lobby_key = key;
    });
    stage.world.start_ready(spec.configure(|config| config.schema_version = SCHEMA))
}

fn guest(invitation: &Invitation) -> Settings {
    let mut settings = Settings::guest(invitation.clone());
    settings.is_in_memory = true;
    settings
}

fn launch(stage: &mut Stage, settings: Settings, schema_version: u32) -> Pid {
    let spec = Spec { settings, ..stage.server(&[]) };
    stage.world.start(spec.configure(move |config| config.schema_version = schema_version))
}

/// A guest returns to its seat with the text of its ticket.
fn check_guest(stage: &mut Stage, invitation: &Invitation) -> Checked {
    let first = launch(stage, guest(invitation), SCHEMA);
    stage.world.ready(first);
    let id = stage.world.status(first).identity.peer.id;
    let text = stage.world.node(first).ticket().ok_or("a player has no ticket")?.to_string();
    check_damage::<Ticket>(stage, &text)?;
    stage.world.kill(first);

    let ticket: Ticket = format!(" {text}\n").parse()?;
    same("the player of a ticket", ticket.player(), id)?;
    let mut settings = guest(invitation);
    settings.ticket = Some(ticket);
    let second = launch(stage, settings, SCHEMA);
    stage.world.ready(second);
    same("the id of a player with a ticket", stage.world.status(second).identity.peer.id, id)?;
    stage.world.kill(second);
    Ok(())
}

fn expect_refusal(
    stage: &mut Stage,
    invitation: &Invitation,
    schema_version: u32,
    kind: ProblemKind,
) -> Checked {
    let player = launch(stage, guest(invitation), schema_version);
    stage.world.refusal(player, kind);
    same("the group of a refused player", stage.world.status(player).group, None)?;
    stage.world.kill(player);
    Ok(())
}

/// A text of which only a part was copied is never valid.
fn check_damage<T: std::str::FromStr>(stage: &mut Stage, text: &str) -> Checked {
    for _ in 0..8 {
        let cut = stage.rng.between(1, text.len() as u64 - 1) as usize;
        for part in [&text[..cut], &text[cut..]] {
            require(part.parse::<T>().is_err(), format_args!("{part:?} passes for {text:?}"))?;
        }
    }
    Ok(())
}

/// Adds what chats and mail programs add.
fn decorate(stage: &mut Stage, text: &str) -> String {
    let (start, end) = text.split_at(stage.rng.below(text.len()));
    let inserted = stage.rng.pick(&["", "\r\n", "\u{200b}", "\u{ad}"]);
    let (opening, closing) = stage.rng.pick(&[("", "\n"), ("<", ">"), (" “", "”")]);
    format!("{opening}{start}{inserted}{end}{closing}")
}

struct WebServer;

impl Program for WebServer {
    fn step(
        &mut self,
        _: Duration,
        inputs: &mut Vec<Input>,
        outputs: &mut Vec<Output>,
    ) -> Duration {
        let mut open = Vec::new();
        for input in inputs.drain(..) {
            if let Input::Opened(connection, _) = input {
                open.push(connection);
            } else if let Input::Closed(connection, _) = input {
                open.retain(|other| *other != connection);
            }
        }

        for connection in open {
            outputs.push(Output::Send(
                connection,
                Bytes::from_static(b"HTTP/1.1 400 Bad Request\r\n\r\n"),
            ));
        }
        Duration::from_secs(60)
    }
}
