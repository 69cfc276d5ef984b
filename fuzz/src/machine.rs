//! Any inputs for whole servers.
//!
//! Up to three real machines form a group. The input decides what they are asked, which times they see, and how their
//! connections, lookups and disks fail. It also invents inputs that no correct adapter would pass.

use std::time::Duration;

use arbitrary::{Arbitrary, Result, Unstructured};
use hamok::clients::GatewayInput;
use hamok::embedding::{Request, RequestId};
use hamok::{Call, Collection, Lock, Map};
use hamok_server::health::{Certificate, CertificateRole, DiskSpace};
use hamok_server::machine::{Input, Machine};
use hamok_server::{Access, Cause, Command, Connection, Lookup};

use crate::clients::bytes;
use crate::servers::{ADDRESSES, DiskFault, Fault, Network, Place, Setup, Trap};

/// What happens to the servers.
#[derive(Debug)]
pub struct Script {
    setup: Setup,
    /// Whether the group forms before the first action.
    has_group: bool,
    /// Each action, and its server.
    actions: Vec<(usize, Action)>,
}

#[derive(Debug)]
enum Action {
    /// All servers run for this number of ticks.
    Run(usize),
    /// Only this server makes a step.
    Step,
    Request(Request),
    RequestWithReservedId,
    RequestOfClient(Request),
    Pass(Input),
    /// Passes an input for the connection at this position, or for an unknown one.
    OnConnection(usize, Event),
    /// The adapter reports the connection at this position as accepted, although its id is in use.
    AcceptAgain(usize),
    /// An unknown process connects, and sends these bytes.
    Visit(Option<Access>, Vec<u8>),
    Trap(Trap),
    WrongLookup(std::result::Result<Vec<String>, Cause>),
    Disk(DiskFault),
    Forward(Duration),
    Backward(Duration),
    TogglePause,
    Restart,
}

#[derive(Debug)]
enum Event {
    Opened(Access),
    Received(Vec<u8>),
    Sent(usize),
    Closed(Cause),
}

/// Runs the script, and then stops all servers. `servers/checked_machine.rs` has the rules.
///
/// # Panics
/// If a machine panics or violates a rule.
pub fn run(script: &Script) {
    let mut network = Network::new(script.setup);
    if script.has_group {
        network.form_group();
        network.run_round();
        network.is_calm = true;
    }

    for (server, action) in &script.actions {
        network.is_calm &= action.is_calm();
        act(&mut network, *server, action);
    }
    network.run_round();

    network.is_calm = false;
    for server in 0..script.setup.servers {
        read(network.hosts[server].checked.machine());
        network.hosts[server].is_paused = false;
        network.push(server, Input::Command(Command::Stop));
    }
    network.run_round();
}

fn act(network: &mut Network, server: usize, action: &Action) {
    let host = &mut network.hosts[server];
    match action {
        Action::Run(rounds) => {
            for _ in 0..*rounds {
                network.run_round();
            }
            read(network.hosts[server].checked.machine());
        }
        Action::Step => network.step(server),
        Action::Request(request) => network.request(server, request.clone()),
        Action::RequestWithReservedId => {
            let id = RequestId::new(1 << 63 | network.next_number());
            network.push(server, Input::Request(id, request_of(hamok::sync())));
        }
        Action::RequestOfClient(request) => network.request_of_client(request.clone()),
        Action::Pass(input) => network.push(server, input.clone()),
        Action::OnConnection(position, event) => {
            let known = network.connections(server).get(*position).copied();
            let connection = known.unwrap_or(Connection::new(*position as u64));
            network.push(server, event.on(connection));
        }
        Action::AcceptAgain(position) => {
            if let Some(connection) = network.connections(server).get(*position) {
                network.push(server, Input::Accepted(*connection, "stranger".into()));
            }
        }
        Action::Visit(access, bytes) => {
            let connection = network.accept(server, "stranger");
            if let Some(access) = access {
                network.push(server, Input::Opened(connection, *access));
            }
            network.push(server, Input::Received(connection, bytes.clone().into()));
        }
        Action::Trap(trap) => network.traps.push(trap.clone()),
        Action::WrongLookup(result) => host.lookups.push(result.clone()),
        Action::Disk(fault) => host.disk.inject(*fault),
        Action::Forward(time) => host.clock = host.clock.saturating_add(*time),
        Action::Backward(time) => host.clock = host.clock.saturating_sub(*time),
        Action::TogglePause => host.is_paused = !host.is_paused,
        Action::Restart => network.restart(server),
    }
}

