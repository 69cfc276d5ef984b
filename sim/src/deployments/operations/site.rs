//! Runs a [`Relay`] and its pages as processes of a world. The pages are learners, like those of the npm package.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use hamok::embedding::{Bootstrap, Envelope, Incarnation, RequestId};
use hamok::internal::SortedMap;
use hamok::operating::ProblemKind;
use hamok::{Config, Node, NodeId, Ticks};
use hamok_server::internal::guest::{GuestOutput, Relay};
use hamok_server::{Input, Output, Server};

use crate::deployments::pid::Pid;
use crate::deployments::process::Program;
use crate::deployments::spec::Spec;
use crate::deployments::workload::KEYS;
use crate::deployments::world::World;
use crate::setup::{Rng, request_of};

/// The relay, and the nodes of its guests.
pub(crate) struct Site {
    pub(crate) relay: Relay,
    pages: SortedMap<u64, Page>,
    pub(crate) copies: u64,
    /// The last time that the relay has returned.
    pub(crate) wait: Duration,
}

struct Page {
    node: Node,
    inputs: Vec<hamok::embedding::Input>,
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

pub(crate) const FRAME: Duration = Duration::from_millis(10);
const TICK: Duration = Duration::from_millis(50);

/// Returns the listener of the new page.
pub(crate) fn open_page(
    world: &mut World,
    rng: &mut Rng,
    site: &Rc<RefCell<Site>>,
    number: u64,
    contact: NodeId,
) -> Pid {
    let join = Bootstrap::Join { contacts: vec![contact], voter: false };
    let mut config = Config::latest(NodeId::new(rng.raw()), Incarnation::new(rng.raw()), join);
    // The metadata of a page is not text, so it is no address.
    config.metadata = [0xff_u8].as_slice().into();
    let node = Node::new(config).expect("it is valid");

    let spec = Spec::new(&world.address(), &[]);
    site.borrow_mut().relay.open(number, node.status().identity.peer, spec.listen.clone());
    let page = Page { node, inputs: Vec::new(), ticked_at: world.now(), outputs: Vec::new() };
    site.borrow_mut().pages.insert(number, page);
    world.launch_program(spec, |_| Listener { site: Rc::clone(site), number, closed: Vec::new() }).0
}

impl Program for Site {
    fn step(
        &mut self,
        now: Duration,
        inputs: &mut Vec<Input>,
        outputs: &mut Vec<Output>,
    ) -> Duration {
        for (number, page) in self.pages.iter_mut() {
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
                    page.inputs.push(hamok::embedding::Input::Receive(envelope));
                }
                GuestOutput::Copy(_) => self.copies += 1,
            }
        }
        self.wait.min(FRAME)
    }
}

impl Site {
    pub(crate) fn new(server: Server) -> Self {
        Self { relay: Relay::new(server), pages: SortedMap::new(), copies: 0, wait: FRAME }
    }

    /// Lets a page write a key.
    pub(crate) fn write(&mut self, number: u64, key: u64) {
        let request =
            hamok::embedding::Input::Request(RequestId::new(key), request_of(KEYS.set(key, ())));
        self.page(number).inputs.push(request);
    }

    /// Its listener must have ended.
    pub(crate) fn close(&mut self, number: u64) {
        self.relay.close(number);
        self.pages.remove(&number);
    }

    pub(crate) fn is_ready(&self, number: u64) -> bool {
        self.pages[&number].node.status().ready
    }

    pub(crate) fn keys_of_pages(&self) -> Vec<usize> {
        self.pages.values().map(|page| page.node.map(&KEYS).keys().count()).collect()
    }

    pub(crate) fn missing_members(&self) -> usize {
        let server = &self.relay.server;
        let findings = server.findings(&server.members());
        findings.iter().filter(|finding| finding.is(ProblemKind::MemberMissing)).count()
    }

    fn page(&mut self, number: u64) -> &mut Page {
        self.pages.get_mut(&number).expect("the relay only names its guests")
    }
}

impl Page {
    /// Returns the envelopes that the node sends.
    fn step(&mut self, now: Duration) -> Vec<Envelope> {
        if now >= self.ticked_at + TICK {
            self.ticked_at += TICK;
            self.inputs.insert(0, hamok::embedding::Input::Tick(Ticks::new(1)));
        }

        let mut outputs = Vec::new();
        self.node.step_all(self.inputs.drain(..), &mut outputs);
        let mut envelopes = Vec::new();
        for output in outputs {
            match output {
                hamok::embedding::Output::Send(envelope) => envelopes.push(envelope),
                hamok::embedding::Output::Persist(write) => {
                    self.inputs.push(hamok::embedding::Input::Persisted(write.id()))
                }
                hamok::embedding::Output::Reply(_)
                | hamok::embedding::Output::Event(_)
                | hamok::embedding::Output::Remote(_) => {}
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
