//! The rules for clients.

use crate::observation::Invariant;

pub(super) const VIEWS: Invariant = Invariant::new(
    "CV",
    "the view of a client equals the followed state at its index, which never decreases",
);

pub(super) const CONTINUES: Invariant = Invariant::new(
    "CC",
    "a client gets each change in order, or the contents if the history lacks one",
);

pub(super) const FRESH: Invariant =
    Invariant::new("CR", "a read sees the calls that have completed before it");

pub(super) const ONCE: Invariant = Invariant::new(
    "EO",
    "the calls of a client run at most once, in order, and as their results report",
);

pub(super) const POPPED: Invariant = Invariant::new(
    "PV",
    "a value stays in its queue, or reaches the one client that has popped it",
);

pub(super) const ANSWERED: Invariant = Invariant::new(
    "JR",
    "a worker sees who has asked, and that process gets the result of its job",
);

pub(super) const EXCLUSIVE: Invariant =
    Invariant::new("MX", "a process is only certain of the locks, jobs and leases that it has");

pub(super) const KEEPS: Invariant =
    Invariant::new("CL", "what a client owns outlasts short faults, and ends with the client");

pub(super) const BOUNDED: Invariant =
    Invariant::new("BM", "buffers, connections and steps are bounded");

pub(super) const CAUSES: Invariant = Invariant::new(
    "CN",
    "each ping and each end of a connection, a session or a lease has its cause and its time, and statuses are true",
);

pub(super) const PROMPT: Invariant = Invariant::new(
    "CS",
    "without faults, a client is served promptly, on one connection and with few frames",
);

pub(super) const SLOW_LINKS: Invariant = Invariant::new(
    "CK",
    "on a slow link, each disconnection and each lost lease has a cause, and a client returns within seconds",
);

pub(super) const INFORMED: Invariant = Invariant::new(
    "CE",
    "an application gets a report of each loss and refusal, and its calls run only with the rights of their user",
);

pub(super) const CONFINED: Invariant =
    Invariant::new("UC", "a limited client calls, changes and takes nothing outside its rights");

pub(super) const HIDDEN: Invariant =
    Invariant::new("UH", "no frame to a limited client contains data outside its rights");

pub(super) const TYPED: Invariant =
    Invariant::new("UT", "all stored keys and values have the types of the server");

pub(super) const LIMITED: Invariant = Invariant::new("UL", "quotas and rates hold");

pub(super) const SERVED: Invariant =
    Invariant::new("US", "a permitted call within the limits is not denied");

/// The rules of both profiles with clients. All servers have a rule like [`BOUNDED`].
pub(crate) const RULES_OF_CLIENTS: [Invariant; 12] = [
    VIEWS, CONTINUES, FRESH, ONCE, POPPED, ANSWERED, EXCLUSIVE, KEEPS, CAUSES, PROMPT, SLOW_LINKS,
    INFORMED,
];

/// The further rules of the profile `rights`.
pub(crate) const RULES_OF_RIGHTS: [Invariant; 5] = [CONFINED, HIDDEN, TYPED, LIMITED, SERVED];
