//! Limits the results that the sessions of clients keep.
//!
//! A client that is killed never acknowledges its last results. So each of the two tables of clients has a limit, and
//! a table that exceeds it drops results by their [`Rank`]. A session still records that the command has run, so a
//! duplicate gets `ResultUnavailable` and does not run again.
//!
//! The results have no index by rank, which every command would have to update. Instead, one pass frees a quarter of
//! the limit.
//!
//! All replicas must drop the same results. Changing a number or the order requires a new format version.

use alloc::vec::Vec;
use core::cmp::Reverse;

use super::client_sessions::MAX_CLIENT_SESSIONS;
use super::rules::Rules;
use super::session::{Executed, Session, StoredReply, StoredResult};
use super::sessions::{ClientSessions, Sessions};
use super::state::ReplicatedState;
use crate::interface::CommandId;
use crate::types::{Index, Sequence, SessionId};

/// The order in which results are dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    /// The largest first, and then the oldest.
    Other { bytes: Reverse<u64>, index: Index },
    /// The oldest first, since its client is the least likely to return.
    Popped { index: Index },
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct KeptResult {
    rank: Rank,
    session: SessionId,
    sequence: Sequence,
    bytes: u64,
}

impl ReplicatedState {
    /// Returns the size of the keys and values in the results that the sessions of clients keep.
    pub(crate) fn client_result_bytes(&self) -> u64 {
        self.sessions.clients.iter().map(ClientSessions::data_bytes).sum()
    }
}

impl Sessions {
    /// Applies the rules of the group. A new limit also covers the earlier results.
    pub(super) fn set_rules(&mut self, rules: Rules) {
        self.limits_results = rules.limits_kept_results;
        if self.limits_results {
            self.limit_client_results();
        }
    }

    #[inline(never)]
    pub(super) fn limit_client_results(&mut self) {
        for clients in &mut self.clients {
            // Mostly, this saves the lookup of the changed session.
            let at_most = clients.settled_bytes.saturating_add(self.limits.max_reply_bytes);
            if at_most > TABLE_BYTES && clients.data_bytes() > TABLE_BYTES {
                clients.drop_by_rank();
            }
        }
    }
}

impl ClientSessions {
    #[cold]
    fn drop_by_rank(&mut self) {
        let mut results = Vec::new();
        for (id, session) in &self.table.open {
            if session.data_bytes <= ALLOWANCE {
                continue;
            }

            let mut allowance = ALLOWANCE;
            for result in session.ranked_results(*id).into_iter().rev() {
                if result.bytes <= allowance {
                    allowance -= result.bytes;
                } else {
                    results.push(result);
                }
            }
        }
        results.sort_unstable();

        for result in results {
            if self.data_bytes() <= low_water(TABLE_BYTES) {
                break;
            }

            self.settle(Some(result.session));
            let session = self.table.get_mut(result.session).expect("it was just listed");
            session.store_forgotten(result.sequence);
        }
        assert!(self.data_bytes() <= low_water(TABLE_BYTES));
    }
}

impl Session {
    /// Drops results after the `newest` one has made the session exceed its own limit.
    #[cold]
    pub(super) fn drop_by_rank(&mut self, newest: CommandId, max_bytes: u64) {
        // A result that can never fit displaces no other one.
        if matches!(self.get(newest.sequence), Some(Executed::Replied(reply)) if reply.size() > max_bytes)
        {
            return self.store_forgotten(newest.sequence);
        }

        for KeptResult { rank, sequence, .. } in self.ranked_results(newest.session) {
            // The newest result and popped values are not dropped merely to save a later pass.
            let is_spared = sequence == newest.sequence || matches!(rank, Rank::Popped { .. });
            let target = if is_spared { max_bytes } else { low_water(max_bytes) };
            if self.reply_bytes > target {
                self.store_forgotten(sequence);
            }
        }
    }

    /// Returns the results whose removal frees memory, in the order in which they are dropped.
    fn ranked_results(&self, session: SessionId) -> Vec<KeptResult> {
        let mut results = Vec::new();
        for (sequence, reply) in self.replies() {
            let bytes = reply.data_bytes();
            if bytes > 0 {
                results.push(KeptResult { rank: Rank::of(reply), session, sequence, bytes });
            }
        }

        results.sort_unstable();
        results
    }
}

impl Rank {
    fn of(reply: &StoredReply) -> Self {
        let index = reply.index;
        if matches!(&reply.result, StoredResult::Answer(answer) if answer.has_popped_values()) {
            Self::Popped { index }
        } else {
            Self::Other { bytes: Reverse(reply.size()), index }
        }
    }
}

/// Returns the size at which a pass stops.
const fn low_water(limit: u64) -> u64 {
    limit - limit / 4
}

/// The limit for the results of all trusted clients, and that for the results of all limited ones.
const TABLE_BYTES: u64 = 32 << 20;

/// The size of the results that a session keeps, whatever the other sessions do.
const ALLOWANCE: u64 = 384;

