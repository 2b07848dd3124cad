"""House rules that no linter sees: arrows between crates, words we do not use, links, the mix of languages."""

from __future__ import annotations

import json
import re
from pathlib import Path

import pytest
from tests.paths import ROOT
from tools import structure

ALLOWED_ARROWS = {
    "bytes": set(),
    "graph": {"bytes"},
    "exec": {"graph"},
    "import": {"graph", "exec"},
    "raft": {"bytes"},
    "bolt": {"graph"},
    "tls": set(),
    "server": {"bytes", "graph", "exec", "raft", "bolt", "tls"},
    "py": {"graph", "exec", "import", "raft", "bolt", "server", "tls"},
    "sim": {"graph", "exec", "raft", "bolt", "server"},
}


def test_crates_know_only_the_rooms_below_them() -> None:
    arrows = structure.crate_arrows()
    assert set(arrows) == set(ALLOWED_ARROWS), (
        "a crate came or went: draw its arrows in ALLOWED_ARROWS and say why in a decision record"
    )
    for crate, ours in arrows.items():
        assert set(ours) <= ALLOWED_ARROWS[crate], (
            f"crates/{crate} names {set(ours) - ALLOWED_ARROWS[crate]}"
        )


def test_only_the_raft_crate_and_the_simulator_name_openraft() -> None:
    for manifest in (ROOT / "crates").glob("*/Cargo.toml"):
        if manifest.parent.name not in ("raft", "sim"):
            assert "openraft" not in manifest.read_text("utf-8"), f"{manifest} names openraft"


#: The goal is one half (decision 0702 says what is missing). This floor only ever goes up.
PYTHON_SHARE_FLOOR = 0.36


def test_the_share_of_python_does_not_fall() -> None:
    python, rust = structure.python_share()
    share = python / (python + rust)
    assert share >= PYTHON_SHARE_FLOOR, f"{python} lines of Python, {rust} of Rust: {share:.1%}"


def test_the_engine_is_imported_where_it_may_be() -> None:
    allowed = {"_database.py", "_results.py", "errors.py", "__init__.py", "types.py"}
    allowed |= {
        "cli/log.py",
        "cli/server.py",
        "bench/load.py",
        "_remote.py",
        "importer/seed.py",
        "shell/connection.py",
        "cluster/creation.py",
    }
    package = ROOT / "python/samyama"
    imports = re.compile(
        r"^\s*(from samyama\._core|from samyama import _core|import samyama\._core)", re.MULTILINE
    )
    sources = {
        str(path.relative_to(package)): path.read_text("utf-8") for path in package.rglob("*.py")
    }
    importers = {name for name, text in sources.items() if imports.search(text)}
    assert importers <= allowed, f"samyama._core is imported in {importers - allowed}"


@pytest.mark.parametrize(
    "word", ["TODO", "FIXME", "XXX", "unimplemented!", "todo!(", "NotImplementedError"]
)
def test_nothing_calls_itself_unfinished(word: str) -> None:
    found = [
        f"{path.relative_to(ROOT)}:{number}"
        for path in structure.tracked(".py", ".rs")
        if path != Path(__file__)
        for number, line in enumerate(path.read_text("utf-8").splitlines(), 1)
        if word in line
    ]
    assert not found, f"`{word}` stands in {found}"


def test_no_machine_path_is_committed() -> None:
    pattern = re.compile(r"/(work|farm)/\w|/tmp/bash_jobs")
    found = [
        f"{path.relative_to(ROOT)}:{number}"
        for path in structure.tracked(".py", ".rs", ".md", ".toml", ".pyi", "Makefile", "run")
        if path != Path(__file__)
        for number, line in enumerate(path.read_text("utf-8").splitlines(), 1)
        if pattern.search(line)
    ]
    assert not found, f"paths of one machine: {found}"


def test_links_in_documents_lead_somewhere() -> None:
    broken = []
    for path in structure.tracked(".md"):
        text = re.sub(r"```.*?```", "", path.read_text("utf-8"), flags=re.DOTALL)
        for target in re.findall(r"\]\(([^)#\s]+)(?:#[^)]*)?\)", text):
            if not re.match(r"[a-z]+:", target) and not (path.parent / target).exists():
                broken.append(f"{path.relative_to(ROOT)} -> {target}")
    assert not broken, broken


