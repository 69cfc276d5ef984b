"""Draws mechanical mutants at random, and writes them as planted bugs for `hamok-sim power`.

It needs cargo-mutants. README.md explains the measurement.
"""

import argparse
import json
import random
import shutil
import subprocess
import tempfile
from dataclasses import dataclass
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
PACKAGES = ["--package=hamok", "--package=hamok-app", "--package=hamok-server"]
FILES = ["--file=server/src/**", "--file=src/clients/**", "--file=app/src/**", "--exclude=server/src/os/**"]

# The first letter of an id selects the profile of a bug. The first matching path counts.
LETTERS = {
    "src/clients/rights/": "U",
    "src/clients/gateway/access.rs": "U",
    "src/clients/gateway/admission.rs": "U",
    "src/clients/gateway/limited.rs": "U",
    "src/clients/gateway/tokens.rs": "U",
    "src/clients/gateway/users.rs": "U",
    "src/clients/": "F",
    "app/src/hosting/client_runner.rs": "F",
    "app/src/streams/feed.rs": "F",
    "app/": "G",
    "server/": "N",
}


@dataclass(frozen=True, order=True)
class Body:
    """The code between the braces of a function."""

    file: str
    start: int
    first_line: int
    code: str


@dataclass(frozen=True)
class Mutant:
    title: str
    body: Body
    code: str


@dataclass(frozen=True)
class Place:
    """The lines of a planted file at which an error rules out these mutants."""

    file: str
    lines: range
    mutants: list[Mutant]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path, help="a new folder for the bugs")
    parser.add_argument("--seed", type=int, required=True)
    parser.add_argument("--count", type=int, default=60)
    arguments = parser.parse_args()
    if arguments.folder.exists():
        parser.error(f"{arguments.folder} exists already")

    command = ["cargo", "mutants", "--list", "--json", "--no-shuffle", *PACKAGES, *FILES]
    listed = json.loads(subprocess.check_output(command, cwd=ROOT))
    # A switch at run time cannot change a constant.
    in_functions = [entry for entry in listed if entry["function"]]
    print(f"{len(listed)} mutants, {len(in_functions)} of them in functions")

    random.Random(arguments.seed).shuffle(in_functions)
    candidates = [read_mutant(entry) for entry in in_functions[: 2 * arguments.count + 10]]
    chosen = keep_compiling(candidates)[: arguments.count]
    if len(chosen) < arguments.count:
        raise SystemExit(f"only {len(chosen)} mutants compile")

    arguments.folder.mkdir(parents=True)
    for number, mutant in enumerate(chosen, start=1):
        write_bug(arguments.folder, number, mutant)
    for mutant in candidates[: candidates.index(chosen[-1])]:
        if mutant not in chosen:
            print(f"does not compile behind a switch: {mutant.title}")


def read_mutant(entry: dict[str, Any]) -> Mutant:
    text = (ROOT / entry["file"]).read_text()
    function = entry["function"]
    name = function["function_name"].split("::")[-1]
    signature = text.index(f"fn {name}", offset(text, function["span"]["start"]))
    start = opening_brace(text, signature) + 1
    end = offset(text, function["span"]["end"]) - 1

    before = text[start : offset(text, entry["span"]["start"])]
    after = text[offset(text, entry["span"]["end"]) : end]
    code = text[start:end]
    first_line = last_line(text[: end - len(code.lstrip())])
    body = Body(entry["file"], start, first_line, code)
    return Mutant(entry["name"], body, before + entry["replacement"] + after)


def offset(text: str, position: dict[str, int]) -> int:
    earlier_lines = text.split("\n")[: position["line"] - 1]
    return sum(len(line) + 1 for line in earlier_lines) + position["column"] - 1


def opening_brace(text: str, signature: int) -> int:
    """Skips the braces of patterns among the parameters."""
    brace = text.index("{", signature)
    while text.count("(", signature, brace) > text.count(")", signature, brace):
        brace = text.index("{", brace + 1)
    return brace


def keep_compiling(mutants: list[Mutant]) -> list[Mutant]:
    """Plants all mutants in a copy, and removes those with errors until the copy compiles."""
    files = {mutant.body.file for mutant in mutants}
    with tempfile.TemporaryDirectory() as folder:
        copy = Path(folder) / "hamok"
        shutil.copytree(ROOT, copy, ignore=shutil.ignore_patterns("target", "node_modules", ".*"))

        while True:
            places = [place for file in files for place in plant(copy, file, mutants)]
            rejected = check(copy, places)
            if not rejected:
                return mutants
            mutants = [mutant for mutant in mutants if mutant not in rejected]


def plant(copy: Path, file: str, mutants: list[Mutant]) -> list[Place]:
    """Returns the place of each mutant before that of its whole function."""
    text = (ROOT / file).read_text()
    planted = "#![allow(warnings, unused)]\n"
    position = 0
    places = []
    for body in sorted({mutant.body for mutant in mutants if mutant.body.file == file}):
        planted += text[position : body.start]
        position = body.start + len(body.code)
        function_start = last_line(planted)

        own = [mutant for mutant in mutants if mutant.body == body]
        for mutant in own:
            start = last_line(planted)
            planted += f"if bool::default() {{ {mutant.code}\n}} else\n"
            places.append(Place(file, range(start, last_line(planted)), [mutant]))

        planted += f"{{ {body.code}\n}}"
        places.append(Place(file, range(function_start, last_line(planted) + 1), own))
    planted += text[position:]

    # An unchanged file is not compiled again.
    if (copy / file).read_text() != planted:
        (copy / file).write_text(planted)
    return places


def last_line(text: str) -> int:
    return text.count("\n") + 1


def check(copy: Path, places: list[Place]) -> set[Mutant]:
    """Returns the mutants for which the compiler reports an error."""
    command = ["cargo", "check", "--quiet", "--message-format=json", *PACKAGES]
    result = subprocess.run(command, cwd=copy, capture_output=True, text=True, check=False)

    rejected: set[Mutant] = set()
    for line in result.stdout.splitlines():
        message = json.loads(line).get("message")
        if message and message["level"] == "error":
            for span in message["spans"]:
                if span["is_primary"]:
                    rejected.update(mutants_at(span, places))

    if result.returncode != 0 and not rejected:
        raise SystemExit(f"an error belongs to no mutant:\n{result.stdout}{result.stderr}")
    return rejected


def mutants_at(span: dict[str, Any], places: list[Place]) -> list[Mutant]:
    for place in places:
        if place.file == span["file_name"] and span["line_start"] in place.lines:
            return place.mutants

    # The error is within a macro.
    if span["expansion"]:
        return mutants_at(span["expansion"]["span"], places)
    return []


def write_bug(folder: Path, number: int, mutant: Mutant) -> None:
    body = mutant.body
    letter = next(letter for path, letter in LETTERS.items() if body.file.startswith(path))

    lines = [f"{letter}{number}: {mutant.title}", "Harm: unknown", "Breaks: unknown", "Needs: unknown", ""]
    lines += [f"--- {body.file}", f"@@ line {body.first_line}"]
    lines += [f"-{line}" for line in body.code.strip("\n").rstrip().splitlines()]
    lines += [f"+{line}" for line in mutant.code.strip("\n").rstrip().splitlines()]
    (folder / f"{letter}{number}.diff").write_text("\n".join(lines) + "\n")


if __name__ == "__main__":
    main()
