"""Conventions that no linter checks: crate dependencies, links, declared dependencies and setting names."""

import json
import re
from pathlib import Path

import pytest
from tests.support.paths import ROOT
from tools import metrics, modules, structure


def _dependencies(edges: dict[str, list[str]], crate: str) -> set[str]:
    return {
        dependency
        for used in edges.get(crate, [])
        for dependency in {used} | _dependencies(edges, used)
    }


def test_the_crate_diagram_is_accurate() -> None:
    """The diagram on the architecture page has the same transitive dependencies as the manifests."""
    page = (ROOT / "docs/architecture/index.md").read_text("utf-8")
    documented = {
        crate: used.split(" & ")
        for crate, used in re.findall(
            r"^ +(\w+) --> (.+)$", page.replace("graph_", "graph"), re.MULTILINE
        )
    }
    actual = structure.crate_dependencies()
    assert {crate: _dependencies(documented, crate) for crate in actual} == {
        crate: _dependencies(actual, crate) for crate in actual
    }


def test_no_crate_has_an_import_cycle_between_its_top_level_modules() -> None:
    files = structure.read_files()
    assert not {
        crate: violations
        for crate in structure.crate_dependencies(files)
        if (violations := modules.cycles(files, crate))
    }


@pytest.mark.parametrize(
    "line",
    [
        "use crate::a::A;",
        "use super::super::{a::A, c};",
        "use self::super::super::a;",
        "fn f(_: crate::A) {}",
    ],
)
def test_a_cycle_is_found_in_any_import_style(line: str) -> None:
    contents = {"lib": "pub use self::a::A;", "a": "use crate::b;", "b/mod": "", "b/inner": line}
    files = {f"crates/x/src/{name}.rs": text for name, text in contents.items()}
    assert modules.cycles(files, "x") == [["a", "b"]]


def test_no_name_is_shared_by_three_rust_types() -> None:
    assert not metrics.shared_names(metrics.product(structure.read_files()), ".rs")


def test_referenced_rust_files_exist() -> None:
    references = {
        (str(path.relative_to(ROOT)), name)
        for path in structure.tracked_files(".md", ".py", ".rs")
        for name in re.findall(r"`(crates/[\w/]+(?:\.rs)?)`", path.read_text("utf-8"))
    }
    assert not {(where, name) for where, name in references if not (ROOT / name).exists()}


def test_only_the_raft_crate_and_the_simulator_name_openraft() -> None:
    for manifest in (ROOT / "crates").glob("*/Cargo.toml"):
        if manifest.parent.name not in ("raft", "sim"):
            assert "openraft" not in manifest.read_text("utf-8"), f"{manifest} names openraft"


@pytest.mark.parametrize(
    "word", ["TODO", "FIXME", "XXX", "unimplemented!", "todo!(", "NotImplementedError"]
)
def test_there_are_no_unfinished_work_markers(word: str) -> None:
    violations = [
        f"{path.relative_to(ROOT)}:{number}"
        for path in structure.tracked_files(".py", ".rs")
        if path != Path(__file__)
        for number, line in enumerate(path.read_text("utf-8").splitlines(), 1)
        if word in line
    ]
    assert not violations, f"`{word}` appears in {violations}"


def test_no_machine_path_is_committed() -> None:
    pattern = re.compile(r"/(work|farm)/\w|/tmp/bash_jobs")
    violations = [
        f"{path.relative_to(ROOT)}:{number}"
        for path in structure.tracked_files(".py", ".rs", ".md", ".toml", ".pyi", "Makefile", "run")
        if path != Path(__file__)
        for number, line in enumerate(path.read_text("utf-8").splitlines(), 1)
        if pattern.search(line)
    ]
    assert not violations, f"machine-specific paths: {violations}"


def test_links_in_documents_resolve() -> None:
    broken = []
    for path in structure.tracked_files(".md"):
        text = re.sub(r"```.*?```", "", path.read_text("utf-8"), flags=re.DOTALL)
        for target in re.findall(r"\]\(([^)#\s]+)(?:#[^)]*)?\)", text):
            if not re.match(r"[a-z]+:", target) and not (path.parent / target).exists():
                broken.append(f"{path.relative_to(ROOT)} -> {target}")
    assert not broken, broken


