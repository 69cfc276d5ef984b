"""Tests the campaign, `power.py` and the build for ClusterFuzzLite in a copy, with `fake_tool.py` as their tools."""

import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import tomllib
import unittest
import zipfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
MANIFEST = tomllib.loads((ROOT / "fuzz/Cargo.toml").read_text())
TARGETS = sorted(target["name"] for target in MANIFEST["bin"])
CAMPAIGN = [sys.executable, "fuzz/campaign.py"]
POWER = [sys.executable, "fuzz/power.py", "--dir", "planted", "--for", "2s"]
BUILD = ["bash", ".clusterfuzzlite/build.sh"]
TIMEOUT = 60


class Scripts(unittest.TestCase):
    def setUp(self) -> None:
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for pattern in [".clusterfuzzlite/*", "fuzz/*.py", "fuzz/*.dict", "fuzz/corpus/*/seed-*"]:
            for file in ROOT.glob(pattern):
                copy = self.root / file.relative_to(ROOT)
                copy.parent.mkdir(parents=True, exist_ok=True)
                shutil.copy(file, copy)

        source = (ROOT / "fuzz/tests/fake_tool.py").read_text()
        for name in ["cargo", "rustc", "c++"]:
            (self.root / name).write_text(f"#!{sys.executable} -S\n{source}")
            (self.root / name).chmod(0o755)

        self.environment = {"PATH": f"{self.root}:{os.environ['PATH']}", "TARGETS": " ".join(TARGETS)}

    def start(self, command: list[str], **variables: str) -> subprocess.Popen[str]:
        process = subprocess.Popen(
            command,
            cwd=self.root,
            env=self.environment | variables,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        self.addCleanup(process.terminate)
        return process

    def finish(self, process: subprocess.Popen[str], code: int) -> str:
        output, _ = process.communicate(timeout=TIMEOUT)
        self.assertEqual(process.returncode, code, output)
        return output

    def wait_for_new_input(self, target: str) -> None:
        deadline = time.monotonic() + TIMEOUT
        while not (self.root / "fuzz/corpus" / target / "new").exists():
            self.assertLess(time.monotonic(), deadline, f"{target} did not start")
            time.sleep(0.02)

    def saved(self, name: str) -> str:
        [file] = self.root.glob(f"fuzz/artifacts/campaign-*/{name}")
        return file.read_text()

    def test_the_files_and_the_manual_have_the_targets_of_the_manifest(self) -> None:
        self.assertCountEqual([file.stem for file in ROOT.glob("fuzz/fuzz_targets/*.rs")], TARGETS)

        def section_on_targets(file: str) -> str:
            return (ROOT / file).read_text().split("\n## Targets\n")[1].split("\n## ")[0]

        self.assertCountEqual(re.findall(r"`(\w+)`", section_on_targets("docs/fuzzing.md")), TARGETS)
        self.assertCountEqual(
            re.findall(r"^\| `(\w+)` \|", section_on_targets("fuzz/README.md"), re.MULTILINE), TARGETS
        )

    def test_a_campaign_runs_all_targets_and_ends_with_a_table(self) -> None:
        output = self.finish(self.start([*CAMPAIGN, "--for", "10m", "--seed", "7"]), 0)

        self.assertTrue(output.endswith(self.saved("report.txt")), output)
        for target in TARGETS:
            inputs = len(list(ROOT.glob(f"fuzz/corpus/{target}/seed-*"))) + 1
            self.assertRegex(output, rf"\n{target} +1,000 +\d+ s +2,345 +{inputs} +9,000 B  no finding\n")
            self.assertIn("-max_total_time=600 -seed=7 ", self.saved(f"{target}.log"))

    def test_findings_are_printed_at_once_and_other_targets_continue(self) -> None:
        command = [*CAMPAIGN, "--jobs", "1", "step", "admin", "frames"]
        output = self.finish(self.start(command, FUZZER_step="panic", FUZZER_admin="die"), 1)
        self.assertLess(output.index("crash-0123"), output.index("admin: started"))

        report = self.saved("report.txt")
        self.assertRegex(report, r"result\nstep .* FINDING\nadmin .* FINDING\nframes .* no finding\n\n")
        self.assertIn("step: panicked at src/step.rs:1:2: a second reply\n", report)
        self.assertRegex(report, r"cargo fuzz run .* step fuzz/artifacts/step/crash-0123\n")
        self.assertIn("admin: ended with signal 9\n", report)

    def test_ctrl_c_keeps_all_results(self) -> None:
        command = [*CAMPAIGN, "--jobs", "1", "step", "admin", "frames"]
        process = self.start(command, FUZZER_step="panic", FUZZER_admin="wait")
        self.wait_for_new_input("admin")
        self.assertIn("crash-0123", self.saved("report.txt"))
        process.send_signal(signal.SIGINT)

        output = self.finish(process, 1)
        self.assertRegex(output, r"\nstep .* FINDING\nadmin +1,000 .* interrupted\nframes .* not started\n")

    def test_sigterm_saves_the_report_despite_a_hung_fuzzer_and_a_closed_pipe(self) -> None:
        process = self.start([*CAMPAIGN, "step"], FUZZER_step="hang")
        self.wait_for_new_input("step")
        assert process.stdout
        process.stdout.close()
        process.terminate()

        self.assertEqual(process.wait(TIMEOUT), 130)
        self.assertRegex(self.saved("report.txt"), r"\nstep +900 .* interrupted\n")

    def test_all_missing_tools_are_named(self) -> None:
        command = [*CAMPAIGN, "--sanitizer", "address"]
        output = self.finish(self.start(command, BROKEN="+nightly fuzz", CXX="./missing"), 2)
        self.assertRegex(output, r"toolchain install nightly\n.*cargo install .*\n.*C\+\+ compiler")

    def test_only_a_sanitizer_needs_a_nightly_toolchain(self) -> None:
        self.finish(self.start([*CAMPAIGN, "step"], BROKEN="+nightly"), 0)

        command = [*CAMPAIGN, "--sanitizer", "address", "step"]
        output = self.finish(self.start(command, FUZZER_step="panic"), 1)
        self.assertIn("cargo +nightly fuzz run --sanitizer address ", output)

    def test_wrong_arguments_and_a_failed_build_start_no_fuzzer(self) -> None:
        self.assertIn(", ".join(TARGETS), self.finish(self.start([*CAMPAIGN, "steps"]), 2))
        self.assertIn("not a time", self.finish(self.start([*CAMPAIGN, "--for", "0s"]), 2))
        self.assertIn("not a number", self.finish(self.start([*CAMPAIGN, "--jobs", "0"]), 2))
        self.assertRegex(self.finish(self.start(CAMPAIGN, BROKEN="build"), 2), "fuzz build .* failed")
        self.assertFalse((self.root / "fuzz/artifacts").exists())

    def test_power_compares_the_harmful_bugs_that_the_targets_reach(self) -> None:
        output = self.finish(self.start(POWER), 0)

        self.assertIn("reach 2 harmful bugs of 4", output)
        self.assertRegex(output, r"\nE1 +2 +not found +LC, 2 s\n")
        self.assertRegex(output, r"\nL1 +2 +step, \d s +not found\n")
        self.assertRegex(output, r"\nfound +1 of 2 +1 of 2\n")

    def test_power_counts_no_input_that_also_fails_without_the_bug(self) -> None:
        output = self.finish(self.start([*POWER, "L1"], FAILS_WITHOUT_BUG="1"), 1)
        self.assertRegex(output, r"step fails without a planted bug: .*crash-0123")

    def test_power_refuses_a_bug_that_no_target_reaches(self) -> None:
        self.assertIn("reaches a bug 'N1'", self.finish(self.start([*POWER, "N1"]), 2))

    def test_the_build_delivers_each_target_with_its_seeds_and_the_dictionary(self) -> None:
        out = self.root / "out"
        out.mkdir()
        (self.root / "fuzz/corpus/step/no-seed").touch()
        self.finish(self.start(BUILD, OUT=str(out)), 0)

        for target in TARGETS:
            self.assertTrue(os.access(out / target, os.X_OK), target)
            self.assertTrue((out / f"{target}.dict").exists(), target)
            self.assertIn("len_control = 0", (out / f"{target}.options").read_text())
            seeds = [file.name for file in ROOT.glob(f"fuzz/corpus/{target}/seed-*")]
            if seeds:
                with zipfile.ZipFile(out / f"{target}_seed_corpus.zip") as archive:
                    self.assertCountEqual(archive.namelist(), seeds)

    def test_the_build_fails_if_cargo_fails(self) -> None:
        for command in ["build", "list"]:
            self.finish(self.start(BUILD, OUT=str(self.root), BROKEN=command), 1)


if __name__ == "__main__":
    unittest.main()
