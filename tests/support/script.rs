//! The script language, and the commands that run it.
//!
//! A script has one command per line. Lines that start with `#` are comments. `1` is node n1, and
//! most commands also accept `all`. By default, disks confirm writes at once, and the transcript
//! shows events and replies. Time passes only when a script says so.
//!
//! **Nodes**
//!
//! | command | effect |
//! |---|---|
//! | `group 3 [key=value …]` | starts n1 to n3 as a group: n1 leads in term 2, all nodes have exchanged messages, and they use the latest format version |
//! | `nodes 3 [key=value …]` | creates n1 to n3 with each other as peers, but does not start them |
//! | `join 4 [learner] [contact=2] [key=value …]` | starts a new node that asks n2 (default: n1) to join the group |
//! | `configure 1 key=value …` | changes a node's settings from its next start on; see `settings.rs` for the keys |
//! | `end-follower-commit 1` | switches `Config::follower_commit` off while the node runs |
//! | `start 1`, `restart 1` | starts a node: from its disk, or as a new node if the disk is empty |
//! | `crash 1 [keep N] [torn]` | stops a node; of its unconfirmed writes the first N survive, and half of the next if `torn` |
//! | `wipe 1` | erases the disk of a stopped node, which then starts as a new incarnation |
//! | `recover 1 [2 …]` | makes a stopped node start as a new group with these members |
//!
//! **Time and network**
//!
//! | command | effect |
//! |---|---|
//! | `tick 1 5` | advances one node's clock by 5 ticks |
//! | `ended all 1` | the nodes detect that the process of n1 has ended |
//! | `resume 1` | the process of n1 continues after a pause of unknown length |
//! | `run 5` | 5 times: advances all clocks by one tick, then delivers everything |
//! | `settle` | delivers messages and their responses until none is in flight |
//! | `deliver 1 2 [Kind] [first]` | delivers what is in flight from n1 to n2: all, one kind of message, or only the first |
//! | `drop 1 2 …` | loses these messages |
//! | `delay 1 2 …` | holds these messages back until `release` |
//! | `duplicate 1 2 …` | copies these messages and holds the copies back until `release` |
//! | `release` | puts all held messages in flight |
//! | `cut 1 2`, `cut-one-way 1 2`, `isolate 1` | breaks links: in both directions, from n1 to n2, between n1 and all others |
//! | `heal` | restores all links |
//! | `start-election 1` | advances one node's clock until its election timeout expires and it starts an election |
//! | `win-election 1` | repeats `start-election` until the node leads; delivers only election messages |
//!
//! **Disks**
//!
//! | command | effect |
//! |---|---|
//! | `disk 1 fast`, `disk 1 slow 7`, `disk 1 paused` | confirms writes at once, after 7 ticks, or only on `confirm` |
//! | `confirm 1 [N]` | a paused disk confirms its next N writes, or all |
//! | `fail-write 1` | a paused disk reports that its next write failed; later pending writes are lost |
//! | `lose-records 1 N` | the disk of a stopped node loses its last N records, although it confirmed them |
//! | `back-up 1`, `restore-backup 1` | copies a node's file; replaces the file of a stopped node by the copy |
//!
//! **Requests**
//!
//! `request 1 …` sends a request to a node. `timeout=5` sets its timeout in ticks. `session=3/1/2`
//! sends it in session 3 with sequence number 1, and acknowledges all results below 2.
//!
//! | request | effect |
//! |---|---|
//! | `set k v`, `insert k v`, `update-if k v old`, `remove k`, `clear`, `read k` | map operations |
//! | `acquire v` | requests the lock |
//! | `lease k v 20`, `renew k 20` | sets an entry that expires after 20 ticks; lets it expire 20 ticks from now |
//! | `set-big 80000` | sets the key `big` to a value of 80,000 bytes |
//! | `open-session`, `sync` | opens a session; waits until the node has applied all committed entries |
//! | `change +4 ~6 +5/2 -3 promote 6 demote 2` | changes members: adds n4 as voter and n6 as learner, replaces n2 by n5, removes n3, … |
//! | `join [learner]`, `leave`, `transfer [3]` | this node joins or leaves; the leader transfers leadership |
//! | `subscribe e [metadata]`, `unsubscribe e` | changes this node's subscription to event `e` |
//! | `publish e payload`, `notify e payload` | sends an event to its subscribers, with or without acknowledgements |
//! | `close-emitter`, `reopen-emitter` | closes or reopens the emitter on this node |
//! | `remote set k v`, also `insert`, `get`, `read`, `adopt`, `sync` | remote map operations |
//!
//! **The external store of the remote map**
//!
//! | command | effect |
//! |---|---|
//! | `call 1 execute` | the store executes the first pending call of n1 and returns the result |
//! | `call 1 drop`, `call 1 drop-result` | the call, or only its result, is lost |
//! | `call 1 delay`, `call 1 release` | n1 gives up on the call; later the store executes it after all |
//! | `store` | prints the store's entries and its fence row |
//!
//! **Output and checks**
//!
//! | command | effect |
//! |---|---|
//! | `show …` | selects what the transcript shows from here on: `events`, `replies`, `persists`, `calls`, `sends` (all messages), kinds of messages, topics of events, or `nothing` |
//! | `quiet …` | runs any other command without showing its output |
//! | `status 1`, `members 1`, `log 1` | prints a node's role and indexes, its configuration, or its log and snapshot |
//! | `fence 1` | prints a leader's fence, without its group |
//! | `map 1`, `emitter 1` | prints a node's copy of the map, or its list of subscriptions |
//! | `lock 1` | prints who holds the lock, as far as this node has applied |
//! | `stored 1`, `stored-log 1` | prints what a node's disk contains: term, vote and last entry, or snapshot and log |
//! | `assert-equal` | fails unless all running nodes have applied the same entries and have the same state |
//!
//! Topics of events: `elections`, `members`, `transfers`, `snapshots`, `storage`, `changes`,
//! `results`, `emissions`, `locks`, `logs`, `drops`, `contacts`.

