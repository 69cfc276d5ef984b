//! The same random program runs on the member of one group, and on a client of another group.
//!
//! Its calls must have equal results in both. The local reads and the streams of the client must equal those of its
//! own member, which has the same ids. In both groups, a further client makes calls, too.

use std::any::Any;
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::fs;
use std::iter::from_fn;
use std::path::Path;

use hamok::operating::Index;
use hamok::{Call, Emitter, Node};
use hamok_app::{AppNode, EmittedEvents, Missed, Observe};

use crate::calls::{self, Context, FAMILIES, Family, Outcome};
use crate::data::*;
use crate::group::{Group, trusted};
use crate::reads::{self, Reads};

#[test]
fn random_programs_get_the_same_answers_on_a_client() {
    #[expect(clippy::disallowed_methods, reason = "the user selects the runs")]
    let seeds = std::env::var("HAMOK_SIM_SEEDS").map_or(0..12, |text| {
        let (first, end) = text.split_once("..").expect("it is a range");
        first.parse().expect("it is a number")..end.parse().expect("it is a number")
    });

    let mut findings = Findings::default();
    for seed in seeds {
        let mut program = Program::new(seed);
        for step in 0..150 {
            findings.place = format!("seed {seed}, step {step}");
            // After different results, the states of the groups differ, too.
            if !program.step(&mut findings) {
                break;
            }
        }
    }

    let texts = Vec::from_iter(findings.first.into_values());
    assert!(texts.is_empty(), "{} answers differ:\n{}", texts.len(), texts.join("\n"));
}

#[test]
fn the_programs_contain_the_name_of_every_call_and_read() {
    let programs = [include_str!("calls.rs"), include_str!("reads.rs")].concat();
    let mut paths = vec![Path::new(env!("CARGO_MANIFEST_DIR")).join("../src/collections")];
    let mut names = Vec::new();
    while let Some(path) = paths.pop() {
        // Its calls are hidden parts of `update`, which `updates.rs` and `turns.rs` run on both sides.
        if path.ends_with("collections/update") {
            continue;
        }
        if path.is_dir() {
            paths.extend(fs::read_dir(path).unwrap().map(|entry| entry.unwrap().path()));
            continue;
        }

        let is_view = path.to_string_lossy().ends_with("view.rs");
        for function in fs::read_to_string(path).unwrap().split("pub fn ").skip(1) {
            let signature = function.split('{').next().unwrap();
            if is_view || signature.contains("Call<") || signature.contains("-> Condition") {
                names.push(signature.split(['(', '<']).next().unwrap().to_owned());
            }
        }
    }

    assert!(names.len() > 150, "{names:?}");
    names.retain(|name| {
        !programs.contains(&format!(".{name}(")) && !programs.contains(&format!(":{name}("))
    });
    assert!(names.is_empty(), "the programs lack {names:?}");
}

struct Program {
    dice: Dice,
    /// Each program has its own mixture of calls.
    families: Vec<Family>,
    has_history: bool,
    on_member: Side,
    on_client: Side,
    subjects: Vec<Subject>,
}

/// One of the two groups.
struct Side {
    group: Group,
    program: AppNode,
    other: AppNode,
    ids: Ids,
    news: EmittedEvents<Emitter<u64, u64>>,
}

#[derive(Clone, Copy)]
enum Caller {
    Program,
    Other,
    Member,
}

/// A collection or a prefix that the client can follow.
struct Subject {
    name: String,
    set_follow: Box<dyn Fn(bool) -> Call<()>>,
    is_followed: Box<dyn Fn(&Node) -> bool>,
    was_followed: bool,
    read: fn(&Node, &Ids) -> Reads,
    of_member: Stream,
    of_client: Stream,
}

/// Takes the waiting items.
type Stream = Box<dyn FnMut() -> Vec<Result<String, Missed>>>;

#[derive(Default)]
struct Findings {
    place: String,
    /// The first difference of each call, read and stream.
    first: BTreeMap<String, String>,
}

