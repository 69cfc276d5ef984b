//! A relay whose guests are learners, like the pages of the npm package.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use hamok::{
    Bootstrap, Config, Envelope, Incarnation, Node, NodeId, ProblemKind, RequestId, Ticks,
};
use hamok_server::guest::{GuestOutput, Relay};
use hamok_server::{Input, Output};

use super::stage::ServerStage;
use crate::deployments::journal::Act;
use crate::deployments::pid::Pid;
use crate::deployments::process::Program;
use crate::deployments::scripted::runner::tests;
use crate::deployments::workload::KEYS;

tests! {
    seeds: 2;
    ServerStage::relay,
}

/// The relay, and the nodes of its guests.
struct Site {
    relay: Relay,
    pages: BTreeMap<u64, Page>,
    copies: u64,
    /// The last time that the relay has returned.
    wait: Duration,
}

struct Page {
    node: Node,
    inputs: Vec<hamok::Input>,
    ticked_at: Duration,
    /// What the listener of the page has not carried out.
    outputs: Vec<Output>,
}

/// The listener of one page, which has its own address.
struct Listener {
    site: Rc<RefCell<Site>>,
    number: u64,
    /// The connections that have ended, although the relay may not have processed that.
    closed: Vec<hamok_server::Connection>,
}

const FRAME: Duration = Duration::from_millis(10);
const TICK: Duration = Duration::from_millis(50);

impl ServerStage {
    fn relay(&mut self) {
        let spec = self.single();
        let other = self.start(spec);
        let folder = self.world.folder();
        let spec = self.learner_of(other).folder(folder).with(|settings| settings.is_voter = true);
        let (host, site) = self.launch(spec, |server| Site {
            relay: Relay::new(server),
            pages: BTreeMap::new(),
            copies: 0,
            wait: FRAME,
        });
        self.world.wait_until("the relay is a voter", |world| world.voters(other) == 2);
        self.run(1_000);
        self.count_copies(&site, host);

        // The envelopes of the first leader need no connection, and those of the second one do.
        self.execute(other, hamok::transfer_leadership(Some(self.id(host))));
        let listeners = [1, 2].map(|number| self.open_page(&site, number, self.id(host)));
        self.run(2_000);
        self.write_from_pages(&site, 10, 3);
        self.settle();
        self.finds(other, &[]);
        self.execute(host, hamok::transfer_leadership(Some(self.id(other))));
        self.run(1_000);
        self.write_from_pages(&site, 20, 5);
        self.run(6_000);
        self.check_pages(&site, host, other, listeners);

        self.execute(host, hamok::leave());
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
        self.same("missing guests", missing_members(&site.borrow()), 0);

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
        self.same("the keys of the pages", keys_of_pages(&site.borrow()), vec![6, 5]);
        self.same("missing guests", missing_members(&site.borrow()), 0);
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

    fn open_page(&mut self, site: &Rc<RefCell<Site>>, number: u64, contact: NodeId) -> Pid {
        let join = Bootstrap::Join { contacts: vec![contact], voter: false };
        let mut config =
            Config::latest(NodeId::new(self.rng.raw()), Incarnation::new(self.rng.raw()), join);
        // The metadata of a page is not text, so it is no address.
        config.metadata = [0xff_u8].as_slice().into();
        let node = Node::new(config).expect("it is valid");

        let spec = self.single();
        site.borrow_mut().relay.open(number, node.status().identity.peer, spec.listen.clone());
        let page =
            Page { node, inputs: Vec::new(), ticked_at: self.world.now(), outputs: Vec::new() };
        site.borrow_mut().pages.insert(number, page);
        self.launch(spec, |_| Listener { site: Rc::clone(site), number, closed: Vec::new() }).0
    }

    /// Each page writes a key, and then has this number of keys.
    fn write_from_pages(&mut self, site: &Rc<RefCell<Site>>, first_key: u64, keys: usize) {
        for (number, page) in &mut site.borrow_mut().pages {
            let (request, _) =
                KEYS.set(first_key + number, ()).into_parts().expect("it can be encoded");
            page.inputs.push(hamok::Input::Request(RequestId::new(first_key), request));
        }
        self.run(1_000);
        self.same("the keys of the pages", keys_of_pages(&site.borrow()), vec![keys; 2]);
    }
}

impl Program for Site {
    fn step(
        &mut self,
        now: Duration,
        inputs: &mut Vec<Input>,
        outputs: &mut Vec<Output>,
    ) -> Duration {
        for (number, page) in &mut self.pages {
            for envelope in page.step(now) {
                self.relay.forward(*number, envelope);
            }
            let status = page.node.status();
            self.relay.set_progress(*number, status.applied.get(), status.ready);
        }

        let mut for_guests = Vec::new();
        self.wait = self.relay.step(inputs, outputs, &mut for_guests);
        for output in for_guests {
            match output {
                GuestOutput::Network(number, output) => self.page(number).outputs.push(output),
                GuestOutput::Deliver(number, envelope) => {
                    let page = self.page(number);
                    assert_eq!(
                        envelope.to(),
                        page.node.status().identity.peer.id,
                        "a page gets only its envelopes"
                    );
                    page.inputs.push(hamok::Input::Receive(envelope));
                }
                GuestOutput::Copy(_) => self.copies += 1,
            }
        }
        self.wait.min(FRAME)
    }
}

impl Site {
    fn page(&mut self, number: u64) -> &mut Page {
        self.pages.get_mut(&number).expect("the relay only names its guests")
    }
}

impl Page {
    /// Returns the envelopes that the node sends.
    fn step(&mut self, now: Duration) -> Vec<Envelope> {
        if now >= self.ticked_at + TICK {
            self.ticked_at += TICK;
            self.inputs.insert(0, hamok::Input::Tick(Ticks::new(1)));
        }

        let mut outputs = Vec::new();
        self.node.step_all(self.inputs.drain(..), &mut outputs);
        let mut envelopes = Vec::new();
        for output in outputs {
            match output {
                hamok::Output::Send(envelope) => envelopes.push(envelope),
                hamok::Output::Persist(write) => {
                    self.inputs.push(hamok::Input::Persisted(write.id()))
                }
                hamok::Output::Reply(_) | hamok::Output::Event(_) | hamok::Output::Remote(_) => {}
            }
        }
        envelopes
    }
}

impl Program for Listener {
    fn step(
        &mut self,
        _: Duration,
        inputs: &mut Vec<Input>,
        outputs: &mut Vec<Output>,
    ) -> Duration {
        let mut site = self.site.borrow_mut();
        for input in inputs.drain(..) {
            if let Input::Closed(connection, _) = &input {
                self.closed.push(*connection);
            }
            site.relay.push(self.number, input);
        }
        for output in site.page(self.number).outputs.drain(..) {
            let is_late = matches!(&output, Output::Send(id, _) | Output::Close(id) if self.closed.contains(id));
            if !is_late {
                outputs.push(output);
            }
        }
        FRAME
    }
}

fn keys_of_pages(site: &Site) -> Vec<usize> {
    site.pages.values().map(|page| page.node.map(&KEYS).keys().count()).collect()
}

fn missing_members(site: &Site) -> usize {
    let server = &site.relay.server;
    let findings = server.findings(&server.members());
    findings.iter().filter(|finding| finding.is(ProblemKind::MemberMissing)).count()
}
