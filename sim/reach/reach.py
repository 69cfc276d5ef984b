"""Prints the share of the lines of each file that random runs execute, and fails if the total is too low.

It needs `llvm-profdata` and `llvm-cov` in the version of rustc's LLVM. `.ci/long reach` installs them.
"""

import argparse
import os
import re
import subprocess
import sys
import tempfile
import tomllib
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
SOURCES = ["src", "app/src", "server/src"]

LEAST_PERCENT = 93

# rustfmt puts the closing brace of a function below its first word.
FORMATTING = re.compile(r"^( *)(pub\S* )?fn [^{;]*Formatter<[^{;]*\{\n.*?^\1\}", re.MULTILINE | re.DOTALL)
FUNCTION = re.compile(r"^ *(pub\S* )?(const |async )?fn [^;{]*\{", re.MULTILINE)


@dataclass(frozen=True)
class Reach:
    """The lines of code of one file, by their numbers."""

    reached: frozenset[int]
    missed: frozenset[int]

    def size(self) -> int:
        return len(self.reached) + len(self.missed)


@dataclass(frozen=True)
class Exemption:
    """Files that need no reach. A path that ends with `/` is a folder."""

    paths: list[str]
    reason: str
    tested_by: list[str]

    def covers(self, file: str) -> bool:
        return any(is_within(file, path) for path in self.paths)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("simulator", type=Path, help="a hamok-sim that was built with -C instrument-coverage")
    parser.add_argument("profiles", nargs="+", help="the profiles of `swarm`")
    parser.add_argument("--seeds", default="0..100", help="the seeds of each profile (default: 0..100)")
    parser.add_argument("--missed", action="store_true", help="also print the numbers of the missed lines")
    arguments = parser.parse_args()

    files = parse_lcov(measure(arguments.simulator, arguments.profiles, arguments.seeds))
    for file in files_with_functions():
        files.setdefault(file, Reach(reached=frozenset(), missed=frozenset([1])))
    exemptions = read_exemptions()

    print(table(files, exemptions, arguments.missed))
    findings = judge(files, exemptions) + stale_paths(exemptions)
    for finding in findings:
        print(f"FAILED: {finding}")
    return 1 if findings else 0


def measure(simulator: Path, profiles: list[str], seeds: str) -> str:
    """Runs the seeds, and returns the counts of all lines in the format of LCOV."""
    with tempfile.TemporaryDirectory() as folder:
        environment = os.environ | {"LLVM_PROFILE_FILE": f"{folder}/%p.profraw"}

        # Threads of one process would compete for the counters.
        def swarm(profile: str) -> None:
            command = [str(simulator), "swarm", "--profile", profile, "--seeds", seeds, "--jobs", "1"]
            result = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
            if result.returncode != 0:
                sys.exit(f"{' '.join(command)} has failed:\n{result.stderr}{result.stdout}")

        with ThreadPoolExecutor(os.cpu_count()) as pool:
            list(pool.map(swarm, profiles))

        merged = f"{folder}/all.profdata"
        counts = [str(path) for path in Path(folder).glob("*.profraw")]
        subprocess.run(["llvm-profdata", "merge", "--sparse", "--output", merged, *counts], check=True)

        export = ["llvm-cov", "export", "--format=lcov", "--skip-functions", f"--instr-profile={merged}"]
        sources = [str(ROOT / source) for source in SOURCES]
        return subprocess.check_output([*export, str(simulator), *sources], text=True)


def parse_lcov(text: str) -> dict[str, Reach]:
    files: dict[str, Reach] = {}
    for record in text.split("end_of_record"):
        path = re.search(r"^SF:(.*)$", record, re.MULTILINE)
        if path is None:
            continue

        reached: set[int] = set()
        missed: set[int] = set()
        for line, count in re.findall(r"^DA:(\d+),(\d+)", record, re.MULTILINE):
            if int(count) > 0:
                reached.add(int(line))
            else:
                missed.add(int(line))

        file = Path(path[1]).resolve().relative_to(ROOT).as_posix()
        texts = lines_of_texts((ROOT / file).read_text())
        files[file] = Reach(frozenset(reached - texts), frozenset(missed - texts))
    return {file: reach for file, reach in files.items() if reach.size() > 0}


