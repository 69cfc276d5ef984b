//! Cards, surveys and networks for the tables of unit tests.
//!
//! A letter is both an address and a node: `a` has the id 1, `b` the id 2, and so on.

use std::sync::LazyLock;
use std::time::Duration;

use hamok::embedding::{Bootstrap, Input, Output, WriteId};
use hamok::operating::{GroupId, Problem, Status};
use hamok::{Cluster, Config, Node, NodeId, Ticks};

use super::identity::card::{Card, Profile, Progress, fingerprint};
use super::identity::history::LastEntry;
use super::identity::own::Own;
use super::identity::survey::{Failure, Reason, Survey};
use super::network::Network;

static OF_THREE: LazyLock<Status> = LazyLock::new(|| status_of(3));

pub(crate) fn ms(milliseconds: u64) -> Duration {
    Duration::from_millis(milliseconds)
}

pub(crate) fn id(letter: char) -> NodeId {
    NodeId::new(u64::from(letter) - u64::from('a') + 1)
}

/// Returns the status of `a` in a group of this size.
pub(crate) fn status_of(voters: u64) -> Status {
    Cluster::new(voters).expect("it is valid").node(1).status()
}

/// Returns the status of `a` in the group of `a`, `b` and `c`.
pub(crate) fn status(leader: Option<char>) -> Status {
    let mut status = OF_THREE.clone();
    status.leader = leader.map(id);
    status.ready = leader.is_some();
    status
}

/// Returns the ids of the first two writes of a node.
pub(crate) fn write_ids() -> [WriteId; 2] {
    let config = Config::latest(1.into(), 1.into(), Bootstrap::Found);
    let mut node = Node::new(config).expect("it is valid");
    let (request, _) =
        hamok::embedding::submit(Vec::new()).into_parts().expect("it can be encoded");
    let mut inputs = vec![
        Input::Request(hamok::embedding::RequestId::new(1), request),
        Input::Tick(Ticks::new(1)),
    ];

    let mut ids = Vec::new();
    while let Some(input) = inputs.pop() {
        for output in node.step(input) {
            if let Output::Persist(write) = output {
                ids.push(write.id());
                inputs.push(Input::Persisted(write.id()));
            }
        }
    }
    [ids[0], ids[1]]
}

/// Returns the card that a text describes: a letter, and words such as `group=1 members=abc`.
///
/// By default, the server runs and has no group. `a`, `b` and `c` have the data of the members in [`status`].
pub(crate) fn card(text: &str) -> Card {
    let letter = text.chars().next().expect("it has a letter");
    let member = status(None).configuration.incarnations(id(letter)).next();
    let mut profile = Profile {
        process: id(letter).get(),
        is_running: true,
        data: member.map(|peer| peer.incarnation),
        ..Profile::default()
    };
    let mut card = Card {
        id: id(letter),
        address: letter.into(),
        has_group: false,
        members: Vec::new(),
        profile: Profile::default(),
    };

    for word in text.split(' ').skip(1) {
        let (name, value) = word.split_once('=').unwrap_or((word, ""));
        let number = || value.parse::<u64>().expect("it is a number");
        let letters = value.chars();
        match name {
            "address" => card.address = value.into(),
            "members" => card.members = letters.map(|letter| (id(letter), letter.into())).collect(),
            "group" => profile.group = Some(GroupId::new(number())),
            "process" => profile.process = number(),
            "data" => profile.data = Some(number().into()),
            "starts" => profile.starts = number() as u32,
            "starting" => profile.is_running = false,
            "unmoved" => profile.is_at_stored_address = true,
            "disk" => profile.has_disk = true,
            "led" => profile.has_leader = true,
            "lost" => profile.has_lost_majority = true,
            "seeds" => profile.seeds = letters.map(|seed| fingerprint(&seed.to_string())).collect(),
            "founders" => profile.founders = letters.map(id).collect(),
            "contacts" => profile.contacts = letters.map(String::from).collect(),
            "disks" => profile.disks.extend(letters.map(|letter| (id(letter), true))),
            "diskless" => profile.disks.extend(letters.map(|letter| (id(letter), false))),
            "rival" => profile.rival = Some(value.into()),
            "index" => profile.progress = Some(Progress { index: number(), is_ready: false }),
            "lobby" => profile.last_entry = Some(LastEntry { term: 1, index: number() }),
            // It follows `lobby`, and makes the player a guest, whose ranked entry has no term.
            "last_term" => {
                let ranked = profile.last_entry.as_mut().expect("`lobby` comes first");
                profile.log_end = Some(LastEntry { term: number(), index: ranked.index });
                ranked.term = 0;
            }
            _ => panic!("unknown word {word:?}"),
        }
    }

    card.has_group = profile.group.is_some();
    card.profile = profile;
    card
}

/// Returns a survey of these seeds. Commas separate its results:
///
/// | result | meaning |
/// |---|---|
/// | `CARD` | a reply at the address in the card |
/// | `n: CARD` | a reply at the address `n` |
/// | `n: own`, `n: closed`, `n: unreachable`, `n: foreign`, `n: old` | another result at that address |
/// | `visitor: CARD` | a server that has connected |
pub(crate) fn survey(seeds: &str, results: &str) -> Survey {
    let mut survey =
        Survey { seeds: seeds.chars().map(String::from).collect(), ..Survey::default() };

    for result in results.split_terminator(", ") {
        let (at, text) = result.split_once(": ").unwrap_or(("", result));
        let mut fail = |reason| {
            survey.failures.insert(at.into(), Failure { reason, text: text.into() });
        };
        match (at, text) {
            ("", _) => survey.record(card(text).address, card(text)),
            ("visitor", _) => survey.visitors.push(card(text)),
            (_, "own") => survey.own.extend([at.to_owned()]),
            (_, "closed") => fail(Reason::Closed),
            (_, "unreachable") => fail(Reason::Unreachable),
            (_, "foreign") => fail(Reason::OtherCluster),
            (_, "old") => fail(Reason::OldRelease),
            _ => survey.record(at.into(), card(text)),
        }
    }
    survey
}

/// Returns the network of the server with this [`card`].
pub(crate) fn network(text: &str) -> Network {
    let me = card(text);
    let mut network = Network::new(me.address, "hamok".into(), [0; 32]);
    network.own = Own::new(me.id, me.profile);
    network
}

/// Checks that problems, written as `Kind: text` in one line each, contain the parts of `expected` between its
/// ` … ` in order. An empty text expects no problem.
#[track_caller]
pub(crate) fn assert_problems(
    problems: impl IntoIterator<Item = Problem>,
    expected: &str,
    case: &str,
) {
    let mut text = String::new();
    for problem in problems {
        text += &format!("{:?}: {problem}\n", problem.kind());
    }
    assert_eq!(text.lines().count(), expected.lines().count(), "{case}: {text:?} for {expected:?}");

    let mut rest = text.as_str();
    for part in expected.lines().flat_map(|line| line.split(" … ")) {
        let Some((_, after)) = rest.split_once(part) else {
            panic!("{case}: {text:?} lacks {part:?}")
        };
        rest = after;
    }
}
