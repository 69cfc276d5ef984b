#!/usr/bin/env python3
"""Prints the public API of the crates, as their reference shows it. `tests/public_api.txt` has the output.

    cargo doc --workspace --all-features --no-deps
    tests/public_api.py >tests/public_api.txt

It reads the pages of rustdoc, since the output in JSON needs a nightly toolchain and another build.
"""

import html
import re
from collections.abc import Iterator
from pathlib import Path

REFERENCE = Path(__file__).parent.parent / "target" / "doc"
CRATES = ["hamok", "hamok_app", "hamok_server", "hamok_sim", "hamok_tokio"]

# These sections follow from other types and crates.
DERIVED_SECTIONS = re.compile(
    r'<h2 id="(?:deref-methods|synthetic-implementations|implementors|foreign-impls)'
)
TRAIT_SECTION = '<h2 id="trait-implementations"'
NEXT_SECTION = re.compile(r'(?=<h2 id="[^"]*" class="section-header")')

DECLARATION = re.compile(r'<pre class="rust item-decl">(.*?)</pre>', re.DOTALL)
IMPLEMENTATION = re.compile(r'<h3 class="code-header">(impl.*?)</h3>', re.DOTALL)
MEMBER = re.compile(r'<h4 class="code-header">(pub .*?)</h4>', re.DOTALL)
REEXPORT = re.compile(r"<code>(pub use .*?)</code>", re.DOTALL)


def text_of(markup: str) -> str:
    markup = re.sub(r"<summary.*?</summary>", "", markup, flags=re.DOTALL)
    markup = re.sub(r"</?div[^>]*>", " ", markup)
    return html.unescape(re.sub(r"<[^>]*>", "", markup)).replace("ⓘ", "")


def one_line(markup: str) -> str:
    return " ".join(text_of(markup).split()).replace("( ", "(").replace(", )", ")").rstrip(",")


def lines_of(page: str) -> Iterator[str]:
    for declaration in DECLARATION.findall(page):
        for line in text_of(declaration).strip().splitlines():
            if line.strip():
                yield line.rstrip()

    for section in NEXT_SECTION.split(page):
        if section.startswith(TRAIT_SECTION):
            traits = [one_line(it) for it in IMPLEMENTATION.findall(section)]
            names = [re.sub(r"^impl(<.*?>)? (.*?) for .*", r"\2", it) for it in traits]
            yield "implements " + ", ".join(names)
        elif not DERIVED_SECTIONS.match(section):
            yield from map(one_line, MEMBER.findall(section))


def main() -> None:
    for crate in CRATES:
        for path in sorted((REFERENCE / crate).rglob("*.html")):
            page = path.read_text(encoding="utf-8")
            module = "::".join(path.relative_to(REFERENCE).parent.parts)
            if path.name == "index.html":
                name = module
                lines = [one_line(it) for it in REEXPORT.findall(page)]
            else:
                name = f"{module}::{path.stem.partition('.')[2]}"
                lines = list(lines_of(page))

            if lines:
                print(name)
                for line in lines:
                    print(f"    {line}")


if __name__ == "__main__":
    main()
