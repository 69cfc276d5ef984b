//! What each durable write through a network needs at least.

use std::fs::File;
use std::io::{self, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::thread;

use crate::measurement::{Laps, percentile};
use crate::workloads::SMALL;

const REPETITIONS: usize = 1000;

pub(crate) fn print(folder: &Path) -> io::Result<()> {
    let mut file = File::create(folder.join("floor"))?;
    measure("one append and its sync", || {
        file.write_all(&[1; SMALL])?;
        file.sync_data()
    })?;

    let listener = TcpListener::bind("127.0.0.1:0")?;
    let mut near = TcpStream::connect(listener.local_addr()?)?;
    let (far, _) = listener.accept()?;
    near.set_nodelay(true)?;
    far.set_nodelay(true)?;
    thread::spawn(move || io::copy(&mut &far, &mut &far));
    measure("one round trip on loopback", || {
        near.write_all(&[1; SMALL])?;
        near.read_exact(&mut [0; SMALL])
    })
}

fn measure(name: &str, mut operation: impl FnMut() -> io::Result<()>) -> io::Result<()> {
    let mut laps = Laps::begin();
    for _ in 0..REPETITIONS {
        operation()?;
        laps.end_lap();
    }

    let [median, high] = [50, 99].map(|percent| percentile(&mut laps.latencies, percent));
    println!("{name}: median {median:.3} ms, 99 % {high:.3} ms");
    Ok(())
}