use std::collections::BTreeSet;

use hamok::embedding::Input;
use hamok::{NodeId, Ticks};

use super::cluster::{Cluster, EMITTER, LOCK, MAP};
use super::machine::Speed;
use super::network::Selection;
use super::report;
use super::settings::configure;

impl Cluster {
    /// Runs a script.
    ///
    /// # Panics
    /// If a command is invalid, or a check fails.
    pub(crate) fn play(&mut self, script: &str) {
        for line in script.lines().map(str::trim) {
            self.transcript.command(line);
            if !line.is_empty() && !line.starts_with('#') {
                self.command(line);
            }
        }
    }

    fn command(&mut self, line: &str) {
        let (verb, rest) = line.split_once(' ').unwrap_or((line, ""));
        let words: Vec<&str> = rest.split_whitespace().collect();
        match verb {
            "quiet" => self.without_output(|cluster| cluster.command(rest)),
            "nodes" | "group" => self.set_up(verb, &words),
            "start" | "restart" | "wipe" | "back-up" | "restore-backup" | "start-election"
            | "win-election" | "isolate" | "fail-write" | "status" | "members" | "log"
            | "fence" | "stored" | "stored-log" | "map" | "lock" | "emitter" => {
                for id in self.parse_nodes(words[0]) {
                    self.on_node(verb, id);
                }
            }
            "configure" => self.configure(node(words[0]), |config| {
                words[1..].iter().for_each(|word| configure(config, word));
            }),
            "join" => self.on_join(&words),
            "crash" => self.on_crash(&words),
            "lose-records" => self.lose_records(node(words[0]), count(words[1])),
            "recover" => {
                let ids: Vec<NodeId> = words.iter().map(|word| node(word)).collect();
                self.recover(ids[0], &ids[1..]);
            }
            "tick" => {
                for id in self.parse_nodes(words[0]) {
                    self.feed(id, Input::Tick(Ticks::new(number(words[1]))));
                }
            }
            "ended" => {
                for id in self.parse_nodes(words[0]) {
                    self.feed(id, Input::PeerEnded(node(words[1])));
                }
            }
            "resume" => self.feed(node(words[0]), Input::Resumed),
            "end-follower-commit" => self.machine_mut(node(words[0])).end_follower_commit(),
            "run" => self.run(number(words[0])),
            "settle" => self.settle(),
            "deliver" => self.deliver(&selection(&words)),
            "drop" | "duplicate" | "delay" => self.on_fault(verb, &selection(&words)),
            "release" => {
                let count = self.network.release();
                self.transcript.note(format!("{count} released"));
            }
            "cut" | "cut-one-way" => self.on_cut(verb, &words),
            "heal" => self.network.heal(),
            "disk" | "confirm" => self.on_disk(verb, &words),
            "request" => {
                let request = self.parse_request(&words[1..]);
                self.request(node(words[0]), request);
            }
            "call" => self.on_call(node(words[0]), &words[1..]),
            "store" => self.transcript.note(self.external.describe()),
            "show" => {
                let selected = words.iter().filter(|word| **word != "nothing");
                self.transcript.show_only(selected.map(ToString::to_string).collect());
            }
            "assert-equal" => self.assert_equal(),
            unknown => panic!("unknown command: {unknown}"),
        }
    }

