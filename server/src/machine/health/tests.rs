//! The rules for problems, with their limits and the figures in their texts.

use hamok::Config;
use hamok::embedding::Bootstrap;
use hamok::operating::{Membership, Status};

use super::*;
use crate::machine::members::reports;
use crate::machine::testing::{assert_problems, card, id, ms, network, status, status_of, survey};
use crate::settings::Settings;

const ME: &str = "a group=1 members=abc seeds=abc";

/// What the server `a` has after two equal surveys, in the seconds 2 and 6.
pub(super) struct Scene {
    pub(super) facts: Facts,
    members: Vec<MemberReport>,
    network: Network,
}

impl Scene {
    fn new(status: Status, results: &str) -> Self {
        let me = card(ME);
        let survey = survey("abc", results);
        let mut network = network(ME);
        for now in [ms(2_000), ms(6_000)] {
            network.context.now = now;
            network.own.record_survey(&me, &survey, &status.configuration, now);
        }
        for visitor in &survey.visitors {
            network.own.record_visit(visitor, ms(6_000));
        }
        let members = reports(&me, &network.own, &status.configuration, survey.cards(), ms(6_000));

        let mut settings = Settings::new("a");
        settings.seeds = survey.seeds;
        settings.serves_operators = true;
        let facts = Facts::new(status, &network, &settings, &config());
        Self { facts, members, network }
    }

    pub(super) fn healthy() -> Self {
        Self::new(status(Some('a')), "b, c")
    }

    fn of_members(&self) -> Vec<Case> {
        members::cases(&self.facts, &self.members, &self.network)
    }
}

fn config() -> Config {
    Config::latest(1.into(), 1.into(), Bootstrap::Found)
}

#[track_caller]
fn assert_cases(cases: impl IntoIterator<Item = Case>, expected: &str, name: &str) {
    assert_problems(cases.into_iter().map(|case| case.problem), expected, name);
}

#[test]
fn the_advice_about_a_member_depends_on_what_is_at_its_address() {
    let unclear = "MemberMissing … check the network to it";
    for (results, expected) in [
        ("b, c", ""),
        ("b, c index=1", "MemberNotReady: c answers"),
        ("b", "MemberMissing … of c (for 4 s), and 0 more … `hamok members a remove c`"),
        ("b, c: closed, visitor: b", "remove c`"),
        ("b, c: foreign", "a process answers at c, but not as that member (foreign)"),
        ("b, c group=2", "(it has other data)"),
        ("b, visitor: c", unclear),
        ("b contacts=c", unclear),
        ("b index=1", "MemberNotReady\nand 0 more … check the network to it"),
        ("n: b address=c", &format!("remove {}`", id('c'))),
    ] {
        assert_cases(Scene::new(status(Some('a')), results).of_members(), expected, results);
    }
}

#[test]
fn a_missing_member_has_an_age_unless_it_is_a_guest() {
    let scene = || Scene::new(status(Some('a')), "b");
    assert_eq!(scene().of_members()[0].age, ms(4_000));

    let mut local = scene();
    local.network.bypass.local.insert(id('c'));
    assert_cases(local.of_members(), "", "its own guest");

    let mut remote = scene();
    remote.network.bypass.unsurveyed.insert("c".into());
    assert_cases(remote.of_members(), "", "the page of another relay");
}

#[test]
fn without_a_leader_the_voters_that_answer_are_counted() {
    for (results, expected) in [
        ("b, c", "no leader for 6 s: 3 of 3 voters answer, and 2 are needed; check their"),
        ("b", "2 of 3 voters answer, and 2 are needed; check … `hamok status a`"),
        ("", "1 of 3 … 2 are needed; missing: b (for 4 s), c (for 4 s); start … `hamok recover`"),
        ("c: foreign", "missing: b (for 4 s), c (for 4 s); a process answers at c"),
    ] {
        assert_cases(Scene::new(status(None), results).of_members(), expected, results);
    }

    let problem = hamok::operating::Problem::new(ProblemKind::Waiting, "");
    for (membership, problem, expected) in [
        (Membership::Voter, Some(problem.clone()), "NoLeader"),
        (Membership::NoGroup, None, "NoLeader"),
        (Membership::NoGroup, Some(problem), ""),
    ] {
        let mut status = status(None);
        status.membership = membership;
        status.problem = problem;
        assert_cases(Scene::new(status, "").of_members(), expected, "");
    }
}

