"""Builds the documentation site into ``target/site/html``. A dead link or anchor fails the build.

The pages are written to be read in the repository. This program copies them to ``target/site/pages``, translates
what Zensical reads differently from GitHub, and runs Zensical with ``mkdocs.yml``. It needs no compiled engine.

Links to source files are relative to the environment variable ``SOURCE_URL``. Without that variable, they become
plain text. ``docs/architecture/tools.md`` gives the reasons.
"""

import os
import re
import shutil
import subprocess
import sys
from collections.abc import Collection
from pathlib import Path

from markdown_it import MarkdownIt

ROOT = Path(__file__).resolve().parents[1]
PAGES = ROOT / "target/site/pages"
#: The files of the site. Each keeps its path, so the links between them need no change.
PUBLISHED = (
    "*.md",
    "docs/**/*.*",
    "examples/README.md",
    "examples/*/README.md",
    "tests/README.md",
    "console/public/icon.svg",
)

_CODE = r"(?P<ticks>`+).+?(?P=ticks)"
#: Code is matched too, so that a Cypher pattern such as ``[r](b)`` is not mistaken for a link.
_CODE_OR_LINK = re.compile(
    rf"{_CODE}|\[(?P<text>[^\[\]]*)\]\((?P<path>[^):#\s]+)(?P<anchor>#[^)]*)?\)", re.DOTALL
)


def translate_links(text: str, page: Path, published: Collection[Path], source_url: str) -> str:
    """Rewrites the links of a page that lead to folders, or to files that are not part of the site.

    Raises:
        FileNotFoundError: The target of a link does not exist.
    """

    def translate(match: re.Match[str]) -> str:
        if match["path"] is None:
            return match[0]
        target, anchor = (page.parent / match["path"]).resolve(), match["anchor"] or ""
        if not target.exists():
            raise FileNotFoundError(f"{page} links to {match['path']}, which does not exist.")
        for file in (target, target / "index.md", target / "README.md"):
            if file in published:
                return f"[{match['text']}]({os.path.relpath(file, page.parent)}{anchor})"
        if source_url:
            return f"[{match['text']}]({source_url}/{target.relative_to(ROOT)}{anchor})"
        return match["text"]

    return _CODE_OR_LINK.sub(translate, text)


def translate_blocks(text: str) -> str:
    """Translates GitHub's Markdown for Python-Markdown, which Zensical uses.

    Python-Markdown needs four spaces for the content of a list item, and a blank line before a list and after an item
    with several blocks. It also prints the backslash of an escaped bar in the code of a table.
    """
    lines = text.splitlines()
    needs_blank_line = set()
    for token in MarkdownIt().enable("table").parse(text):
        first, end = token.map or (0, 0)
        if token.type == "list_item_open":
            padding = " " * (4 - len(f"{token.info}{token.markup} "))
            lines[first + 1 : end] = [line and padding + line for line in lines[first + 1 : end]]
            if "" in lines[first:end]:
                needs_blank_line.add(end)
        elif token.type.endswith("list_open") and token.level == 0:
            needs_blank_line.add(first)
        elif token.type == "tr_open":
            lines[first] = re.sub(_CODE, lambda code: code[0].replace(r"\|", "|"), lines[first])
        elif token.type == "fence":
            # tests/cluster/docs/documents.py defines this option.
            lines[first] = re.sub(r" file=(\S+)", r' title="\1"', lines[first])
    return "".join(
        f"\n{line}\n"
        if number in needs_blank_line and number and lines[number - 1]
        else f"{line}\n"
        for number, line in enumerate(lines)
    )


def listings(folder: Path) -> str:
    """Returns a section for each Python file of an example. In the repository, these files are beside the page."""
    return "".join(
        f"\n## `{file.name}`\n\n````python\n{file.read_text('utf-8')}````\n"
        for file in sorted(folder.glob("*.py"))
    )


def copy_pages(source_url: str) -> None:
    published = {file for pattern in PUBLISHED for file in ROOT.glob(pattern) if file.is_file()}
    shutil.rmtree(PAGES.parent, ignore_errors=True)
    for file in sorted(published):
        copy = PAGES / file.relative_to(ROOT)
        copy.parent.mkdir(parents=True, exist_ok=True)
        if file.suffix == ".md":
            text = translate_links(file.read_text("utf-8"), file, published, source_url)
            if file.parent.parent == ROOT / "examples":
                text += listings(file.parent)
            copy.write_text(translate_blocks(text), "utf-8")
        else:
            shutil.copyfile(file, copy)


def main() -> int:
    try:
        copy_pages(os.environ.get("SOURCE_URL", ""))
    except FileNotFoundError as error:
        sys.exit(str(error))
    # mkdocstrings looks for ruff on the path, to format long signatures.
    path = os.pathsep.join([str(Path(sys.executable).parent), os.environ["PATH"]])
    command = [sys.executable, "-m", "zensical", "build", "--clean", "--strict"]
    return subprocess.run(command, cwd=ROOT, env=os.environ | {"PATH": path}).returncode


if __name__ == "__main__":
    sys.exit(main())
