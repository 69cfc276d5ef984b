#!/usr/bin/env python3
"""Builds the fuzz targets, runs each for some time, and prints a table of the results."""

import argparse
import json
import os
import random
import re
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path

# Exit codes.
FINDING = 1
CANNOT_START = 2
INTERRUPTED = 130

# An input that runs for this many seconds is a finding.
INPUT_TIMEOUT = 120
# The seconds in which a fuzzer can complete its current input after an interruption.
GRACE_PERIOD = 5
PROGRESS_INTERVAL = 60

FUZZER_FLAGS = [
    # By default, libFuzzer spends half of its time on statistics about rare edges, since each input reaches thousands.
    "-entropic=0",
    # By default, it tries no input that is longer than the longest seed while it still finds new code.
    # Without `-max_len`, its limit remains 4,096 bytes, or the size of that seed if it is larger.
    "-len_control=0",
    "-dict=fuzz/numbers.dict",
    "-print_funcs=0",
]
ARTIFACTS = Path("fuzz/artifacts")
COLUMNS = ["target", "runs", "processor time", "coverage", "corpus", "largest input", "result"]


class Options(argparse.Namespace):
    targets: list[str]
    seconds: int
    jobs: int
    seed: int
    sanitizer: str


class SetupError(Exception):
    """The campaign cannot start."""


def main() -> int:
    options = parse_options()
    os.chdir(Path(__file__).resolve().parent.parent)

    try:
        check_tools(options.sanitizer)
        programs = build(options.targets, options.sanitizer)
    except SetupError as error:
        print(error, file=sys.stderr)
        return CANNOT_START
    except KeyboardInterrupt:
        print("interrupted before any target ran", file=sys.stderr)
        return INTERRUPTED

    return Campaign(programs, options).run()


def parse_options() -> Options:
    parser = argparse.ArgumentParser(
        description=__doc__,
        epilog="The exit code is 1 after a finding, 2 if the campaign cannot start, and 130 after Ctrl-C.",
    )
    parser.add_argument("targets", nargs="*", metavar="TARGET", help="default: all targets")
    parser.add_argument(
        "--for",
        dest="seconds",
        type=duration,
        default="1m",
        metavar="TIME",
        help="the real time for each target, such as 30s, 10m or 2h (default: 1m)",
    )
    parser.add_argument(
        "--jobs",
        type=positive,
        default=len(os.sched_getaffinity(0)) if sys.platform == "linux" else os.cpu_count(),
        help="the number of targets that run at once (default: one for each core)",
    )
    parser.add_argument(
        "--seed",
        type=positive,
        default=random.randrange(1, 2**31),
        help="the seed of the mutations (default: random)",
    )
    parser.add_argument("--sanitizer", choices=["none", "address"], default="none", help="default: none")
    return parser.parse_intermixed_args(namespace=Options())


def duration(text: str) -> int:
    match = re.fullmatch(r"([1-9][0-9]{0,4})([smh])", text)
    if not match:
        raise argparse.ArgumentTypeError(f"'{text}' is not a time such as 30s, 10m or 2h")
    return int(match[1]) * {"s": 1, "m": 60, "h": 3600}[match[2]]


def positive(text: str) -> int:
    if not text.isdecimal() or not 0 < int(text) < 2**32:
        raise argparse.ArgumentTypeError(f"'{text}' is not a number from 1 to {2**32 - 1}")
    return int(text)


def check_tools(sanitizer: str) -> None:
    missing = []
    if toolchain(sanitizer) and not succeeds(["rustc", *toolchain(sanitizer), "--version"]):
        missing.append("a nightly toolchain: rustup toolchain install nightly")
    if not succeeds(["cargo", "fuzz", "--version"]):
        missing.append("cargo-fuzz: cargo install --locked cargo-fuzz@0.13.2")
    if not succeeds([*shlex.split(os.environ.get("CXX") or "c++"), "--version"]):
        missing.append("a C++ compiler: apt-get install g++, or the equivalent on your system")

    if missing:
        raise SetupError("\n  ".join(["Fuzzing needs tools that are missing. Install:", *missing]))


def succeeds(command: list[str]) -> bool:
    if not shutil.which(command[0]):
        return False

    # Otherwise rustup would download a missing toolchain, without any output.
    environment = {**os.environ, "RUSTUP_AUTO_INSTALL": "0"}
    return subprocess.run(command, env=environment, capture_output=True, check=False).returncode == 0


def toolchain(sanitizer: str) -> list[str]:
    """Returns the arguments that select the toolchain. Only a sanitizer needs a nightly one."""
    return [] if sanitizer == "none" else ["+nightly"]


def build_flags(sanitizer: str) -> list[str]:
    # Tracing comparisons takes a third of the time. It finds magic numbers, which the seeds and the dictionary have.
    return ["--sanitizer", sanitizer, "--codegen-units", "16", "--no-trace-compares"]


