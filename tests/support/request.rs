//! Parses the requests of scripts.

use hamok::codecs::Bytes;
use hamok::embedding::{Request, Sequence, SessionId, open_session};
use hamok::operating::{Index, MemberChange, change_members, join, leave, transfer_leadership};
use hamok::{Call, Collection, Ticks, sync};

use super::cluster::{Cluster, EMITTER, LOCK, MAP};
use super::script::{count, node, number};

impl Cluster {
    /// Parses a request and its options.
    ///
    /// # Panics
    /// If the request or an option is unknown.
    pub(super) fn parse_request(&self, words: &[&str]) -> Request {
        let options = words.iter().position(|word| word.contains('=')).unwrap_or(words.len());
        let (what, options) = words.split_at(options);
        let mut request = match what {
            ["change", changes @ ..] => only(change_members(self.changes(changes))),
            what => operation(what),
        };
        for option in options {
            request = match option.split_once('=').expect("an option has a value") {
                ("timeout", ticks) => request.with_timeout(Ticks::new(number(ticks))),
                ("session", place) => {
                    let place: Vec<u64> = place.split('/').map(number).collect();
                    let session = SessionId::new(Index::new(place[0]));
                    request.in_session(session, Sequence::new(place[1]), Sequence::new(place[2]))
                }
                (unknown, _) => panic!("unknown option: {unknown}"),
            };
        }
        request
    }

    /// Parses membership changes: `+4` adds a voter, `~4` a learner, `+4/2` a voter that replaces
    /// n2, and `-4` removes n4. Each node has its current incarnation.
    fn changes(&self, words: &[&str]) -> Vec<MemberChange> {
        let mut changes = Vec::new();
        let mut words = words.iter();
        while let Some(word) = words.next() {
            let add = |named: &str, voter| {
                let (id, replaces) = match named.split_once('/') {
                    Some((id, replaces)) => (node(id), Some(node(replaces))),
                    None => (node(named), None),
                };
                let peer = self.peer(id);
                MemberChange::Add { peer, metadata: Bytes::default(), voter, replaces }
            };
            let mut next = || node(words.next().expect("a node's number follows"));
            changes.push(match (*word, word.split_at(1)) {
                ("promote", _) => MemberChange::Promote(next()),
                ("demote", _) => MemberChange::Demote(next()),
                (_, ("+", named)) => add(named, true),
                (_, ("~", named)) => add(named, false),
                (_, ("-", id)) => MemberChange::Remove(node(id)),
                (unknown, _) => panic!("unknown change: {unknown}"),
            });
        }
        changes
    }
}

fn operation(words: &[&str]) -> Request {
    let text = |at: usize| words[at].to_owned();
    match words {
        ["set", ..] => only(MAP.set(text(1), text(2))),
        ["insert", ..] => only(MAP.insert(text(1), text(2))),
        ["update-if", ..] => only(MAP.update_if(text(1), text(2), text(3))),
        ["lease", _, _, time] => {
            only(MAP.expires_after(Ticks::new(number(time))).set(text(1), text(2)))
        }
        ["renew", _, time] => only(MAP.expires_after(Ticks::new(number(time))).renew(text(1))),
        ["acquire", _] => only(LOCK.acquire(text(1))),
        ["remove", ..] => only(MAP.remove(text(1))),
        ["clear"] => only(MAP.clear()),
        ["set-big", size] => only(MAP.set("big".to_owned(), "x".repeat(count(size)))),
        ["read", ..] => only(MAP.read(text(1))),
        ["subscribe", event] => only(EMITTER.subscribe(event, String::new())),
        ["subscribe", event, metadata] => only(EMITTER.subscribe(event, (*metadata).to_owned())),
        ["unsubscribe", event] => only(EMITTER.unsubscribe(event)),
        ["close-emitter"] => only(EMITTER.close()),
        ["reopen-emitter"] => only(EMITTER.reopen()),
        ["publish", event, _] => only(EMITTER.publish(event, text(2))),
        ["notify", event, _] => only(EMITTER.notify(event, text(2))),
        ["sync"] => only(sync()),
        ["open-session"] => only(open_session()),
        ["leave"] => only(leave()),
        ["join"] => only(join(true)),
        ["join", "learner"] => only(join(false)),
        ["transfer"] => only(transfer_leadership(None)),
        ["transfer", to] => only(transfer_leadership(Some(node(to)))),
        ["remote", rest @ ..] => super::remote::request(rest),
        unknown => panic!("unknown request: {unknown:?}"),
    }
}

pub(super) fn only<R>(call: Call<R>) -> Request {
    call.into_parts().expect("short text can be encoded").0
}
