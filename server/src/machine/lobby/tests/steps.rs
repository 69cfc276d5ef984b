//! One player, step by step.

use hamok::embedding::RequestId;
use hamok::operating::{AdminRefusal, ChangeRefusal, JoinRefusal, Membership, ProblemKind};
use hamok::{NotExecuted, Ticks, Unknown};

use crate::machine::io::LobbyCall;
use crate::machine::lobby::io::{Action, CallFailure, Event, Request, RequestNumber};
use crate::machine::lobby::testing::{player, view};
use crate::machine::lobby::{Player, View, refusals};
use crate::machine::testing::{id, ms};

const ANNOUNCE: Request = Request::Announce(hamok::NodeId::new(1), Ticks::new(300));
const LAST_VOTER: CallFailure = CallFailure::NotExecuted(NotExecuted::Declined(
    AdminRefusal::Change(ChangeRefusal::NoVoterLeft),
));

/// A player, its view and its clock.
struct Bench {
    player: Player,
    view: View,
    milliseconds: u64,
    last_request: RequestNumber,
    /// Whether the last policy admits players.
    admits: bool,
}

/// What a step has done for a call.
#[derive(Debug, PartialEq)]
enum Did {
    Nothing,
    Request(Request),
    Reply(Result<(), CallFailure>),
}

impl Bench {
    fn new(members: &str) -> Self {
        let last_request = RequestNumber::default();
        Self { player: player(), view: view(members), milliseconds: 0, last_request, admits: true }
    }

    fn step(&mut self, event: Event) -> Did {
        self.view.uptime = Ticks::new(self.milliseconds / 50);
        let mut did = Did::Nothing;
        for action in self.player.step(ms(self.milliseconds), &self.view, &[event]) {
            if let Action::Request { number, request, .. } = action {
                self.last_request = number;
                did = Did::Request(request);
            } else if let Action::Reply(_, result) = action {
                did = Did::Reply(result);
            } else if let Action::SetPolicy(policy) = action {
                self.admits = policy.index == self.view.members_index;
            }
        }
        did
    }

    fn call(&mut self, call: LobbyCall) -> Did {
        self.step(Event::Call(RequestId::new(1), call))
    }

    fn reply(&mut self, result: Result<(), CallFailure>) -> Did {
        self.step(Event::Reply(self.last_request, result))
    }

    fn at(&mut self, milliseconds: u64) -> Did {
        self.milliseconds = milliseconds;
        self.step(Event::ViewChanged)
    }

    fn problem(&self) -> Option<ProblemKind> {
        self.player.problem().map(|problem| problem.kind())
    }
}

#[test]
fn a_voter_announces_that_it_leaves_and_is_removed_after_its_second_call() {
    let mut bench = Bench::new("a, b, c guest");
    assert_eq!(bench.call(LobbyCall::PrepareLeave), Did::Request(ANNOUNCE));
    assert_eq!(bench.reply(Ok(())), Did::Request(Request::Settle));
    assert_eq!(bench.reply(Ok(())), Did::Reply(Ok(())));

    assert_eq!(bench.call(LobbyCall::Leave), Did::Request(Request::Sync));
    assert_eq!(bench.reply(Ok(())), Did::Request(Request::Leave));
    assert_eq!(bench.player.stops_at(), None);
    assert_eq!(bench.reply(Ok(())), Did::Reply(Ok(())));
    assert!(bench.player.has_left() && bench.player.stops_at() == Some(ms(0)));
}

#[test]
fn a_player_that_has_wound_down_no_longer_gives_way_to_an_earlier_one() {
    let mut bench = Bench::new("a, b, c silent");
    bench.call(LobbyCall::PrepareLeave);
    bench.view.rules.leaving = vec![id('b'), id('a')];
    bench.reply(Ok(()));
    assert_eq!(bench.reply(Ok(())), Did::Reply(Ok(())));

    bench.view.members = view("a, b, c learner silent").members;
    bench.call(LobbyCall::Leave);
    assert_eq!(bench.reply(Ok(())), Did::Request(Request::Leave));
}