def lines_of_texts(code: str) -> set[int]:
    """Returns the lines of the functions that take a `Formatter`. They only write a text, such as that of an error."""
    lines: set[int] = set()
    for function in FORMATTING.finditer(code):
        first = code.count("\n", 0, function.start()) + 1
        lines.update(range(first, first + function[0].count("\n") + 1))
    return lines


def files_with_functions() -> list[str]:
    """LLVM reports nothing about a file that a feature leaves out of the simulator. It must not pass unseen."""
    files = []
    for source in SOURCES:
        for path in (ROOT / source).rglob("*.rs"):
            file = path.relative_to(ROOT).as_posix()
            code = FORMATTING.sub("", path.read_text().split("#[cfg(test)]\nmod tests {")[0])
            if FUNCTION.search(code) and not is_for_tests(path):
                files.append(file)
    return files


def is_for_tests(path: Path) -> bool:
    """Returns whether the file, or one of its folders, is a module that only tests and debug builds compile."""
    module = path.parent if path.name == "mod.rs" else path.with_suffix("")
    if module.name == "src":
        return False

    declaration = re.compile(rf"#\[cfg\((test|debug_assertions)\)\]\n(pub\S* )?mod {module.name};")
    parents = [module.parent / "mod.rs", module.parent / "lib.rs", module.parent.with_suffix(".rs")]
    for parent in parents:
        if parent.exists() and declaration.search(parent.read_text()):
            return True
    return is_for_tests(module.parent)


def read_exemptions() -> list[Exemption]:
    with Path(__file__).with_name("exemptions.toml").open("rb") as file:
        return [Exemption(**entry) for entry in tomllib.load(file)["exemption"]]


def table(files: dict[str, Reach], exemptions: list[Exemption], shows_missed: bool) -> str:
    rows = [f"{'lines':>6} {'missed':>6} {'reach':>7}  file"]
    for file, reach in sorted(files.items()):
        row = row_of(file, [reach])
        if is_exempt(file, exemptions):
            row += " (exempt)"
        elif shows_missed and reach.missed:
            row += ": " + " ".join(str(line) for line in sorted(reach.missed))
        rows.append(row)

    rows.append(row_of("all files", list(files.values())))
    rows.append(row_of("all files that are not exempt", list(required(files, exemptions).values())))
    return "\n".join(rows)


def row_of(name: str, files: list[Reach]) -> str:
    lines = sum(reach.size() for reach in files)
    missed = sum(len(reach.missed) for reach in files)
    return f"{lines:6} {missed:6} {percent(files):5.1f} %  {name}"


def judge(files: dict[str, Reach], exemptions: list[Exemption]) -> list[str]:
    """Returns a sentence if the reach is too low."""
    total = percent(list(required(files, exemptions).values()))
    if total < LEAST_PERCENT:
        return [f"the files together have {total:.1f} %, and need {LEAST_PERCENT} %"]
    return []


def stale_paths(exemptions: list[Exemption]) -> list[str]:
    findings = []
    for exemption in exemptions:
        for path in exemption.paths + exemption.tested_by:
            if not (ROOT / path).exists():
                findings.append(f"exemptions.toml names {path}, which does not exist")
    return findings


def required(files: dict[str, Reach], exemptions: list[Exemption]) -> dict[str, Reach]:
    return {file: reach for file, reach in files.items() if not is_exempt(file, exemptions)}


def is_exempt(file: str, exemptions: list[Exemption]) -> bool:
    return any(exemption.covers(file) for exemption in exemptions)


def is_within(file: str, path: str) -> bool:
    return file == path or (path.endswith("/") and file.startswith(path))


def percent(files: list[Reach]) -> float:
    lines = sum(reach.size() for reach in files)
    reached = sum(len(reach.reached) for reach in files)
    return 100 * reached / lines if lines > 0 else 0


if __name__ == "__main__":
    sys.exit(main())
