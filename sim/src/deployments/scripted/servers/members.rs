//! Reports and findings about members that are missing, and about servers that are not members.

use std::time::Duration;

use hamok::embedding::Admission;
use hamok::operating::ProblemKind::{
    self, MemberMissing, MembersChanging, NoLeader, RemovedServer, ServerNotJoined, TooFewServers,
};
use hamok::operating::{MemberChange, change_members};

use super::stage::ServerStage;
use crate::deployments::faults::Cut;
use crate::deployments::pid::Pid;
use crate::deployments::scripted::runner::tests;
use crate::deployments::spec::Spec;

tests! {
    seeds: 2;
    ServerStage::missing_members,
    ServerStage::unreachable_member,
    ServerStage::leaderless_majority,
    ServerStage::removed_server,
    ServerStage::server_outside,
    ServerStage::changing_members,
    ServerStage::halted_member,
}

impl ServerStage {
    /// One voter after the other ends, until the group has no leader.
    fn missing_members(&mut self) {
        let size = self.rng.between(3, 5) as usize;
        let majority = size / 2 + 1;
        let mut pids =
            self.voters(size, &|spec| spec.with(|settings| settings.serves_operators = true));
        let leader = pids[0];
        self.check_reports_of(&pids);
        self.finds(leader, &[]);

        let first = pids.pop().expect("the group has followers");
        let address = self.address(first);
        self.world.kill(first);
        self.begin();
        // One survey does not show that it will never return.
        let members = self.survey(leader);
        let findings = self.server(leader).findings(&members);
        self.contains(&format!("{findings:?}"), "start it, or check the network to it");

        self.run_until(29_000);
        let missing_for =
            self.server(leader).members().iter().find_map(|member| member.missing_for);
        let seconds = missing_for.unwrap_or_default().as_secs();
        self.within("the seconds without a member", seconds, 22..=29);
        let text = format!(
            "{address} (for {seconds} s), and {} more voters may fail; start it, or if it will never return, \
             remove it with `hamok members {} remove {address}`",
            size - 1 - majority,
            self.address(leader)
        );
        self.finds(leader, &[(MemberMissing, &text)]);
        self.once(
            "the line about a missing member",
            &self.warned(leader, MemberMissing),
            20_000..28_000,
        );

        for pid in pids.split_off(majority - 1) {
            self.world.kill(pid);
        }
        self.world.wait_until("the leader resigns", |world| world.status(leader).leader.is_none());
        self.begin();
        self.run(7_500);
        let text = self.text_of(leader, NoLeader);
        let figures = format!(
            "for 7 s: {} of {size} voters answer, and {majority} are needed; missing: ",
            majority - 1
        );
        for part in [&figures, &format!("{address} (for "), "`hamok recover`", "`hamok status "] {
            self.contains(&text, part);
        }
        self.once("the line about the leader", &self.warned(leader, NoLeader), 3_900..7_000);
        let is_first = self.findings(leader).first().is_some_and(|finding| finding.is(NoLeader));
        self.require(is_first, "waiting is reported before its cause");

        self.start(Spec::new(&address, &[]).with(|settings| settings.cluster = "other".into()));
        self.run(3_000);
        let text = self.text_of(leader, NoLeader);
        self.contains(
            &text,
            &format!("a process answers at {address}, but not as that member (the cluster is"),
        );
    }

    /// Nobody is advised to remove a member that may still run.
    fn unreachable_member(&mut self) {
        let pids = self.voters(3, &|spec| spec);
        let address = self.address(pids[2]);
        self.world.cut(pids[1], Cut::From(pids[2]), Duration::from_secs(31));
        self.run(31_000);
        self.finds(
            pids[1],
            &[(MemberMissing, "0 more voters may fail; start it, or check the network")],
        );
        self.finds(pids[0], &[]);

        // Other advice is logged at once.
        self.world.kill(pids[2]);
        self.begin();
        self.run(17_000);
        self.once("the line with new advice", &self.warned(pids[1], MemberMissing), ..17_000);

        self.start(Spec::new(&address, &[]));
        self.settle();
        let text = self.text_of(pids[0], MemberMissing);
        self.contains(
            &text,
            &format!("answers at {address}, but not as that member (it has other data)"),
        );
    }

    /// A majority answers, but cannot elect a leader.
    fn leaderless_majority(&mut self) {
        let pids = self.voters(3, &|spec| spec);
        let folder = self.world.processes[pids[1].0].folder.expect("voters have disks");
        self.world.set_disk_hung(folder, true);
        self.world.kill(pids[0]);
        self.settle();
        let text = self.text_of(pids[2], NoLeader);
        self.contains(&text, "2 of 3 voters answer, and 2 are needed; check their logs");
    }