def build(targets: list[str], sanitizer: str) -> list[Path]:
    """Builds the selected targets, and returns their programs."""
    known = execute("cargo", "fuzz", "list").split()
    named = list(dict.fromkeys(targets))
    for target in named:
        if target not in known:
            raise SetupError(f"unknown target '{target}'; the targets are {', '.join(known)}")

    host = execute("rustc", *toolchain(sanitizer), "--print", "host-tuple").strip()
    command = ["cargo", *toolchain(sanitizer), "fuzz", "build", "--target", host, *build_flags(sanitizer)]
    if named:
        for target in named:
            execute(*command, target)
    else:
        execute(*command)

    manifest = "--manifest-path=fuzz/Cargo.toml"
    metadata = json.loads(execute("cargo", "metadata", "--format-version=1", "--no-deps", manifest))
    return [Path(metadata["target_directory"], host, "release", target) for target in named or known]


def execute(*command: str) -> str:
    result = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False)
    if result.returncode != 0:
        raise SetupError(f"`{shlex.join(command)}` failed")
    return result.stdout


class Campaign:
    """Runs a few fuzzers at a time, until all have ended or a signal arrives."""

    def __init__(self, programs: list[Path], options: Options) -> None:
        ARTIFACTS.mkdir(exist_ok=True)
        folder = tempfile.mkdtemp(prefix=time.strftime("campaign-%Y%m%d-%H%M%S-"), dir=ARTIFACTS)
        self.folder = ARTIFACTS / Path(folder).name
        self.options = options
        self.fuzzers = [Fuzzer(program, self.folder, options) for program in programs]
        self.running: list[Fuzzer] = []
        self.is_interrupted = False

    def run(self) -> int:
        """Returns the exit code."""
        signal.signal(signal.SIGINT, self.on_signal)
        signal.signal(signal.SIGTERM, self.on_signal)
        # `nohup` ignores this signal.
        if signal.getsignal(signal.SIGHUP) != signal.SIG_IGN:
            signal.signal(signal.SIGHUP, self.on_signal)

        show(f"Each target runs for {self.options.seconds} s, at most {self.options.jobs} at a time.")
        try:
            self.run_fuzzers()
        finally:
            self.stop_fuzzers()
            show("\n" + self.report())
            self.save_report()

        if any(fuzzer.finding for fuzzer in self.fuzzers):
            return FINDING
        return INTERRUPTED if self.is_interrupted else 0

    def on_signal(self, _number: int, _frame: object) -> None:
        self.is_interrupted = True

    def run_fuzzers(self) -> None:
        waiting = list(self.fuzzers)
        next_progress = time.monotonic() + PROGRESS_INTERVAL
        while (waiting or self.running) and not self.is_interrupted:
            if waiting and len(self.running) < self.options.jobs:
                fuzzer = waiting.pop(0)
                fuzzer.start()
                self.running.append(fuzzer)
                show(f"{fuzzer.target}: started; log in {fuzzer.log}")

            self.collect_ended()

            if time.monotonic() >= next_progress:
                next_progress = time.monotonic() + PROGRESS_INTERVAL
                for fuzzer in self.running:
                    show(fuzzer.progress())

    def stop_fuzzers(self) -> None:
        # With this signal, libFuzzer completes its current input, and saves it if it fails.
        for fuzzer in self.running:
            fuzzer.stop(signal.SIGUSR1)

        deadline = time.monotonic() + GRACE_PERIOD
        while self.running:
            if time.monotonic() >= deadline:
                for fuzzer in self.running:
                    fuzzer.stop(signal.SIGKILL)
            self.collect_ended()

    def collect_ended(self) -> None:
        time.sleep(0.05)
        for fuzzer in list(self.running):
            if fuzzer.try_wait():
                self.running.remove(fuzzer)
                show(fuzzer.finding or fuzzer.progress())
                self.save_report()

    def save_report(self) -> None:
        (self.folder / "report.txt").write_text(self.report() + "\n")

    def report(self) -> str:
        parts = [table([COLUMNS, *(fuzzer.row() for fuzzer in self.fuzzers)])]
        parts.extend(fuzzer.finding for fuzzer in self.fuzzers if fuzzer.finding)
        parts.append(f"The seed was {self.options.seed}. This report and the logs are in {self.folder}")
        return "\n\n".join(parts)


@dataclass
class Counts:
    runs: int = 0
    coverage: int = 0


