//! Compares what the same writes cost in all systems.
//!
//! Instructions do not depend on other load. The time is that of the processor, and the systems take
//! turns, so that other load affects them alike.

use std::error::Error;
use std::process::Command;

use clap::{Args, ValueEnum};

use crate::nodes::{per_second, processor_time};
use crate::systems::{System, Transport};
use crate::writes::Workload;

/// What to compare.
#[derive(Debug, Args)]
pub(crate) struct Comparison {
    /// The systems to measure.
    #[arg(long, value_enum, value_delimiter = ',', default_values_t = System::ALL)]
    systems: Vec<System>,
    #[arg(long, value_enum, value_delimiter = ',', default_values_t = [Transport::Structs, Transport::Wire])]
    transports: Vec<Transport>,
    /// The numbers of writes that are outstanding at a time.
    #[arg(long, value_delimiter = ',', default_values_t = [1, 16, 256, 4096])]
    windows: Vec<u64>,
    /// The sizes of the values, in bytes.
    #[arg(long, value_delimiter = ',', default_values_t = [64])]
    sizes: Vec<usize>,
    #[arg(long, value_enum, default_value_t = Format::Table)]
    format: Format,
}

/// The format of the results.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Format {
    Table,
    /// One JSON object per line.
    Json,
}

/// The cost of one system.
struct Cost {
    instructions: u64,
    per_second: u64,
}

impl Comparison {
    /// Prints the instructions per write and the writes per second of each system.
    pub(crate) fn run(&self) -> Result<(), Box<dyn Error>> {
        if self.format == Format::Table {
            print!("{:>8} {:>6} {:>6}", "", "bytes", "window");
            self.systems.iter().for_each(|system| print!(" {system:>12} {:>9}", "per s"));
            println!();
        }
        for &transport in &self.transports {
            for &size in &self.sizes {
                for &window in &self.windows {
                    self.compare(transport, size, window)?;
                }
            }
        }
        Ok(())
    }

    fn compare(
        &self,
        transport: Transport,
        size: usize,
        window: u64,
    ) -> Result<(), Box<dyn Error>> {
        let workload = |&system| Workload { system, transport, window, size, writes: 0 };
        let workloads: Vec<Workload> = self.systems.iter().map(workload).collect();
        let speeds = speeds(&workloads);
        let costs: Result<Vec<Cost>, Box<dyn Error>> = workloads
            .iter()
            .zip(speeds)
            .map(|(workload, per_second)| {
                Ok(Cost { instructions: instructions(*workload)?, per_second })
            })
            .collect();
        let costs = costs?;
        if self.format == Format::Table {
            print!("{transport:>8} {size:>6} {window:>6}");
            for Cost { instructions, per_second } in costs {
                print!(" {instructions:>12} {per_second:>9}");
            }
            println!();
            return Ok(());
        }
        for (system, Cost { instructions, per_second }) in self.systems.iter().zip(costs) {
            println!(
                "{{\"system\":\"{system}\",\"workload\":\"{transport}\",\"entry_size\":{size},\
                 \"window\":{window},\"entries_per_s\":{per_second},\
                 \"instructions\":{instructions}}}"
            );
        }
        Ok(())
    }
}

/// Returns the writes per second of processor time: the median of three measurements, between which
/// the systems take turns.
fn speeds(workloads: &[Workload]) -> Vec<u64> {
    let mut speeds = vec![Vec::new(); workloads.len()];
    for _ in 0..3 {
        for (workload, speeds) in workloads.iter().zip(&mut speeds) {
            let writes = MEASURED_WRITES.max(16 * workload.window);
            let start = processor_time();
            Workload { writes, ..*workload }.run();
            speeds.push(per_second(writes, processor_time() - start));
        }
    }
    speeds
        .into_iter()
        .map(|mut speeds| {
            speeds.sort_unstable();
            speeds[1]
        })
        .collect()
}

/// Returns the instructions per write, from the difference of two runs.
pub(crate) fn instructions(workload: Workload) -> Result<u64, Box<dyn Error>> {
    let few = (4 * workload.window).max(1_000);
    let many = few + (8 * workload.window).max(4_000);
    let Workload { system, transport, window, size, .. } = workload;
    let options =
        format!("--system {system} --transport {transport} --window {window} --size {size}");
    let [less, more] =
        [few, many].map(|writes| count(&format!("writes {options} --writes {writes}")));
    Ok((more? - less?) / (many - few))
}

/// Runs this program in valgrind, and returns the number of executed instructions.
pub(crate) fn count(arguments: &str) -> Result<u64, Box<dyn Error>> {
    let output = Command::new("valgrind")
        .args(["--tool=callgrind", "--callgrind-out-file=/dev/null"])
        .arg(std::env::current_exe()?)
        .args(arguments.split(' '))
        .output()
        .map_err(|error| format!("cannot count instructions: {error}; install valgrind"))?;
    let text = String::from_utf8_lossy(&output.stderr);
    let count = text.lines().find_map(|line| line.split_once("Collected : "));
    match count {
        Some((_, count)) if output.status.success() => Ok(count.trim().parse()?),
        Some(_) | None => Err(format!("valgrind failed: {text}").into()),
    }
}

/// The number of writes whose time is measured.
const MEASURED_WRITES: u64 = 100_000;
