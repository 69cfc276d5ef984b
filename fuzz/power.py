#!/usr/bin/env python3
"""Measures how many planted bugs a campaign finds, and how many the simulator finds in the same time. Needs Linux."""

import argparse
import json
import os
import random
import re
import resource
import shutil
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

import campaign

ROOT = Path(__file__).resolve().parent.parent
# An input that runs for this many seconds counts as a hang. The targets of a bug share one core.
INPUT_TIMEOUT = 60


class Options(argparse.Namespace):
    bugs: list[str]
    folder: Path
    count: int
    seconds: int
    jobs: int
    seed: int


class BrokenControl(Exception):
    """An input fails without a planted bug."""


@dataclass
class Search:
    """The result for one bug."""

    # The target or the checker that has found it.
    finder: str | None
    seconds: float

    def __str__(self) -> str:
        return f"{self.finder}, {self.seconds:.0f} s" if self.finder else "not found"


def main() -> int:
    options = parse_options()
    try:
        campaign.check_tools("none")
        power(options, "--copy-only")
        os.chdir(options.folder)
        programs = campaign.build([], "none")

        covering = covering_targets(programs)
        bugs = options.bugs or draw(options, covering)
        for bug in bugs:
            if bug not in covering:
                raise campaign.SetupError(f"no seed of a target reaches a bug '{bug}'")

        with ThreadPoolExecutor(options.jobs) as pool:
            fuzzed = list(pool.map(lambda bug: fuzz(options, bug, covering[bug]), bugs))
        simulated = simulate(options, bugs)
    except campaign.SetupError as error:
        print(error, file=sys.stderr)
        return campaign.CANNOT_START
    except BrokenControl as error:
        print(error, file=sys.stderr)
        return campaign.FINDING

    rows = [["bug", "targets", "fuzzing", "simulator"]]
    for bug, by_fuzzer, by_simulator in zip(bugs, fuzzed, simulated):
        rows.append([bug, str(len(covering[bug])), str(by_fuzzer), str(by_simulator)])
    rows.append(["found", "", count_found(fuzzed), count_found(simulated)])
    print(campaign.table(rows))
    return 0


def parse_options() -> Options:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("bugs", nargs="*", metavar="ID", help="default: a random sample")
    parser.add_argument(
        "--dir",
        dest="folder",
        type=lambda text: Path(text).resolve(),
        required=True,
        help="a folder outside the repository, for the copy with the planted bugs",
    )
    parser.add_argument("--count", type=campaign.positive, default=20, help="the size of the sample")
    parser.add_argument(
        "--for",
        dest="seconds",
        type=campaign.duration,
        default="5m",
        metavar="TIME",
        help="the processor time for each bug (default: 5m)",
    )
    parser.add_argument("--jobs", type=campaign.positive, default=len(os.sched_getaffinity(0)))
    parser.add_argument(
        "--seed", type=campaign.positive, default=1, help="selects the sample, the mutations and the runs"
    )
    return parser.parse_intermixed_args(namespace=Options())


def power(options: Options, *arguments: str) -> str:
    """Runs `hamok-sim power`, and returns its output."""
    command = ["cargo", "run", "--quiet", "-p", "hamok-sim", "--", "power", "--dir", str(options.folder)]
    result = subprocess.run([*command, *arguments], cwd=ROOT, stdout=subprocess.PIPE, text=True, check=False)

    survived = 5
    if result.returncode not in (0, survived):
        raise campaign.SetupError(f"{result.stdout}`hamok-sim power` failed")
    return result.stdout


def seeds_of(program: Path) -> list[Path]:
    return sorted(Path("fuzz/corpus", program.name).glob("seed-*"))


def covering_targets(programs: list[Path]) -> dict[str, list[Path]]:
    """Returns for each bug the targets whose seeds reach its code."""
    covering: dict[str, list[Path]] = {}
    for program in programs:
        # A target without seeds makes its own samples for an empty input.
        inputs = seeds_of(program) or [Path(os.devnull)]
        log = run_inputs(program, inputs, "reached").stderr
        for bug in re.findall(r"^reached (\w+)$", log, re.MULTILINE):
            covering.setdefault(bug, []).append(program)
    return covering