    fn set_up(&mut self, verb: &str, words: &[&str]) {
        self.add(number(words[0]), |config| {
            // Then the log of a group always has one entry that raises the version, whichever is the latest. So a
            // new format version shifts no index in the transcripts.
            if verb == "group" {
                config.founding_version = 1;
            }
            for word in &words[1..] {
                configure(config, word);
            }
        });
        if verb == "group" {
            self.without_output(|cluster| {
                for id in cluster.ids() {
                    cluster.start(id);
                }
                cluster.settle();
                // Followers first contact each other when they start an election. The leader stays
                // in office because the others refuse these pre-votes.
                for id in cluster.ids().into_iter().skip(1) {
                    cluster.start_election(id);
                    cluster.settle();
                    cluster.run(2);
                }
            });

            for id in self.ids() {
                let version = self.machine(id).config.newest_version;
                assert_eq!(self.status(id).version, version, "the format version of {id}");
            }
        }
    }

    fn on_node(&mut self, verb: &str, id: NodeId) {
        match verb {
            "start" | "restart" => self.start(id),
            "wipe" => self.wipe(id),
            "back-up" => self.back_up(id),
            "restore-backup" => self.restore_backup(id),
            "start-election" => self.start_election(id),
            "win-election" => self.win_election(id),
            "isolate" => {
                for other in self.ids() {
                    self.network.cut(id, other);
                    self.network.cut(other, id);
                }
            }
            "fail-write" => self.fail_write(id),
            "status" | "members" | "log" | "fence" if self.machine(id).node().is_none() => {
                self.transcript.note(format!("{id} is down"));
            }
            "status" => self.transcript.note(report::role(&self.status(id))),
            "members" => self.transcript.note(report::members(&self.status(id))),
            "log" => self.transcript.note(report::log(&self.status(id))),
            "fence" => self.transcript.note(report::fence(&self.status(id))),
            "stored" => self.transcript.note(report::stored(id, &self.stored(id))),
            "stored-log" => self.transcript.note(report::stored_log(id, &self.stored(id))),
            "map" => {
                let view = self.machine(id).node().expect("the node is running").map(&MAP);
                let entries = view
                    .iter()
                    .map(|entry| entry.expect("text decodes"))
                    .map(|(key, value)| format!(" {key}={value}"));
                self.transcript.note(format!("{id} map:{}", entries.collect::<String>()));
            }
            "lock" => {
                let node = self.machine(id).node().expect("the node is running");
                let held = node.lock(&LOCK).holder().expect("text decodes");
                let text = held.map_or("free".to_owned(), |held| {
                    let fence = node.lock(&LOCK).fence(held.request);
                    let usable = if fence.is_some() { ", usable here" } else { "" };
                    format!("held by {}{usable}", held.owner.peer.id)
                });
                self.transcript.note(format!("{id} lock: {text}"));
            }
            "emitter" => {
                let view = self.machine(id).node().expect("the node is running").emitter(&EMITTER);
                let subscriptions = view
                    .subscriptions()
                    .map(|subscription| subscription.expect("text decodes"))
                    .map(|(event, node, metadata)| format!(" {event} to {node} ({metadata})"));
                let subscriptions: String = subscriptions.collect();
                self.transcript.note(format!("{id} subscriptions:{subscriptions}"));
            }
            unknown => unreachable!("{unknown} does not take a node"),
        }
    }

