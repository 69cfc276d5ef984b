//! A relay whose guests are learners, like the pages of the npm package.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use super::stage::ServerStage;
use crate::deployments::journal::Act;
use crate::deployments::operations::site::{FRAME, Site, open_page};
use crate::deployments::pid::Pid;
use crate::deployments::scripted::runner::tests;

tests! {
    seeds: 2;
    ServerStage::relay,
}

impl ServerStage {
    fn relay(&mut self) {
        let spec = self.single();
        let other = self.start(spec);
        let folder = self.world.folder();
        let spec = self.learner_of(other).folder(folder).with(|settings| settings.is_voter = true);
        let (host, site) = self.world.launch_program(spec, Site::new);
        self.world.wait_until("the relay is a voter", |world| world.voters(other) == 2);
        self.run(1_000);
        self.count_copies(&site, host);

        // The envelopes of the first leader need no connection, and those of the second one do.
        self.execute(other, hamok::operating::transfer_leadership(Some(self.id(host))));
        let contact = self.id(host);
        let listeners =
            [1, 2].map(|number| open_page(&mut self.world, &mut self.rng, &site, number, contact));
        self.run(2_000);
        self.write_from_pages(&site, 10, 3);
        self.settle();
        self.finds(other, &[]);
        self.execute(host, hamok::operating::transfer_leadership(Some(self.id(other))));
        self.run(1_000);
        self.write_from_pages(&site, 20, 5);
        self.run(6_000);
        self.check_pages(&site, host, other, listeners);

        self.execute(host, hamok::operating::leave());
        site.borrow_mut().relay.stop_after_leaving();
        let error = self.ending(host);
        self.same("the error after leaving", error.as_str(), "");
        self.has_files(folder, &["log.left", "id"]);
    }

    fn check_pages(
        &mut self,
        site: &Rc<RefCell<Site>>,
        host: Pid,
        other: Pid,
        listeners: [Pid; 2],
    ) {
        for listener in listeners {
            self.same(
                "connections to a guest",
                self.count(host, &Act::Connects(self.address(listener))),
                0,
            );
            self.same(
                "connections of a guest to its relay",
                self.count(listener, &Act::Connects(self.address(host))),
                0,
            );
        }
        self.same("copies that nobody has asked for", site.borrow().copies, 0);
        self.same("missing guests", site.borrow().missing_members(), 0);

        let applied = self.world.status(other).applied.get();
        let members = self.survey(other);
        let current =
            members.iter().filter(|member| member.is_ready && member.index == Some(applied));
        self.same("the members that have caught up", current.count(), 4);

        // The relay no longer delivers to a guest that it has closed, and does not report it.
        site.borrow_mut().relay.close(2);
        self.world.kill(listeners[1]);
        self.world.write(other, 1);
        self.run(1_000);
        self.same("the keys of the pages", site.borrow().keys_of_pages(), vec![6, 5]);
        self.same("missing guests", site.borrow().missing_members(), 0);
    }

    fn count_copies(&mut self, site: &Rc<RefCell<Site>>, host: Pid) {
        let before = self.world.status(host).counters.envelopes_sent;
        site.borrow_mut().relay.copies_envelopes = true;
        let mut longest_wait = Duration::ZERO;
        for _ in 0..100 {
            self.world.run_for(FRAME);
            longest_wait = longest_wait.max(site.borrow().wait);
        }
        self.within("the longest wait of a relay", longest_wait.as_millis() as u64, 20..=100);

        let mut site = site.borrow_mut();
        site.relay.copies_envelopes = false;
        let sent = self.world.status(host).counters.envelopes_sent - before;
        self.same("copied envelopes", std::mem::take(&mut site.copies), sent);
    }

    /// Each page writes a key, and then has this number of keys.
    fn write_from_pages(&mut self, site: &Rc<RefCell<Site>>, first_key: u64, keys: usize) {
        for number in [1, 2] {
            site.borrow_mut().write(number, first_key + number);
        }
        self.run(1_000);
        self.same("the keys of the pages", site.borrow().keys_of_pages(), vec![keys; 2]);
    }
}