def run_inputs(program: Path, inputs: list[Path], bug: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [program, f"-timeout={INPUT_TIMEOUT}", *inputs],
        env={**os.environ, "HAMOK_PLANTED": bug},
        capture_output=True,
        text=True,
        errors="replace",
        check=False,
    )


def draw(options: Options, covering: dict[str, list[Path]]) -> list[str]:
    planted = json.loads(power(options, "--results", "--format", "json"))["bugs"]
    candidates = [bug["id"] for bug in planted if bug["id"] in covering and not bug["prevented"]]
    campaign.show(f"The targets reach {len(candidates)} harmful bugs of {len(planted)}.")

    return random.Random(options.seed).sample(candidates, min(options.count, len(candidates)))


def fuzz(options: Options, bug: str, programs: list[Path]) -> Search:
    """Runs all targets at once, each with an equal part of the time, until one has a finding."""
    folder = Path("fuzz/artifacts/planted", bug)
    shutil.rmtree(folder, ignore_errors=True)
    share = max(1, options.seconds // len(programs))
    running = {program: start(options, bug, program, folder / program.name, share) for program in programs}

    search = Search(finder=None, seconds=0)
    while running:
        time.sleep(0.1)
        for program, process in list(running.items()):
            pid, status, usage = os.wait4(process.pid, os.WNOHANG)
            if pid == 0:
                continue

            process.returncode = os.waitstatus_to_exitcode(status)
            del running[program]
            search.seconds += usage.ru_utime + usage.ru_stime
            if not search.finder and has_finding(program, folder / program.name):
                search.finder = program.name
                for other in running.values():
                    resource.prlimit(other.pid, resource.RLIMIT_CPU, (0, 0))

    campaign.show(f"{bug}: {search}")
    return search


def start(options: Options, bug: str, program: Path, folder: Path, seconds: int) -> subprocess.Popen[bytes]:
    corpus = folder / "corpus"
    corpus.mkdir(parents=True)
    for seed in seeds_of(program):
        shutil.copy(seed, corpus)

    flags = [f"-seed={options.seed}", f"-timeout={INPUT_TIMEOUT}", f"-artifact_prefix={folder}/"]
    with (folder / "log").open("wb") as log:
        process = subprocess.Popen(
            [program, *flags, *campaign.FUZZER_FLAGS, corpus],
            env={**os.environ, "HAMOK_PLANTED": bug},
            stdout=log,
            stderr=log,
        )
    resource.prlimit(process.pid, resource.RLIMIT_CPU, (seconds, seconds))
    return process


def has_finding(program: Path, folder: Path) -> bool:
    """Returns whether a target has saved a failing input. It must pass without the bug."""
    inputs = [file for file in folder.iterdir() if file.name.startswith(("crash-", "oom-", "timeout-"))]
    if inputs and run_inputs(program, inputs, "").returncode != 0:
        raise BrokenControl(f"{program.name} fails without a planted bug: {inputs[0].resolve()}")
    return bool(inputs)


def simulate(options: Options, bugs: list[str]) -> list[Search]:
    limits = ["--time-limit", f"{options.seconds}s", "--seeds", "1000000", "--jobs", str(options.jobs)]
    effort = ["--first-seed", f"{options.seed}000000", "--detections", "1", "--shrink-steps", "0"]
    results = json.loads(power(options, *bugs, *limits, *effort, "--format", "json"))["bugs"]

    by_bug = {result["id"]: result["measured"] for result in results}
    searches = []
    for bug in bugs:
        measured = by_bug[bug]
        if measured["detections"] == 0:
            searches.append(Search(finder=None, seconds=options.seconds))
        else:
            [code] = measured["codes"]
            searches.append(Search(finder=code, seconds=measured["effort"]["real"]["median"] / 1e6))
    return searches


def count_found(searches: list[Search]) -> str:
    return f"{sum(search.finder is not None for search in searches)} of {len(searches)}"


if __name__ == "__main__":
    sys.exit(main())
