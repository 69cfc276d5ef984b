"""Tests how `reach.py` counts lines and judges them."""

import unittest

import reach
from reach import Exemption, Reach


def file_with(reached: int, missed: int) -> Reach:
    return Reach(frozenset(range(reached)), frozenset(range(reached, reached + missed)))


class Rules(unittest.TestCase):
    def test_a_single_file_needs_no_reach(self) -> None:
        files = {"src/a.rs": file_with(0, 5), "src/b.rs": file_with(95, 0)}
        self.assertEqual(reach.judge(files, []), [])

    def test_all_files_together_need_93_percent(self) -> None:
        self.assertEqual(reach.judge({"src/a.rs": file_with(93, 7)}, []), [])
        findings = reach.judge({"src/a.rs": file_with(92, 8)}, [])
        self.assertEqual(findings, ["the files together have 92.0 %, and need 93 %"])

    def test_an_exemption_covers_its_files_and_folders_and_no_similar_name(self) -> None:
        exemption = Exemption(["src/texts/", "src/a.rs"], "a reason", [])
        files = {
            name: file_with(0, 1) for name in ["src/texts/b.rs", "src/texts.rs", "src/a.rs", "src/a.rs2"]
        }
        self.assertEqual(list(reach.required(files, [exemption])), ["src/texts.rs", "src/a.rs2"])

    def test_the_exemptions_name_files_and_tests_that_exist(self) -> None:
        exemptions = reach.read_exemptions()
        self.assertEqual(reach.stale_paths(exemptions), [])
        self.assertTrue(all(exemption.reason and exemption.tested_by for exemption in exemptions))
        self.assertEqual(len(reach.stale_paths([Exemption(["src/gone.rs"], "a reason", ["src/lib.rs"])])), 1)


class Lines(unittest.TestCase):
    def test_only_the_lines_of_a_function_with_a_formatter_are_text(self) -> None:
        code = """impl A {
    fn decides(&self) {
    }

    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if true {
        }
    }

    fn decides_too(&self) {
    }
}
"""
        self.assertEqual(reach.lines_of_texts(code), {5, 6, 7, 8})

    def test_a_line_is_reached_if_it_has_any_count(self) -> None:
        lcov = f"SF:{reach.ROOT}/src/lib.rs\nDA:1,0\nDA:2,7\nend_of_record\n"
        self.assertEqual(reach.parse_lcov(lcov), {"src/lib.rs": Reach(frozenset([2]), frozenset([1]))})

    def test_a_file_that_only_a_feature_compiles_counts_and_a_file_of_tests_does_not(self) -> None:
        files = reach.files_with_functions()
        self.assertIn("server/src/os/files.rs", files)
        self.assertNotIn("server/src/machine/lobby/tests/model.rs", files)


if __name__ == "__main__":
    unittest.main()