const _: () = assert!(MAX_CLIENT_SESSIONS * ALLOWANCE <= low_water(TABLE_BYTES));

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::super::duplicates::CommandCheck;
    use super::super::snapshot_loader::Loader;
    use super::*;
    use crate::commands::{Answer, AnswerData};
    use crate::interface::Outcome;
    use crate::tables::Next;
    use crate::tables::testing::Draws;
    use crate::types::Bytes;

    struct Replica {
        state: ReplicatedState,
        index: Index,
    }

    impl Replica {
        fn new(version: u8) -> Self {
            let mut state = ReplicatedState::new(0);
            state.sessions.set_rules(Rules::of(version));
            Self { state, index: Index::ZERO }
        }

        fn open(&mut self, user: Option<&[u8]>) -> SessionId {
            self.index = self.index.next();
            self.state.sessions.open_for_client(self.index, user)
        }

        /// Executes the next command of a session that never acknowledges a result.
        fn execute(&mut self, session: SessionId, answer: &AnswerData) -> CommandId {
            self.index = self.index.next();
            let sessions = &mut self.state.sessions;
            let sequence = sessions.get(session).expect("it is open").end();
            let command = CommandId { session, sequence, answered_below: Sequence::new(0) };

            sessions.store_reply(command, self.index, StoredResult::Answer(Answer(answer.clone())));
            command
        }

        fn killed_client(&mut self, user: Option<&[u8]>, answer: &AnswerData) -> CommandId {
            let session = self.open(user);
            self.execute(session, answer)
        }

        /// Repeats a command, which must not run again. Returns whether it gets its result.
        fn keeps(&mut self, command: CommandId) -> bool {
            let rules = self.state.rules();
            let check = self.state.sessions.begin_command(self.index, command, rules);
            let CommandCheck::Reply { outcome, duplicate: true } = check else {
                panic!("{check:?}")
            };
            matches!(outcome, Outcome::Done { .. })
        }
    }

    fn other(bytes: usize) -> AnswerData {
        AnswerData::Keys([Bytes::from(vec![0; bytes])].into())
    }

    fn popped(bytes: usize) -> AnswerData {
        AnswerData::Values([Bytes::from(vec![0; bytes])].into())
    }

    #[test]
    fn large_results_go_first_and_popped_values_last() {
        let mut replica = Replica::new(5);
        let in_transaction = AnswerData::Results([popped(950_000).encode()].into());
        let answers = [popped(950_000), in_transaction, other(5_000), other(950_000)];
        let commands = answers.map(|answer| replica.killed_client(None, &answer));

        for _ in 0..100 {
            replica.killed_client(None, &other(900_000));
            assert!(replica.state.client_result_bytes() <= TABLE_BYTES);
        }
        assert_eq!(commands.map(|command| replica.keeps(command)), [true, true, true, false]);
    }

    #[test]
    fn a_session_keeps_its_allowance_and_its_results_without_data() {
        let mut replica = Replica::new(5);
        let session = replica.open(None);
        let answers = [other(300), other(310), AnswerData::Flag(true), popped(1_000)];
        let commands = answers.map(|answer| replica.execute(session, &answer));

        for _ in 0..100 {
            let newest = replica.killed_client(None, &popped(900_000));
            assert!(replica.keeps(newest));
        }
        assert_eq!(commands.map(|command| replica.keeps(command)), [true, false, true, false]);
    }

    #[test]
    fn limited_clients_displace_no_result_of_a_trusted_one() {
        let mut replica = Replica::new(5);
        let answer = popped(4_000);
        let trusted = replica.killed_client(None, &other(900_000));
        let limited = replica.killed_client(Some(b"ada"), &answer);

        for _ in 0..10_000 {
            replica.killed_client(Some(b"bob"), &answer);
        }
        assert!(replica.keeps(trusted));
        assert!(!replica.keeps(limited));
    }

    #[test]
    fn a_full_session_drops_its_popped_values_last_from_version_5_on() {
        for (version, kept) in [(4, [false; 4]), (5, [true, false, true, false])] {
            let mut replica = Replica::new(version);
            let session = replica.open(Some(b"ada"));
            let answers = [popped(2_500), other(1_000), other(900), popped(5_000)];
            let commands = answers.map(|answer| replica.execute(session, &answer));
            assert_eq!(commands.map(|command| replica.keeps(command)), kept, "{version}");
        }
    }

    #[test]
    fn a_replica_that_has_loaded_a_snapshot_drops_the_same_results() {
        let answers = [other(100), other(70_000), other(600_000), popped(200), popped(500_000)];
        let run = |replica: &mut Replica, seed| {
            let mut draws = Draws::new(seed);
            for _ in 0..200 {
                let session = replica.open(None);
                for _ in 0..draws.below(4) {
                    replica.execute(session, &answers[draws.below(5) as usize]);
                }
                if draws.below(8) == 0 {
                    replica.state.sessions.close_for_client(session);
                }
            }
        };

        // The first replica drops results while it writes the snapshot.
        let mut first = Replica::new(5);
        run(&mut first, 1);
        let index = first.index;
        first.state.freeze(index);
        run(&mut first, 2);

        let mut loader = Loader::new(7);
        while let Next::Some(chunk) = first.state.next_chunk(1 << 20, &mut 1_000_000) {
            loader.load(&chunk).expect("it is valid");
        }
        let mut second = Replica { state: loader.finish().expect("it is complete"), index };
        second.state.sessions.set_rules(Rules::of(5));
        run(&mut second, 2);

        assert_eq!(second.state.digest(), first.state.digest());
        let sessions = first.state.sessions.clients[0].table.open.values();
        assert_eq!(
            second.state.client_result_bytes(),
            sessions.map(|session| session.data_bytes).sum()
        );
    }
}
