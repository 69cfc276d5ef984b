"""Replaces cargo, rustc, the C++ compiler or a fuzzer, depending on the name of this file.

`BROKEN` lists arguments that make a tool fail. `FUZZER_step=panic` selects what the fuzzer `step` does.
"""

import json
import os
import platform
import shutil
import signal
import sys
import time
from pathlib import Path

HOST = f"{platform.machine()}-unknown-linux-gnu"
BUGS = ["E1", "L1", "N1", "V1"]


def tool(arguments: list[str]) -> None:
    if set(os.environ.get("BROKEN", "").split()) & set(arguments):
        sys.exit(1)

    targets = os.environ["TARGETS"].split()
    if "host-tuple" in arguments:
        print(HOST)
    elif "power" in arguments:
        power(arguments)
    elif "list" in arguments:
        print("\n".join(targets))
    elif "metadata" in arguments:
        print(json.dumps({"target_directory": "fuzz/target"}))
    elif "build" in arguments:
        folder = Path("fuzz/target", HOST, "release")
        folder.mkdir(parents=True, exist_ok=True)
        for target in set(targets) & set(arguments) or targets:
            shutil.copy(__file__, folder / target)


def power(arguments: list[str]) -> None:
    """The simulator detects E1 after two seconds, and no other bug."""
    if "--copy-only" in arguments:
        shutil.copytree("fuzz", Path(arguments[arguments.index("--dir") + 1], "fuzz"))
        return

    found = {"detections": 1, "codes": {"LC": 1}, "effort": {"real": {"median": 2_000_000}}}
    bugs = [
        {"id": bug, "prevented": bug == "V1", "measured": found if bug == "E1" else {"detections": 0}}
        for bug in [argument for argument in arguments if argument in BUGS] or BUGS
    ]
    print(json.dumps({"bugs": bugs}))


def planted_fuzzer(target: str, bug: str) -> None:
    """`step` and `machine` reach all bugs but N1, and `step` finds L1. The others use up their time."""
    prefixes = [flag.partition("=")[2] for flag in sys.argv if flag.startswith("-artifact_prefix=")]
    if bug == "reached":
        if target in ("step", "machine"):
            print("reached E1\nreached L1\nreached V1", file=sys.stderr)
    elif not prefixes:
        sys.exit(1 if os.environ.get("FAILS_WITHOUT_BUG") else 0)
    elif (target, bug) == ("step", "L1"):
        Path(prefixes[0], "crash-0123").touch()
    else:
        while True:
            pass


def fuzzer(target: str) -> None:
    behaviour = os.environ.get(f"FUZZER_{target}")
    signal.signal(signal.SIGUSR1, signal.SIG_IGN if behaviour == "hang" else lambda *_: finish(0))

    print(" ".join(sys.argv))
    print("#7\tINITED cov: 100 ft: 120 corp: 6/1200b exec/s: 0 rss: 30Mb")
    print("#900\tNEW    cov: 2345 ft: 3000 corp: 7/9Kb lim: 200 exec/s: 0 rss: 30Mb")
    print(f"Test unit written to fuzz/artifacts/{target}/slow-unit-00", flush=True)
    Path(sys.argv[-1], "new").write_bytes(bytes(9000))

    if behaviour == "panic":
        print("thread '<unnamed>' panicked at src/step.rs:1:2:\na second reply")
        print("==1== ERROR: libFuzzer: deadly signal")
        print(f"Test unit written to fuzz/artifacts/{target}/crash-0123")
        finish(77)
    elif behaviour == "die":
        signal.raise_signal(signal.SIGKILL)
    elif behaviour in ("wait", "hang"):
        time.sleep(120)
    finish(0)


def finish(code: int) -> None:
    print("stat::number_of_executed_units: 1000")
    sys.exit(code)


if __name__ == "__main__":
    name = Path(__file__).name
    if name in ("cargo", "rustc", "c++"):
        tool(sys.argv[1:])
    elif "HAMOK_PLANTED" in os.environ:
        planted_fuzzer(name, os.environ["HAMOK_PLANTED"])
    else:
        fuzzer(name)