    fn removed_server(&mut self) {
        let size = self.rng.between(3, 4) as usize;
        let pids = self.voters(size, &|spec| spec);
        let address = self.address(pids[2]);
        self.execute(pids[0], change_members([MemberChange::Remove(self.id(pids[2]))]));
        self.run(3_500);
        self.finds(pids[0], &[]);
        self.run(10_000);
        self.finds(pids[0], &[(RemovedServer, &format!("{address} still runs"))]);
        self.finds(pids[2], &[(ProblemKind::Removed, "")]);

        self.world.kill(pids[2]);
        self.settle();
        let text = format!(
            "only 2 of 3 servers are members, so none may fail; start the servers at {address},"
        );
        self.finds(pids[0], (size == 3).then_some((TooFewServers, text.as_str())).as_slice());
    }

    /// A server that is not admitted is reported if it has the seeds of the group.
    fn server_outside(&mut self) {
        let addresses = self.world.addresses::<3>();
        let most = self.rng.between(4, 6) as usize;
        let folder = self.world.folder();
        let spec = |address: &str| {
            Spec::new(address, &addresses[..1])
                .configure(|config| config.admission = Admission::Manual)
        };
        let leader = self.start(spec(&addresses[0]).folder(folder));
        self.world.stop(leader);
        let leader = self.start(spec(&addresses[0]).folder(folder).max_servers(most));

        self.begin();
        self.world.start(spec(&addresses[1]));
        self.world.start(
            spec(&addresses[2]).with(|settings| settings.seeds.push("10.0.9.9:7401".into())),
        );
        self.run(37_000);
        let outside = format!("{} runs, but has not joined the group; it reports: ", addresses[1]);
        let too_few = format!(
            "only 1 of {} servers are members, so none may fail; start the servers,",
            most - 1
        );
        self.finds(leader, &[(ServerNotJoined, &outside), (TooFewServers, &too_few)]);
        self.once(
            "the line about an outsider",
            &self.warned(leader, ServerNotJoined),
            24_000..37_000,
        );
    }

    /// A new voter remains a learner while its data is on a slow link.
    fn changing_members(&mut self) {
        let spec = self.single();
        let leader = self.start(spec);
        self.world.write_bytes(leader, 0, 300_000);
        self.world.set_links(|link| link.bytes_per_second = Some(100_000));
        let spec = self.learner_of(leader).with(|settings| settings.is_voter = true);
        self.world.start(spec);
        self.world.wait_until("it is admitted", |world| world.members(leader) == 2);
        let text = self.text_of(leader, MembersChanging);
        self.contains(&text, "the voters are changing");

        self.world.wait_until("it is promoted", |world| world.voters(leader) == 2);
        self.same("lines about a short change", self.warned(leader, MembersChanging), vec![]);
        self.settle();
        self.finds(leader, &[]);
    }

    /// A member that returns with an older program halts, and reports that to the others.
    fn halted_member(&mut self) {
        let spec = self.single().configure(|config| config.schema_version = 1);
        let leader = self.start(spec);
        let folder = self.world.folder();
        let spec =
            self.learner_of(leader).folder(folder).configure(|config| config.schema_version = 1);
        let learner = self.start(spec);
        self.settle();
        self.world.stop(learner);

        self.world.start(Spec::new(&self.address(learner), &[self.address(leader)]).folder(folder));
        self.settle();
        for (kind, part) in [
            (ProblemKind::Halted, "the newer program"),
            (ProblemKind::MemberNotReady, "is not ready"),
        ] {
            let text = self.text_of(leader, kind);
            self.contains(&text, part);
        }
    }

    /// The reports about an idle group are exact.
    fn check_reports_of(&mut self, pids: &[Pid]) {
        let observer = *self.rng.pick(pids);
        let members = self.survey(observer);
        self.same("the number of reports", members.len(), pids.len());
        let regular = self.server(observer).members();
        self.same("the reports of the regular survey", &regular, &members);

        for pid in pids {
            let status = self.world.status(*pid);
            let peer = status.identity.peer;
            let report = members.iter().find(|report| report.peer == peer).expect("it is a member");
            self.same("the index of a member", report.index, Some(status.applied.get()));
            self.same("what a member accepts", report.max_snapshot_bytes, Some(1 << 30));
            self.same("the clients of a member", report.clients, None);
            let address = self.server(observer).address_of(peer.id).map(str::to_owned);
            self.same("the address of a member", address, Some(self.address(*pid)));
        }
    }

    fn text_of(&mut self, pid: Pid, kind: ProblemKind) -> String {
        let finding = self.findings(pid).into_iter().find(|finding| finding.is(kind));
        finding.map(|finding| finding.text).unwrap_or_default()
    }
}