#[test]
fn spare_voters_are_those_beyond_a_majority() {
    for (working, all, expected) in
        [(1, 1, 0), (1, 2, -1), (3, 3, 1), (3, 4, 0), (5, 5, 2), (0, 7, -4)]
    {
        assert_eq!(spare_voters((0..all).map(|voter| voter < working)), expected);
    }
}

#[test]
fn a_server_of_the_deployment_that_is_no_member_is_reported() {
    for (results, expected) in [
        ("b, c, x, y group=1, z seeds=z", ""),
        ("c: x", "ServerNotJoined: the server at x … check its log"),
        ("x seeds=abc", "ServerNotJoined"),
        ("x seeds=z group=1", "RemovedServer: the server at x"),
        ("x seeds=abc starting", ""),
    ] {
        let scene = Scene::new(status(Some('a')), results);
        assert_cases(outsiders::cases(&scene.facts, &scene.network), expected, results);
    }

    let doubts: [fn(&mut Scene); 5] = [
        |scene| scene.facts.is_lobby = true,
        |scene| scene.facts.status.membership = Membership::Removed,
        |scene| scene.facts.status.ready = false,
        |scene| scene.facts.status.leader = None,
        |scene| scene.network.own.outsiders = [("x".into(), ms(3_999))].into(),
    ];
    for add_doubt in doubts {
        let mut scene = Scene::new(status(Some('a')), "c: x");
        add_doubt(&mut scene);
        assert_cases(outsiders::cases(&scene.facts, &scene.network), "", "with a doubt");
    }
}

#[test]
fn fewer_than_three_members_are_reported_if_more_servers_are_expected() {
    for (members, servers, results, expected) in [
        (2, 3, "b", "TooFewServers: only 2 of 3 … start the servers at c,"),
        (2, 3, "b, c: own", ""),
        (2, 4, "b, c: own", "only 2 of 4 … start the servers,"),
        (3, 5, "b", ""),
    ] {
        let mut scene = Scene::new(status_of(members), results);
        scene.facts.expected_servers = servers;
        assert_cases(outsiders::cases(&scene.facts, &scene.network), expected, results);
    }
}

#[test]
fn the_state_is_compared_with_its_limit_and_with_the_smallest_snapshot_that_a_member_accepts() {
    for (bytes, limit, expected) in [
        (600, Some(900), ""),
        (
            601,
            Some(900),
            "StateNearLimit … 601 of 900 … `hamok collections a` … `hamok limit a BYTES`",
        ),
        (900, Some(900), "StateNearLimit"),
        (901, Some(900), "StateFull … 901 of 900"),
        (600, Some(1_000), ""),
        (549, Some(1_001), "StateLimitTooHigh … is 1001 bytes … is 1100"),
        (550, Some(1_001), "StateNearLimit … 550 of 1100\nStateLimitTooHigh"),
        (0, None, "NoStateLimit … all servers; set one with"),
        (1_100, None, "StateNearLimit\nNoStateLimit"),
        (1_101, None, "StateTooLarge … has 1101 bytes\nNoStateLimit"),
    ] {
        let Scene { mut facts, mut members, .. } = Scene::healthy();
        members[1].max_snapshot_bytes = Some(1_100);
        facts.status.load.state_limit = limit;
        facts.status.load.data_bytes = bytes;
        facts.status.load.state_bytes = facts.max_snapshot_bytes;
        assert_cases(state::cases(&facts, &members), expected, &bytes.to_string());
    }
}

#[test]
fn a_disk_is_slow_after_slow_writes_in_half_of_the_last_sixteen_seconds() {
    let facts = Scene::healthy().facts;
    let mut measured = Measured::default();
    for (seconds, wait, expected) in [
        (7, 251, ""),
        (1, 250, ""),
        (1, 251, "DiskSlow … in 8 of … `hamok transfer a`"),
        (7, 0, "DiskSlow"),
        (1, 0, ""),
    ] {
        for _ in 0..seconds {
            measured.record_disk_wait(ms(wait));
        }
        assert_cases(measured.cases(&facts), expected, &wait.to_string());
    }
}