class Fuzzer:
    """The process of one target. It saves new and failing inputs itself, as soon as it finds them."""

    def __init__(self, program: Path, logs: Path, options: Options) -> None:
        self.program = program
        self.options = options
        self.target = program.name
        self.corpus = Path("fuzz/corpus", self.target)
        self.log = logs / f"{self.target}.log"
        self.sent_signals: set[int] = set()
        self.processor_seconds: float | None = None
        self.state = "not started"
        self.finding: str | None = None

    def start(self) -> None:
        artifacts = ARTIFACTS / self.target
        artifacts.mkdir(exist_ok=True)
        self.corpus.mkdir(parents=True, exist_ok=True)

        command = [
            str(self.program),
            f"-max_total_time={self.options.seconds}",
            f"-seed={self.options.seed}",
            f"-timeout={INPUT_TIMEOUT}",
            f"-artifact_prefix={artifacts}/",
            "-print_final_stats=1",
            *FUZZER_FLAGS,
            str(self.corpus),
        ]
        # `cargo fuzz run` sets the same option, since that check has false alarms with Rust.
        environment = {"ASAN_OPTIONS": "detect_odr_violation=0", **os.environ}
        # The new session keeps Ctrl-C from ending the process while it writes a file.
        with self.log.open("wb") as log:
            self.process = subprocess.Popen(
                command, env=environment, stdout=log, stderr=log, start_new_session=True
            )
        self.state = "running"

    def stop(self, number: int) -> None:
        self.sent_signals.add(number)
        os.kill(self.process.pid, number)

    def try_wait(self) -> bool:
        """Returns whether the process has ended, and records its result if so."""
        pid, status, usage = os.wait4(self.process.pid, os.WNOHANG)
        if pid == 0:
            return False

        self.process.returncode = os.waitstatus_to_exitcode(status)
        self.processor_seconds = usage.ru_utime + usage.ru_stime
        self.finding = self.describe_finding(self.process.returncode)
        if self.finding:
            self.state = "FINDING"
        else:
            self.state = "interrupted" if self.sent_signals else "no finding"
        return True

    def describe_finding(self, code: int) -> str | None:
        log = self.log.read_text(errors="replace")
        # libFuzzer also saves slow inputs, and then continues.
        saved = re.search(r"Test unit written to (\S+/(?:crash|leak|oom|timeout)-\w+)", log)
        if not saved and (code == 0 or -code in self.sent_signals):
            return None

        message = re.search(r"panicked at .*\n.*|ERROR: .*", log)
        if message:
            cause = " ".join(message[0].split())[:300]
        else:
            cause = f"ended with exit code {code}" if code >= 0 else f"ended with signal {-code}"

        if saved:
            sanitizer = self.options.sanitizer
            run = shlex.join(["cargo", *toolchain(sanitizer), "fuzz", "run", *build_flags(sanitizer)])
            command = f"{run} {self.target} {saved[1]}"
            if "/timeout-" in saved[1]:
                command += f" -- -timeout={INPUT_TIMEOUT}"
            advice = f"reproduce   {command}"
        else:
            advice = (
                "input       not saved; a stack overflow is only saved with the address sanitizer\n"
                f"search      fuzz/campaign.py --sanitizer address {self.target}"
            )
        return f"FINDING     {self.target}: {cause}\nlog         {self.log}\n{advice}"

    def counts(self) -> Counts:
        counts = Counts()
        for line in self.log.read_text(errors="replace").splitlines():
            if status := re.match(r"#(\d+)\s+\w+\s+cov: (\d+)", line):
                counts = Counts(runs=int(status[1]), coverage=int(status[2]))
            elif total := re.match(r"stat::number_of_executed_units: (\d+)", line):
                counts.runs = int(total[1])
        return counts

    def progress(self) -> str:
        counts = self.counts()
        return f"{self.target}: {self.state}; {counts.runs:,} runs, coverage {counts.coverage:,}"

    def row(self) -> list[str]:
        if self.processor_seconds is None:
            return [self.target, *["-"] * (len(COLUMNS) - 2), self.state]

        counts = self.counts()
        sizes = [file.stat().st_size for file in self.corpus.iterdir()]
        return [
            self.target,
            f"{counts.runs:,}",
            f"{self.processor_seconds:,.0f} s",
            f"{counts.coverage:,}",
            f"{len(sizes):,}",
            f"{max(sizes, default=0):,} B",
            self.state,
        ]


def table(rows: list[list[str]]) -> str:
    widths = [max(map(len, column)) for column in zip(*rows)]
    lines = []
    for target, *numbers, result in rows:
        aligned = [number.rjust(width) for number, width in zip(numbers, widths[1:])]
        lines.append("  ".join([target.ljust(widths[0]), *aligned, result]))
    return "\n".join(lines)


def show(text: str) -> None:
    try:
        print(text, flush=True)
    except OSError:
        # Ctrl-C also ends a reader such as `tee`. The report must still be saved.
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())


if __name__ == "__main__":
    sys.exit(main())
