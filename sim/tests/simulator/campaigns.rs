//! Swarms with time limits, shards and signals.

use hamok_sim::Settings;
use hamok_sim::searches::Swarm;

use crate::command::{json_of, output};

#[test]
fn a_time_limit_replaces_the_default_number_of_seeds() {
    let swarm = "swarm --profile calm --steps 1 --jobs 1";
    assert_eq!(json_of(swarm).1["seeds"], 100);
    assert_eq!(json_of(&format!("{swarm} --for 1h --seeds 3")).1["seeds"], 3);

    // This shard has none of the first 100 seeds.
    let (code, result) = json_of(&format!("{swarm} --for 1s --shard 200/200"));
    assert_eq!(code, Some(0));
    assert!(result["seeds"].as_u64() > Some(0), "{result}");
    assert!(result["wall_micros"].as_u64() >= Some(1_000_000), "{result}");
}

#[test]
fn an_empty_shard_is_not_called_passed() {
    let (code, out, err) = output("swarm --seeds 3 --shard 5/8");
    assert!(code == Some(0) && out.starts_with("empty"), "{out}");
    assert!(err.contains("shard 5/8 has none of the seeds 0..3"), "{err}");
}

#[test]
fn a_shard_has_the_seeds_with_its_remainder() {
    for seeds in [0..20, 5..6, 9..30, u64::MAX - 9..u64::MAX] {
        for index in 0..=7 {
            let expected = Vec::from_iter(seeds.clone().filter(|seed| seed % 7 == index));
            let seeds = seeds.clone();
            let swarm =
                Swarm { settings: Settings::new(), seeds, shard: (index, 7), fail_fast: false };
            assert_eq!(Vec::from_iter(swarm.seeds_of_shard()), expected);
        }
    }
}

#[cfg(unix)]
mod signals {
    use std::io::{BufRead, BufReader};
    use std::process::Stdio;

    use rustix::process::{Pid, Signal, kill_process};

    use crate::command::hamok_sim;

    /// Sends a signal to a swarm once it has logged its progress. Returns its summary.
    fn interrupt(options: &str, signal: Signal) -> String {
        let mut command = hamok_sim(&format!("swarm --profile calm --jobs 1 --for 1m {options}"));
        let mut child =
            command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("it starts");

        let mut line = String::new();
        let mut log = BufReader::new(child.stderr.take().expect("it is piped"));
        log.read_line(&mut line).expect("it is text");
        kill_process(Pid::from_child(&child), signal).expect("the process exists");

        let output = child.wait_with_output().expect("it ends");
        assert!(line.starts_with("progress: ") && line.contains("0 failed"), "{line}");
        assert_eq!(output.status.code(), Some(130));
        String::from_utf8(output.stdout).expect("it is text")
    }

    #[test]
    fn a_terminated_swarm_reports_its_seeds() {
        let summary = interrupt("--steps 100 --format json", Signal::TERM);
        let result: serde_json::Value = serde_json::from_str(&summary).expect("it is JSON");
        assert!(
            result["verdict"] == "interrupted" && result["seeds"].as_u64() > Some(0),
            "{result}"
        );
    }

    #[test]
    fn an_interrupted_swarm_does_not_wait_for_a_long_run() {
        let summary = interrupt("--time 100h", Signal::INT);
        assert!(summary.starts_with("interrupted 0 seeds"), "{summary}");
    }
}