/// Reads what a program can read between two steps. The twin of the machine shows that this has no effect.
pub(crate) fn read(machine: &Machine) {
    let _ = machine.findings(&machine.members());
    let _ = (machine.status(), machine.clients(), machine.locks_until(), machine.invitation());
}

pub(crate) fn request_of<R>(call: Call<R>) -> Request {
    call.into_parts().expect("the arguments can be encoded").0
}

impl Action {
    /// Returns whether it is neither a fault nor a change of the group.
    fn is_calm(&self) -> bool {
        match self {
            Self::Run(_) | Self::Step => true,
            Self::Request(request) | Self::RequestOfClient(request) => {
                request.administration().is_none()
            }
            _ => false,
        }
    }
}

impl Event {
    fn on(&self, connection: Connection) -> Input {
        match self {
            Self::Opened(access) => Input::Opened(connection, *access),
            Self::Received(bytes) => Input::Received(connection, bytes.clone().into()),
            Self::Sent(count) => Input::Sent(connection, *count),
            Self::Closed(cause) => Input::Closed(connection, cause.clone()),
        }
    }
}

impl<'a> Arbitrary<'a> for Script {
    fn arbitrary(u: &mut Unstructured<'a>) -> Result<Self> {
        let setup: Setup = u.arbitrary()?;
        let has_group = u.ratio(3, 4)?;

        let mut actions = Vec::new();
        let mut rounds_left = MAX_ROUNDS;
        while !u.is_empty() && actions.len() < MAX_ACTIONS {
            let server = u.choose_index(setup.servers)?;
            let mut action = action(u)?;
            if let Action::Run(rounds) = &mut action {
                *rounds = rounds_left.min(*rounds);
                rounds_left -= *rounds;
            }
            actions.push((server, action));
        }
        Ok(Self { setup, has_group, actions })
    }
}

fn action(u: &mut Unstructured<'_>) -> Result<Action> {
    Ok(match u.int_in_range(0..=31_u8)? {
        0..=6 => Action::Run(*u.choose(&[1, 1, 1, 2, 4, 8, 25, 110])?),
        7 => Action::Step,
        8 => Action::AcceptAgain(u.int_in_range(0..=3)?),
        9..=12 => Action::Request(request(u)?),
        13 => Action::RequestWithReservedId,
        14 => Action::RequestOfClient(request(u)?),
        15..=17 => Action::Pass(input(u)?),
        18 | 19 => Action::OnConnection(u.int_in_range(0..=7)?, event(u)?),
        20 => Action::Visit(*u.choose(&[None, Some(Access::Member)])?, bytes(u, 24)?),
        21..=24 => Action::Trap(trap(u)?),
        25 => Action::WrongLookup(targets(u)?),
        26 | 27 => Action::Disk(u.arbitrary()?),
        28 => Action::Forward(*u.choose(&TIMES)?),
        29 => Action::Backward(*u.choose(&TIMES)?),
        30 => Action::TogglePause,
        _ => Action::Restart,
    })
}

fn request(u: &mut Unstructured<'_>) -> Result<Request> {
    let key = u.int_in_range(0..=3_u8)?;
    Ok(match u.int_in_range(0..=11_u8)? {
        0..=2 => request_of(VALUES.set(key, "small")),
        // It exceeds a frame of a stream, and the first window.
        3 => request_of(VALUES.set(key, "x".repeat(20_000))),
        4 => request_of(VALUES.set(key, "repeated")).until_known(),
        5 => request_of(VALUES.read(key)),
        6 => request_of(VALUES.follow()),
        7 => request_of(TURN.acquire(key)),
        8 => request_of(hamok::operating::take_snapshot()),
        9 => request_of(hamok::operating::transfer_leadership(None)),
        10 => request_of(hamok::embedding::end_process()),
        _ => request_of(hamok::operating::leave()),
    })
}