impl Program {
    fn new(seed: u64) -> Self {
        let dice = Dice::new(seed);
        let mut families = FAMILIES.to_vec();
        for _ in 0..3 {
            families.extend([dice.pick(&FAMILIES); 6]);
        }

        let has_history = !dice.one_in(3);
        let side = Side::new(has_history, |group| group.connect(trusted()));
        let subjects = vec![
            side.subject(PLAYERS, reads::players),
            side.subject(RANKS, reads::ranks),
            side.subject(league(0), reads::prefix::<0>),
            side.subject(league(1), reads::prefix::<1>),
            side.subject(QUEUE, reads::queue),
            side.subject(RECORD, reads::record),
            side.subject(TEAM, reads::team),
            side.subject(REMOTE, reads::remote),
            side.subject(TOPICS, reads::topics),
            side.subject(JOBS, reads::jobs),
            side.subject(LOCK, reads::lock),
            side.subject(LEASES, reads::leases),
            side.subject(SCHEDULE, reads::schedule),
        ];
        let on_member = Side::new(has_history, |group| group.member.clone());
        Self { dice, families, has_history, on_member, on_client: side, subjects }
    }

    /// Returns whether the calls had equal results.
    fn step(&mut self, findings: &mut Findings) -> bool {
        if self.dice.one_in(3) {
            self.change_follow();
            self.compare_followed(false, findings);
        }
        if self.dice.one_in(20) {
            let (label, result) =
                self.on_client.call(Caller::Program, calls::for_members, &self.dice, false);
            findings.compare(label, "NotExecuted(NotForClients)", &*result);
        }

        let (caller, family): (_, Family) = match self.dice.below(12) {
            0 => (Caller::Member, calls::topics),
            1 => (Caller::Program, calls::news),
            2..6 => (Caller::Other, self.dice.pick(&self.families)),
            _ => (Caller::Program, self.dice.pick(&self.families)),
        };
        let is_offline = !matches!(caller, Caller::Program) && self.dice.one_in(4);
        let (label, expected) = self.on_member.call(caller, family, &self.dice.clone(), false);
        let (_, found) = self.on_client.call(caller, family, &self.dice, is_offline);
        findings.compare(label, &expected, &found);

        // An import without events reaches a client as new contents.
        let may_reload = (is_offline && !self.has_history) || label.contains(".import(");
        self.compare_followed(may_reload, findings);

        self.on_member.group.pass(10);
        self.on_client.group.pass(10);
        self.compare_followed(false, findings);
        for ((label, expected), (_, found)) in
            self.on_member.own().iter().zip(&self.on_client.own())
        {
            findings.compare(label, expected, found);
        }
        expected == found
    }

    fn change_follow(&mut self) {
        let subject = self.dice.pick(&Vec::from_iter(&self.subjects));
        let call = (subject.set_follow)(!self.dice.one_in(4));
        // It is refused if a collection of another kind has the name.
        drop(self.on_client.group.wait(self.on_client.program.retry(call)));
    }

    fn compare_followed(&mut self, may_reload: bool, findings: &mut Findings) {
        let Side { group, program, ids, .. } = &mut self.on_client;
        group.call(program, hamok::sync());
        assert_eq!(program.status().applied, group.member.status().applied);

        for subject in &mut self.subjects {
            let is_followed = program.read(&subject.is_followed);
            subject.compare_streams(is_followed, may_reload, findings);
            if !is_followed {
                continue;
            }

            // The manual lists both: a client needs no index, and may lack the kind and the types of an empty collection.
            let is_empty = |view: &Node| {
                view.collections().any(|found| found.name == subject.name && found.len == 0)
            };
            let lacks_empty = group.member.read(is_empty)
                && program.read(|view| view.collection_kind(&subject.name).is_none());

            let expected = group.member.read(|view| (subject.read)(view, ids));
            let found = program.read(|view| (subject.read)(view, ids));
            for ((label, expected), (_, found)) in expected.iter().zip(&found) {
                let shows_types = ["WrongKind", "Shape", "shape: Some"]
                    .iter()
                    .any(|text| expected.contains(text));
                let is_listed = expected == "Err(NoIndex)" || (lacks_empty && shows_types);
                if !is_listed {
                    findings.compare(label, expected, found);
                }
            }
        }
    }
}

impl Side {
    fn new(has_history: bool, start_program: fn(&mut Group) -> AppNode) -> Self {
        let mut group = Group::new(if has_history { 1 << 20 } else { 0 });
        let program = start_program(&mut group);
        let other = group.connect(trusted());
        let news = program.emitted(&NEWS);
        Self { group, program, other, ids: Ids::default(), news }
    }

