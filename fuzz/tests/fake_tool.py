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


def tool(arguments: list[str]) -> None:
    if set(os.environ.get("BROKEN", "").split()) & set(arguments):
        sys.exit(1)

    targets = os.environ["TARGETS"].split()
    if "host-tuple" in arguments:
        print(HOST)
    elif "list" in arguments:
        print("\n".join(targets))
    elif "metadata" in arguments:
        print(json.dumps({"target_directory": "fuzz/target"}))
    elif "build" in arguments:
        folder = Path("fuzz/target", HOST, "release")
        folder.mkdir(parents=True, exist_ok=True)
        for target in set(targets) & set(arguments) or targets:
            shutil.copy(__file__, folder / target)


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
    else:
        fuzzer(name)