fn input(u: &mut Unstructured<'_>) -> Result<Input> {
    Ok(match u.int_in_range(0..=12_u8)? {
        0 => Input::Wakeup,
        1 => Input::Slept,
        2 | 3 => Input::Recover,
        4 => Input::CancelRecovery,
        5 => Input::Command(Command::Survey),
        6 => Input::Command(Command::Stop),
        7 => Input::StopAfterLeaving,
        8 => Input::Resolved(Lookup::new(u.int_in_range(0..=63)?), targets(u)?),
        9 => Input::DiskSpace(DiskSpace::new(size(u)?, size(u)?, size(u)?)),
        10 => Input::Certificates(vec![certificate(u)?]),
        _ => Input::Client(input_of_gateway(u)?),
    })
}

fn input_of_gateway(u: &mut Unstructured<'_>) -> Result<GatewayInput> {
    let connection = u.int_in_range(0..=3)?;
    Ok(match u.int_in_range(0..=5_u8)? {
        0 => GatewayInput::Opened(connection),
        1 => GatewayInput::Received(connection, bytes(u, 24)?.into()),
        2 => GatewayInput::Sent(connection),
        3 => GatewayInput::Closed(connection),
        4 => GatewayInput::Authenticated(connection, None),
        _ => GatewayInput::Disconnect(String::new()),
    })
}

fn event(u: &mut Unstructured<'_>) -> Result<Event> {
    Ok(match u.int_in_range(0..=3_u8)? {
        0 => Event::Opened(*u.choose(&[Access::Member, Access::Operator])?),
        1 => Event::Received(bytes(u, 24)?),
        2 => Event::Sent(*u.choose(&COUNTS)?),
        _ => Event::Closed(cause(u)?),
    })
}

fn trap(u: &mut Unstructured<'_>) -> Result<Trap> {
    let fault = match u.int_in_range(0..=7_u8)? {
        0 => Fault::None,
        1 => Fault::Replace(Vec::new()),
        2..=4 => Fault::Edit(u.arbitrary()?),
        5 => Fault::Duplicate,
        6 => Fault::Miscount(*u.choose(&COUNTS)?),
        _ => Fault::Close(cause(u)?),
    };
    Ok(Trap {
        place: *u.choose(&Place::ALL)?,
        skip: u.int_in_range(0..=7)?,
        fault,
        repairs: u.arbitrary()?,
        split: u.int_in_range(0..=255)?,
    })
}

fn targets(u: &mut Unstructured<'_>) -> Result<std::result::Result<Vec<String>, Cause>> {
    if u.arbitrary()? {
        return Ok(Err(cause(u)?));
    }

    let mut targets = Vec::new();
    for _ in 0..u.int_in_range(0..=3_u8)? {
        let target = ADDRESSES.get(u.int_in_range(0..=ADDRESSES.len())?);
        targets.push(target.copied().unwrap_or_default().to_owned());
    }
    Ok(Ok(targets))
}

fn cause(u: &mut Unstructured<'_>) -> Result<Cause> {
    let cause = u.choose(&[Cause::Unreachable, Cause::Refused, Cause::Incompatible])?;
    Ok(cause("a fault".into()))
}

fn size(u: &mut Unstructured<'_>) -> Result<u64> {
    u.choose(&[0, 1, 1 << 30, u64::MAX]).copied()
}

fn certificate(u: &mut Unstructured<'_>) -> Result<Certificate> {
    let role = *u.choose(&[CertificateRole::Own, CertificateRole::Authority])?;
    let mut date = || u.choose(&[0, 1, 1 << 31, i64::MIN, i64::MAX]).copied();
    Ok(Certificate::new(role, "CN=ada".into(), (date()?, date()?), date()?))
}

pub(crate) const VALUES: Map<u8, String> = Map::new("values");
const TURN: Lock<u8> = Lock::new("turn");
const COUNTS: [usize; 4] = [0, 1, 1 << 20, usize::MAX];
const TIMES: [Duration; 8] = [
    Duration::from_nanos(1),
    Duration::from_millis(70),
    Duration::from_millis(400),
    Duration::from_secs(6),
    Duration::from_secs(200),
    Duration::from_secs(1 << 20),
    Duration::from_nanos(u64::MAX),
    Duration::MAX,
];
/// Longer scripts take too much time.
const MAX_ACTIONS: usize = 100;
const MAX_ROUNDS: usize = 400;