    fn on_join(&mut self, words: &[&str]) {
        let mut contacts = Vec::new();
        let mut settings = Vec::new();
        for word in words[1..].iter().filter(|word| **word != "learner") {
            match word.strip_prefix("contact=") {
                Some(contact) => contacts.push(node(contact)),
                None => settings.push(*word),
            }
        }
        if contacts.is_empty() {
            contacts.push(NodeId::new(1));
        }
        let id = node(words[0]);
        self.add_newcomer(id, contacts, !words.contains(&"learner"), |config| {
            settings.iter().for_each(|word| configure(config, word));
        });
        self.start(id);
    }

    fn on_crash(&mut self, words: &[&str]) {
        let kept = words.iter().position(|word| *word == "keep");
        let kept = kept.map_or(0, |at| count(words[at + 1]));
        for id in self.parse_nodes(words[0]) {
            for write in self.crash(id, kept, words.contains(&"torn")) {
                self.transcript.note(format!("{id} lost {write}"));
            }
        }
    }

    fn on_fault(&mut self, verb: &str, selection: &Selection) {
        let (count, done) = match verb {
            "drop" => (self.network.take(selection).len(), "dropped"),
            "duplicate" => (self.network.duplicate(selection), "duplicated"),
            "delay" => (self.network.delay(selection), "delayed"),
            unknown => unreachable!("{unknown} is not a network fault"),
        };
        assert!(count > 0, "no message in flight to {verb}");
        self.transcript.note(format!("{count} {done}"));
    }

    fn on_cut(&mut self, verb: &str, words: &[&str]) {
        let (from, to) = (node(words[0]), node(words[1]));
        self.network.cut(from, to);
        if verb == "cut" {
            self.network.cut(to, from);
        }
    }

    fn on_disk(&mut self, verb: &str, words: &[&str]) {
        for id in self.parse_nodes(words[0]) {
            match (verb, &words[1..]) {
                ("confirm", []) => self.confirm(id, None),
                ("confirm", [writes]) => self.confirm(id, Some(count(writes))),
                ("disk", ["fast"]) => self.set_disk(id, Speed::Fast),
                ("disk", ["paused"]) => self.set_disk(id, Speed::Paused),
                ("disk", ["slow", ticks]) => self.set_disk(id, Speed::Slow(number(ticks))),
                (_, words) => panic!("unknown disk mode: {words:?}"),
            }
        }
    }

    fn assert_equal(&mut self) {
        let states = self.running().into_iter().map(|id| self.status(id));
        let states: BTreeSet<_> = states.map(|status| (status.applied, status.digest)).collect();
        assert_eq!(states.len(), 1, "{}", self.transcript());
        let applied = states.first().expect("a node is running").0;
        self.transcript.note(format!("all nodes are equal at index {applied}"));
    }

    fn parse_nodes(&self, word: &str) -> Vec<NodeId> {
        if word == "all" { self.ids() } else { vec![node(word)] }
    }
}

fn selection(words: &[&str]) -> Selection {
    let end = |word: &&str| (*word != "all").then(|| node(word));
    let kind = words.get(2..).and_then(|rest| rest.iter().find(|word| **word != "first"));
    Selection {
        from: words.first().and_then(end),
        to: words.get(1).and_then(end),
        kind: kind.map(ToString::to_string),
        first_only: words.contains(&"first"),
    }
}

pub(super) fn node(word: &str) -> NodeId {
    NodeId::new(number(word))
}

pub(super) fn number(word: &str) -> u64 {
    word.parse().unwrap_or_else(|_| panic!("{word} is not a number"))
}

pub(super) fn count(word: &str) -> usize {
    word.parse().unwrap_or_else(|_| panic!("{word} is not a count"))
}