#[test]
fn a_full_disk_and_an_expiring_certificate_are_reported_with_their_figures() {
    let facts = Scene::healthy().facts;
    for (free, expected) in
        [(1_030 << 20, ""), ((1_030 << 20) - 1, "1029 MiB are free, and 1030 MiB")]
    {
        let mut measured = Measured::default();
        measured.space = Some(DiskSpace::new(free, 1 << 40, 3 << 20));
        assert_cases(measured.cases(&facts), expected, "");
    }

    for (left, expected) in [
        (2_592_001, ""),
        (2_592_000, "the certificate of this server \"CN=a\" expires in 30 days; renew it"),
        (172_799, "in 47 hours"),
        (7_199, "in 119 minutes"),
        (120, "in 2 minutes"),
        (119, "in 119 s"),
        (0, "CertificateExpiring"),
        (-1, "CertificateExpired … expired 1 s ago"),
    ] {
        let mut measured = Measured::default();
        let end = 1 << 30;
        measured.certificates =
            vec![Certificate::new(CertificateRole::Own, "CN=a".into(), (0, end), end - left)];
        assert_cases(measured.cases(&facts), expected, "");
    }
}

#[test]
fn advice_names_the_command_only_if_it_can_administer_the_server() {
    for (serves_operators, is_lobby, expected) in
        [(true, false, "at a"), (true, true, "other"), (false, false, "other")]
    {
        let mut settings = Settings::new("a");
        settings.serves_operators = serves_operators;
        if is_lobby {
            settings.host();
        }
        let facts = Facts::new(status(None), &network("a"), &settings, &config());
        assert_eq!(facts.advice("at ADDRESS", "other"), expected);
    }
}

#[test]
fn findings_include_those_of_the_other_members_and_lines_are_due_each_second() {
    let Scene { facts, mut members, network } = Scene::healthy();
    for member in &mut members {
        let problem = hamok::operating::Problem::new(ProblemKind::DiskSlow, "");
        member.findings = vec![Finding::new(&problem, member.address.as_deref())];
    }

    let mut checks = Checks::default();
    let findings = checks.findings(&facts, &members, &network);
    assert_eq!(
        Vec::from_iter(findings.into_iter().filter_map(|finding| finding.server)),
        ["b", "c"]
    );

    checks.lines(&facts, &members, &network);
    assert_eq!([6_999, 7_000].map(|now| checks.is_due(ms(now))), [false, true]);
}

#[test]
fn only_the_gravest_problems_are_sent_above_the_limit() {
    let facts = Scene::healthy().facts;
    let certificate = |now| Certificate::new(CertificateRole::Own, "CN=a".into(), (0, 90), now);
    for (count, expected) in
        [(MAX_SENT - 1, MAX_SENT - 1), (MAX_SENT, MAX_SENT), (MAX_SENT + 1, MAX_SENT)]
    {
        let mut checks = Checks::default();
        // All expire soon, and the last one has expired.
        checks.measured.certificates = vec![certificate(89); count - 1];
        checks.measured.certificates.push(certificate(91));

        let sent = checks.condition(&facts, None).findings;
        assert_eq!((sent.len(), checks.own_findings(&facts).count()), (expected, count));
        assert!(sent[0].is(ProblemKind::CertificateExpired), "{sent:?}");
    }
}

#[test]
fn only_the_members_that_report_their_tokens_are_compared() {
    for (digests, expected) in [
        ([Some(1), Some(1), Some(1)], ""),
        ([Some(1), None, Some(1)], ""),
        ([None, None, None], ""),
        ([Some(2), Some(1), Some(2)], "TokensDiffer … one set at a and c, another at b;"),
        ([None, Some(1), Some(2)], "one set at b, another at c;"),
    ] {
        let mut members = Scene::healthy().members;
        for (member, digest) in members.iter_mut().zip(digests) {
            member.token_digest = digest;
        }
        assert_cases(tokens::case(&members), expected, &format!("{digests:?}"));
    }
}

#[test]
fn different_tokens_are_sent_for_released_servers_and_listed_once_by_later_ones() {
    let Scene { facts, mut members, network } = Scene::healthy();
    members[0].token_digest = Some(1);
    members[1].token_digest = Some(2);
    let count = |findings: &[Finding]| {
        findings.iter().filter(|finding| finding.is(ProblemKind::TokensDiffer)).count()
    };

    let mut checks = Checks::default();
    checks.lines(&facts, &members, &network);
    members[1].findings = checks.condition(&facts, None).findings;
    assert_eq!(count(&members[1].findings), 1);
    assert_eq!(count(&checks.findings(&facts, &members, &network)), 1);

    members[1].token_digest = Some(1);
    assert_eq!(count(&checks.findings(&facts, &members, &network)), 0);
    checks.lines(&facts, &members, &network);
    assert_eq!(count(&checks.condition(&facts, None).findings), 0);
}
