//! Runs `benches/hiqlite`, which is outside the workspace.

use std::process::{Command, Stdio};

use crate::load::{Rates, Result};

const MANIFEST: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../benches/hiqlite/Cargo.toml");

/// The rates of hiqlite's cache, by where its callers are.
#[derive(Clone, Copy)]
pub(crate) struct Hiqlite {
    pub(crate) spread: Modes,
    pub(crate) on_leader: Modes,
}

#[derive(Clone, Copy)]
pub(crate) struct Modes {
    pub(crate) syncing: Rates,
    /// It acknowledges a write before it has synced it.
    pub(crate) default: Rates,
}

impl Hiqlite {
    pub(crate) fn measure() -> Result<Self> {
        let [syncing, syncing_on_leader] = run("sync")?;
        let [default, default_on_leader] = run("default")?;
        Ok(Self {
            spread: Modes { syncing, default },
            on_leader: Modes { syncing: syncing_on_leader, default: default_on_leader },
        })
    }
}

/// Returns the two lines that the program prints.
fn run(mode: &str) -> Result<[Rates; 2]> {
    let arguments = ["run", "--release", "--locked", "--manifest-path", MANIFEST, "--", mode];
    let output = Command::new(env!("CARGO")).args(arguments).stderr(Stdio::inherit()).output()?;
    if !output.status.success() {
        return Err(format!("the benchmark of hiqlite has failed: {}", output.status).into());
    }

    let text = String::from_utf8(output.stdout)?;
    let mut numbers = text.split_whitespace();
    let mut lines = [Rates::default(); 2];
    for rate in lines.as_flattened_mut() {
        *rate = numbers.next().ok_or("the benchmark of hiqlite has printed too little")?.parse()?;
    }
    Ok(lines)
}