    fn subject<C>(&self, collection: C, read: fn(&Node, &Ids) -> Reads) -> Subject
    where
        C: Observe<Event: Debug> + 'static,
    {
        let stream = |node: &AppNode| -> Stream {
            let mut changes = node.changes(&collection);
            let mut take = move || {
                Some(changes.try_take()?.map(|event| format!("{event:?} at {}", changes.index())))
            };
            Box::new(move || from_fn(&mut take).collect())
        };
        let handle = collection.clone();
        Subject {
            name: collection.name().to_owned(),
            of_member: stream(&self.group.member),
            of_client: stream(&self.program),
            set_follow: Box::new(
                move |is_wanted| if is_wanted { handle.follow() } else { handle.unfollow() },
            ),
            is_followed: Box::new(move |view| view.follows(&collection)),
            was_followed: false,
            read,
        }
    }

    /// Draws and makes a call. Returns its source code and its result.
    fn call(
        &mut self,
        caller: Caller,
        family: Family,
        dice: &Dice,
        is_offline: bool,
    ) -> (&'static str, String) {
        let drawn = self.group.member.read(|view| family(&Context { dice, ids: &self.ids, view }));
        let Some(drawn) = drawn else { return ("no call", String::new()) };

        let node = match caller {
            Caller::Program => self.program.clone(),
            Caller::Other => self.other.clone(),
            Caller::Member => self.group.member.clone(),
        };
        let make = |group: &mut Group| group.wait(drawn.call.make(&node));
        let outcome = if is_offline { self.group.offline(make) } else { make(&mut self.group) };

        // A client is not among the subscribers that these calls return.
        let is_event =
            ["NEWS.publish", "NEWS.notify"].iter().any(|call| drawn.label.starts_with(call));
        if is_event && outcome.is_ok() {
            return (drawn.label, "sent".to_owned());
        }
        (drawn.label, self.describe(outcome))
    }

    fn describe(&mut self, outcome: Outcome) -> String {
        let result = match outcome {
            Ok(result) => result,
            Err(failure) => return format!("{failure:?}"),
        };

        let any: &dyn Any = &*result;
        remember(any, &mut self.ids.jobs);
        remember(any, &mut self.ids.stored);
        let is_index = any.is::<Index>()
            || remember(any, &mut self.ids.requests)
            || remember(any, &mut self.ids.claims)
            || remember(any, &mut self.ids.tickets)
            || remember(any, &mut self.ids.leases)
            || remember(any, &mut self.ids.sessions);
        if is_index {
            "an index".to_owned()
        } else {
            without_ticket_indexes(&format!("{result:?}"))
        }
    }

    /// Returns what the program owns, and the events that it has received.
    fn own(&mut self) -> Reads {
        let mut own = self.program.read(|view| reads::own(view, &self.ids));
        let events = from_fn(|| self.news.try_take()).flatten();
        let events = Vec::from_iter(events.map(|emitted| (emitted.event, emitted.payload)));
        own.push(("emitted", format!("{events:?}")));
        own
    }
}

impl Subject {
    fn compare_streams(&mut self, is_followed: bool, may_reload: bool, findings: &mut Findings) {
        let expected = (self.of_member)();
        let found = (self.of_client)();
        let is_reloaded = may_reload && found.first() == Some(&Err(Missed::Restored));

        if self.was_followed != is_followed {
            let is_reported = found.iter().any(Result::is_err);
            findings.compare(
                "a stream reports the beginning and the end of its follow",
                &true,
                &is_reported,
            );
        } else if is_followed && !is_reloaded {
            findings.compare(&format!("the changes of {}", self.name), &expected, &found);
        }
        self.was_followed = is_followed;
    }
}

impl Findings {
    fn compare<T: Debug + PartialEq + ?Sized>(&mut self, label: &str, expected: &T, found: &T) {
        if expected != found {
            let text =
                format!("{}: {label}\n  member: {expected:?}\n  client: {found:?}", self.place);
            self.first.entry(label.to_owned()).or_insert(text);
        }
    }
}

/// Stores a result if it is an id of this type, and returns whether it is.
fn remember<T: Any + Clone>(result: &dyn Any, ids: &mut Vec<T>) -> bool {
    let optional = result.downcast_ref::<Option<T>>().cloned().flatten();
    let id = result.downcast_ref::<T>().cloned().or(optional);
    ids.extend(id.clone());
    id.is_some()
}

/// The encoded results of a transaction may contain tickets. Each has the id of its job, and then an index.
fn without_ticket_indexes(text: &str) -> String {
    const TICKET: &str = "0x020110";
    let mut parts = text.split(TICKET);
    let mut result = parts.next().unwrap().to_owned();
    for part in parts {
        result += &format!("a ticket of {}{}", &part[..16], &part[32..]);
    }
    result
}