def test_every_dependency_has_its_reason() -> None:
    import tomllib

    reasons = (ROOT / "docs/dependencies.md").read_text("utf-8")
    cargo = tomllib.loads((ROOT / "Cargo.toml").read_text("utf-8"))["workspace"]["dependencies"]
    project = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]
    names = {name for name in cargo if not name.startswith("samyama-")}
    for group in (project["dependencies"], *project["optional-dependencies"].values()):
        names |= {re.split(r"[=<>\[; ]", line)[0] for line in group}
    console = json.loads((ROOT / "console/package.json").read_text("utf-8"))
    names |= console["dependencies"].keys() | console["devDependencies"].keys()
    missing = sorted(name for name in names if f"`{name}`" not in reasons)
    assert not missing, f"docs/dependencies.md says nothing of {missing}"


def test_packages_of_the_console_come_from_the_public_registry() -> None:
    """npm may write the address of a cache on this machine into the lock file, which nobody else can reach."""
    packages = json.loads((ROOT / "console/package-lock.json").read_text("utf-8"))["packages"]
    registry = "https://registry.npmjs.org/"
    elsewhere = [
        name
        for name, package in packages.items()
        if not package.get("resolved", registry).startswith(registry)
    ]
    assert not elsewhere, f"packages from other places: {elsewhere}"
    unchecked = [name for name, package in packages.items() if name and "integrity" not in package]
    assert not unchecked, f"packages without a checksum: {unchecked}"


#: Crates that are declared although no source names them.
DECLARED_FOR_THEIR_VERSION = {
    ("raft", "openraft-macros"): "openraft would accept a later pre-release, which may not fit",
    ("raft", "openraft-rt"): "as openraft-macros",
}


def test_every_dependency_is_used() -> None:
    import tomllib

    declared = set()
    unused = set()
    for manifest in sorted((ROOT / "crates").glob("*/Cargo.toml")):
        sources = {
            path: re.sub(r"//.*", "", path.read_text("utf-8"))
            for path in manifest.parent.rglob("*.rs")
        }
        product = [text for path, text in sources.items() if "src" in path.parts]
        crate = tomllib.loads(manifest.read_text("utf-8"))
        for table, texts in (("dependencies", product), ("dev-dependencies", sources.values())):
            for name in crate.get(table, {}):
                declared.add(name)
                word = re.compile(rf"\b{name.replace('-', '_')}\b")
                if not any(word.search(text) for text in texts):
                    unused.add((manifest.parent.name, name))
    assert unused == DECLARED_FOR_THEIR_VERSION.keys(), (
        f"declared but not used, or the reverse: {unused ^ DECLARED_FOR_THEIR_VERSION.keys()}"
    )
    workspace = tomllib.loads((ROOT / "Cargo.toml").read_text("utf-8"))["workspace"]["dependencies"]
    assert not workspace.keys() - declared, "dependencies of the workspace that no crate declares"


def test_numbers_in_the_configuration_say_their_unit() -> None:
    import msgspec

    from samyama.config.schema import Settings

    units = (
        "_us",
        "_ms",
        "_ms_min",
        "_ms_max",
        "_bytes",
        "_bytes_max",
        "_max",
        "_entries",
        "_percent",
        "id",
    )
    for section in msgspec.structs.fields(Settings):
        kind = msgspec.inspect.type_info(section.type)
        inner = kind.type if isinstance(kind, msgspec.inspect.Metadata) else kind
        assert isinstance(inner, msgspec.inspect.StructType)
        for field in inner.fields:
            bare = (
                field.type.type if isinstance(field.type, msgspec.inspect.Metadata) else field.type
            )
            if isinstance(bare, msgspec.inspect.IntType):
                assert field.name.endswith(units), (
                    f"{section.name}.{field.name}: the unit stands last in the name"
                )


def test_the_configuration_reference_is_what_the_schema_says() -> None:
    from samyama.config.reference import render

    page = "docs/reference/configuration.md"
    assert (ROOT / page).read_text("utf-8") == render(), (
        f"run: python -m samyama.config.reference > {page}"
    )