def test_referenced_pages_and_decision_records_exist() -> None:
    records = {path.name[:4] for path in (ROOT / "docs/decisions").iterdir()}
    missing = []
    for path in structure.tracked_files(
        ".md", ".py", ".rs", ".ts", ".tsx", ".toml", ".yml", ".yaml"
    ):
        text = path.read_text("utf-8")
        pages = re.findall(r"docs/[\w/-]+\.md", text)
        numbers = re.findall(r"[Dd]ecisions?[\s/!#]+(\d{4})", text)
        missing += [f"{path}: {page}" for page in pages if not (ROOT / page).exists()]
        missing += [f"{path}: decision {number}" for number in numbers if number not in records]
    assert not missing, "\n".join(missing)


def test_every_dependency_is_justified() -> None:
    import tomllib

    reasons = (ROOT / "docs/dependencies.md").read_text("utf-8")
    cargo = tomllib.loads((ROOT / "Cargo.toml").read_text("utf-8"))["workspace"]["dependencies"]
    manifest = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))
    project = manifest["project"]
    names = {name for name in cargo if not name.startswith("samyama-")}
    for group in (
        project["dependencies"],
        *project["optional-dependencies"].values(),
        *manifest["dependency-groups"].values(),
    ):
        names |= {re.split(r"[=<>\[; ]", line)[0] for line in group}
    console = json.loads((ROOT / "console/package.json").read_text("utf-8"))
    names |= console["dependencies"].keys() | console["devDependencies"].keys()
    missing = sorted(name for name in names if f"`{name}`" not in reasons)
    assert not missing, f"docs/dependencies.md does not mention {missing}"


def test_packages_of_the_console_come_from_the_public_registry() -> None:
    """npm may write the address of a cache on this machine into the lock file, which nobody else can reach."""
    packages = json.loads((ROOT / "console/package-lock.json").read_text("utf-8"))["packages"]
    registry = "https://registry.npmjs.org/"
    foreign = [
        name
        for name, package in packages.items()
        if not package.get("resolved", registry).startswith(registry)
    ]
    assert not foreign, f"packages from other registries: {foreign}"
    unchecked = [name for name, package in packages.items() if name and "integrity" not in package]
    assert not unchecked, f"packages without a checksum: {unchecked}"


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
        for table, contents in (("dependencies", product), ("dev-dependencies", sources.values())):
            for name in crate.get(table, {}):
                declared.add(name)
                # The library of the package md-5 is called md5.
                word = re.compile(rf"\b{name.replace('-', '_?')}\b")
                if not any(word.search(text) for text in contents):
                    unused.add((manifest.parent.name, name))
    assert not unused, "declared but not used"
    workspace = tomllib.loads((ROOT / "Cargo.toml").read_text("utf-8"))["workspace"]["dependencies"]
    assert not workspace.keys() - declared, "dependencies of the workspace that no crate declares"


def test_numeric_settings_name_their_unit() -> None:
    import msgspec

    from samyama._engine.config.schema import Settings

    units = (
        "_us",
        "_ms",
        "_ms_min",
        "_ms_max",
        "_bytes",
        "_bytes_min",
        "_bytes_max",
        "_max",
        "_entries",
        "_percent",
        "id",
        "id_min",
    )
    for section in msgspec.structs.fields(Settings):
        kind = msgspec.inspect.type_info(section.type)
        inner = kind.type if isinstance(kind, msgspec.inspect.Metadata) else kind
        assert isinstance(inner, msgspec.inspect.StructType)
        for field in inner.fields:
            base_type = (
                field.type.type if isinstance(field.type, msgspec.inspect.Metadata) else field.type
            )
            if isinstance(base_type, msgspec.inspect.IntType):
                assert field.name.endswith(units), (
                    f"{section.name}.{field.name}: the name must end in its unit"
                )
