//! Limited clients on slow links follow a part of a large map that keeps changing.
//!
//! A modest user gets its contents, however long that takes. A user with many connections cannot take the gateway's memory.

use std::time::Duration;

use hamok::clients::Rights;
use hamok::{Collection, Map};

use super::errands::Errand;
use super::group::{Group, Process, Tuning};
use crate::deployments::expectation::{Checked, require, same};

/// By their shelf and their number.
const FILES: Map<(u8, u8), String> = Map::new("files");
const SHELVES: u8 = 3;
const FILES_PER_SHELF: u8 = 20;
const FILE_BYTES: usize = 16 << 10;

/// A shelf fits into this, and the map does not.
const WAITING_BYTES: u32 = 400 << 10;
const TOTAL_BYTES: u64 = 4 << 20;

pub(super) fn run(mut errand: Errand) -> Checked {
    let mut tuning = Tuning::default();
    tuning.gateway.lease_time = Duration::from_secs(4);
    tuning.gateway.max_total_waiting_bytes = TOTAL_BYTES;
    let mut group = errand.group(tuning);
    group.retry(Process::HOST, FILES.build_index())?;
    rewrite(&mut group, 0, 'a')?;

    let modest = connect(&mut group, "ada");
    let greedy =
        Vec::from_iter((0..*errand.rng.pick(&[0, 12])).map(|_| connect(&mut group, "eve")));
    let shelf = FILES.prefix(0)?;
    for &reader in greedy.iter().chain([&modest]) {
        group.set_rate(reader, Some(errand.rng.between(20_000, 40_000)));
        let call = shelf.follow();
        group.spawn(reader, async move |node| drop(node.retry(call).await));
    }

    group.run_for(Duration::from_secs(1));
    rewrite(&mut group, 1, 'b')?;
    group.retry(Process::HOST, FILES.set((0, 0), "new"))?;
    for _ in 0..8 {
        group.run_for(Duration::from_secs(1));
        let waiting = group.gateway_status().waiting_bytes;
        require(waiting <= TOTAL_BYTES, format_args!("{waiting} bytes wait for slow readers"))?;
    }

    for reader in greedy {
        group.kill(reader);
    }
    group.set_rate(modest, None);
    group.retry(modest, hamok::sync())?;
    same("the connections of the modest user", group.connections_of(modest), 1)?;

    let files_of = |process| {
        group.node(process).read(|view| view.map(&FILES).with_prefix(&shelf).map(Vec::from_iter))
    };
    require(
        files_of(modest)? == files_of(Process::HOST)?,
        "the modest user has other files than the server",
    )
}

fn connect(group: &mut Group, user: &str) -> Process {
    let rights = Rights::user(user).read(&FILES);
    group.connect(rights.configure(|limits| limits.waiting_bytes = WAITING_BYTES))
}

fn rewrite(group: &mut Group, first_shelf: u8, letter: char) -> Checked {
    let text = letter.to_string().repeat(FILE_BYTES);
    for shelf in first_shelf..SHELVES {
        let files = (0..FILES_PER_SHELF).map(|number| ((shelf, number), &text));
        group.retry(Process::HOST, FILES.set_all(files))?;
    }
    Ok(())
}
