//! Correct adapters of other shapes pass, also in other groups and on other networks.

use std::collections::BTreeMap;
use std::error::Error;
use std::io::{ErrorKind, Read, Write};
use std::sync::mpsc::channel;
use std::time::Duration;

use hamok_server::machine::{Input, Output};
use hamok_server::{Access, Cause, Connection, Settings};
use hamok_sim::adapters::net::TcpListener;
use hamok_sim::adapters::{Adapter, Launch, Machine, os, thread};
use hamok_sim::{Fault, Profile, check, check_with};

use crate::own::{Habit, Mistake, Variant};

#[test]
fn an_adapter_with_its_own_files_and_clock_passes() {
    check(0..4, || Variant::with(Mistake::None).adapter());
}

#[test]
fn it_passes_with_encrypted_files_and_short_ticks() {
    let tick = Duration::from_millis(30);
    check(0..2, || Variant { tick, ..Variant::correct(Habit::Encrypts) }.adapter());
}

#[test]
fn unusual_habits_are_no_mistakes() {
    for (habit, fault) in [
        (Habit::Compresses, Fault::Clog),
        (Habit::DropsWholeFrames, Fault::Clog),
        (Habit::FlushesWhenDropped, Fault::Crash),
        (Habit::WaitsAndExitsAfterFailure, Fault::WriteFails),
    ] {
        check_with(0..2, |run| run.fault(fault, 300_000), || Variant::correct(habit).adapter());
    }
    check(0..2, || Variant::correct(Habit::StoresOnlyNotes).adapter().in_memory());
}

#[test]
fn it_passes_alone_and_with_two_or_five_machines() {
    for nodes in [1, 2, 5] {
        check_with(
            0..2,
            |run| run.nodes(nodes).profile(Profile::Storm),
            || Variant::with(Mistake::None).adapter(),
        );
    }
}

#[test]
fn it_passes_on_a_distant_slow_and_lossy_link() {
    let round_trip = Duration::from_millis(100);
    let configure = |run: hamok_sim::Simulation| {
        run.round_trip(round_trip).bandwidth(100_000).fault(Fault::Drop, 10_000)
    };
    check_with(0..4, configure, || Variant::with(Mistake::None).adapter());
}

#[test]
fn a_machine_passes() {
    check(0..3, || Adapter::new(|launch| run_machine(launch, true)));
}

#[test]
fn a_machine_without_a_disk_passes() {
    check(0..3, || Adapter::new(|launch| run_machine(launch, false)).in_memory());
}

#[test]
fn a_machine_without_a_disk_must_be_stated() {
    let report =
        hamok_sim::Simulation::new(0).test(Adapter::new(|launch| run_machine(launch, false)));
    let violation = report.verdict.violation().expect("it fails");
    assert!(violation.text.contains("`Adapter::in_memory`"), "{violation}");
}

struct Link {
    socket: os::Socket,
    is_open: bool,
    unsent: Vec<u8>,
}

/// It sleeps until the machine has work, and passes one input per step.
#[expect(clippy::wildcard_enum_match_arm, reason = "an adapter ignores the other outputs")]
fn run_machine(launch: &Launch, has_disk: bool) -> Result<(), Box<dyn Error>> {
    let mut settings = Settings::new(launch.address());
    settings.seeds = launch.addresses();
    settings.has_disk = has_disk;
    settings.is_in_memory = !has_disk;
    let mut machine = Machine::new(settings, os::random()?)?;

    let listener = TcpListener::bind(launch.address())?;
    listener.set_nonblocking(true)?;
    let (finish, finished) = channel();
    let disk = os::Disk::start(launch.folder().to_owned(), move |done| drop(finish.send(done)))?;

    let link = |socket| Link { socket, is_open: false, unsent: Vec::new() };
    let (mut links, mut inputs, mut accepted) = (BTreeMap::new(), Vec::new(), 0);
    loop {
        inputs.extend(finished.try_iter().map(Input::Disk));
        while let Ok((stream, origin)) = listener.accept() {
            accepted += 1;
            inputs.push(Input::Accepted(Connection::accepted(accepted), origin.to_string()));
            links.insert(Connection::accepted(accepted), link(os::Socket::accepted(stream)));
        }
        links.retain(|&connection, link: &mut Link| {
            let Err(error) = link.exchange(connection, &mut inputs) else { return true };
            inputs.push(Input::Closed(connection, Cause::from(error)));
            false
        });
        if inputs.is_empty() && os::now() < machine.next_step() {
            thread::sleep(
                machine.next_step().saturating_sub(os::now()).min(Duration::from_millis(10)),
            );
            continue;
        }

        let mut outputs = machine.step(os::now(), Input::Wakeup);
        for input in inputs.drain(..) {
            outputs.extend(machine.step(os::now(), input));
        }
        for output in outputs {
            match output {
                Output::Resolve(lookup, address) => {
                    inputs.push(Input::Resolved(lookup, Ok(vec![address])))
                }
                Output::Connect { connection, target, .. } => {
                    links.insert(connection, link(os::Socket::connect(&target)));
                }
                Output::Send(connection, bytes) => {
                    links.entry(connection).and_modify(|link| link.unsent.extend(&*bytes));
                }
                Output::Close(connection) => {
                    links.remove(&connection).map(|mut link| link.socket.write(&link.unsent));
                }
                Output::Disk(job) => disk.submit(job),
                Output::Stopped(result) => return Ok(result?),
                _ => {}
            }
        }
    }
}

impl Link {
    fn exchange(&mut self, connection: Connection, inputs: &mut Vec<Input>) -> std::io::Result<()> {
        if !self.is_open && self.socket.is_open()? {
            self.is_open = true;
            inputs.push(Input::Opened(connection, Access::Member));
        }
        if let Ok(taken @ 1..) = self.socket.write(&self.unsent) {
            self.unsent.drain(..taken);
            inputs.push(Input::Sent(connection, taken));
        }

        let mut buffer = [0; 1 << 14];
        match self.socket.read(&mut buffer) {
            Ok(0) => return Err(ErrorKind::UnexpectedEof.into()),
            Ok(length) => {
                inputs.push(Input::Received(connection, buffer[..length].to_vec().into()))
            }
            Err(error) if error.kind() == ErrorKind::WouldBlock => {}
            Err(error) => return Err(error),
        }
        Ok(())
    }
}