#[test]
fn the_last_voter_is_refused_at_its_deadline_and_withdraws_its_announcement() {
    let mut bench = Bench::new("a, b guest");
    bench.call(LobbyCall::PrepareLeave);
    bench.view = view("a leaving, b guest");
    bench.reply(Ok(()));
    assert_eq!(bench.reply(Ok(())), Did::Nothing);
    assert_eq!(bench.at(4_950), Did::Nothing);

    bench.view.uptime = Ticks::new(100);
    let actions = bench.player.step(ms(5_000), &bench.view, &[]);
    assert_eq!(actions[0], Action::Reply(RequestId::new(1), Err(LAST_VOTER)));
    let withdrawal = Request::Withdraw(id('a'));
    assert!(matches!(actions[1], Action::Request { request, .. } if request == withdrawal));
}

#[test]
fn an_unknown_outcome_of_the_removal_outlasts_later_failures() {
    let unknown = CallFailure::Unknown(Unknown::ResultUnavailable);
    let mut bench = Bench::new("a, b");
    bench.call(LobbyCall::Leave);
    bench.reply(Ok(()));
    bench.reply(Ok(()));
    assert_eq!(bench.reply(Err(unknown)), Did::Nothing);

    assert_eq!(bench.at(100), Did::Request(Request::Leave));
    bench.reply(Err(LAST_VOTER));
    assert_eq!(bench.at(5_000), Did::Reply(Err(unknown)));
}

#[test]
fn a_player_that_has_prepared_and_never_leaves_admits_players_again() {
    let mut bench = Bench::new("a");
    bench.call(LobbyCall::PrepareLeave);
    bench.reply(Ok(()));
    bench.reply(Ok(()));
    bench.at(14_950);
    assert!(!bench.admits);

    bench.at(15_000);
    assert!(bench.admits);
}

#[test]
fn a_rule_is_confirmed_once_the_pending_admission_is_complete() {
    let mut bench = Bench::new("a");
    assert_eq!(bench.call(LobbyCall::SetClosed(true)), Did::Request(Request::SetClosed(true)));
    assert_eq!(bench.reply(Ok(())), Did::Request(Request::Settle));
    assert_eq!(bench.reply(Err(LAST_VOTER)), Did::Reply(Ok(())));
}

#[test]
fn a_refusal_ends_a_leave_and_expires_unless_the_lobby_has_ended() {
    for (refusal, kind, lasts) in [
        (refusals::FULL, ProblemKind::LobbyFull, false),
        (refusals::ENDED, ProblemKind::LobbyEnded, true),
    ] {
        let reason = JoinRefusal::Change(refusal);
        let mut bench = Bench::new("b");
        bench.view.leader = None;
        bench.view.is_ready = false;
        bench.view.membership = Membership::NoGroup;

        bench.call(LobbyCall::PrepareLeave);
        let failure = CallFailure::NotAdmitted(reason);
        assert_eq!(bench.step(Event::Refused(reason)), Did::Reply(Err(failure)));
        bench.at(4_999);
        assert_eq!(bench.problem(), Some(kind));
        bench.at(5_000);
        assert_eq!(bench.problem(), lasts.then_some(kind));
    }
}

#[test]
fn after_the_end_a_player_stays_while_others_may_need_it() {
    let mut bench = Bench::new("a, b guest");
    bench.view.rules.has_ended = true;
    bench.at(1_000);
    assert_eq!(bench.player.stops_at(), Some(ms(2_750)));
    assert_eq!(bench.problem(), Some(ProblemKind::LobbyEnded));
    assert_eq!(bench.call(LobbyCall::PrepareLeave), Did::Reply(Ok(())));

    bench.view.members[1].responds = false;
    bench.at(1_200);
    assert_eq!(bench.player.stops_at(), Some(ms(1_200)));
}
