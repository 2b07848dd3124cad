"""The console in a real browser, on a real cluster of three processes."""

import csv
import json
import re
import shutil
import subprocess
from collections.abc import Iterator

import pytest
from neo4j.exceptions import Neo4jError
from playwright.sync_api import expect
from tests.cluster.console.browser import BUILT, CHROMIUM, Console, open_console
from tests.support.paths import ROOT

from samyama.testing import Cluster, Node, wait_until

pytestmark = pytest.mark.cluster


@pytest.fixture(scope="module", autouse=True)
def _require_console() -> None:
    if CHROMIUM is None:
        pytest.skip("Chromium is not installed")
    if not (BUILT / "index.html").exists():
        pytest.skip("the console was not built: `make console` says why")


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with Cluster(3) as cluster:
        yield cluster


@pytest.fixture(scope="module")
def console(cluster: Cluster) -> Iterator[Console]:
    """A console that has the example. Its node does not lead, so that the leader can be killed."""
    with open_console(cluster.followers()[0]) as console:
        console.page.get_by_role("button", name="Load the example").click()
        expect(console.page.get_by_role("button", name="Remove the example")).to_be_visible()
        yield console
        assert console.errors == []


def test_a_new_user_changes_the_initial_password_draws_a_graph_and_works_without_neo4j() -> None:
    with Cluster(1, settings={"security": {"authentication": "on"}}) as cluster:
        node = cluster.nodes[0]
        match = wait_until(
            "the first password", lambda: re.search(r"with the password (\S+)", node.log_text())
        )
        with open_console(node) as console:
            page = console.page
            page.get_by_label("Password").fill("a guess")
            page.get_by_role("button", name="Sign in").click()
            expect(page.get_by_role("alert")).to_contain_text("the password is wrong")
            page.get_by_label("Password").fill(match[1])
            page.get_by_role("button", name="Sign in").click()
            page.get_by_label("New password").fill("a password to remember")
            page.get_by_role("button", name="Change password").click()
            expect(page.get_by_text("led by this node (1)")).to_be_visible()
            page.get_by_role("button", name="Sign out neo4j").click()
            console.sign_in("neo4j", "a password to remember")
            page.get_by_role("button", name="Create your own graph").click()
            page.get_by_role("button", name="Run", exact=True).click()
            expect(page.get_by_text("2 nodes, 1 relationship")).to_be_visible()
            console.run(
                "CREATE (:Seen)-[:R]->(:Seen), (:Seen:Hidden);"
                " DENY TRAVERSE ON GRAPH * NODES Hidden TO PUBLIC; RETURN 7"
            )
            expect(page.get_by_role("cell")).to_have_text(["7"])
            page.get_by_role("link", name="Schema").click()
            expect(page.get_by_role("row", name="(:Seen)-[:R]->(:Seen) 1")).to_be_visible()
            page.go_back()
            for loss, selected in (
                ("DENY ACCESS ON DATABASE neo4j TO PUBLIC; CREATE DATABASE shop WAIT", "shop"),
                ("DROP DATABASE neo4j; STOP DATABASE shop", "system"),
            ):
                page.get_by_label("Database", exact=True).select_option("system")
                console.run(f"{loss}; RETURN 'done'")
                expect(page.get_by_role("cell")).to_have_text(["done"])
                page.get_by_role("button", name="Sign out neo4j").click()
                console.sign_in("neo4j", "a password to remember")
                expect(page.get_by_label("Database", exact=True)).to_have_value(selected)
            page.get_by_role("link", name="Cluster").click()
            expect(page.get_by_label("Node 1", exact=True)).to_contain_text("leads system")
            assert console.errors == []


def test_one_click_loads_a_graph_and_draws_it(console: Console) -> None:
    expect(console.page.get_by_text("18 nodes, 25 relationships")).to_be_visible()


def test_a_result_is_shown_as_a_table_and_can_be_downloaded(console: Console) -> None:
    page = console.page
    console.run(
        "MATCH (p:Person) WHERE p.born < 1760 RETURN p.name AS name, p.born AS born ORDER BY born"
    )
    expect(page.get_by_role("cell")).to_have_text(
        ["William Herschel", "1738", "Caroline Herschel", "1750"]
    )
    with page.expect_download() as download:
        page.get_by_role("button", name="CSV").click()
    rows = list(csv.reader(download.value.path().read_text("utf-8").splitlines()))
    assert rows == [["name", "born"], ["William Herschel", "1738"], ["Caroline Herschel", "1750"]]
    with page.expect_download() as download:
        page.get_by_role("button", name="JSON file").click()
    assert json.loads(download.value.path().read_text("utf-8"))[0] == {
        "name": "William Herschel",
        "born": 1738,
    }


def test_a_double_click_expands_the_neighbours(console: Console) -> None:
    page = console.page
    console.run("MATCH (p:Person {name: 'William Herschel'}) RETURN p")
    expect(page.get_by_text("1 node, 0 relationships")).to_be_visible()
    # A single node is centred on the canvas.
    page.get_by_role("application").dblclick()
    expect(page.get_by_text("2 neighbours added.")).to_be_visible()
    expect(page.get_by_role("heading", name="William Herschel")).to_be_visible()
    for kind, magic in (("PNG", b"\x89PNG"), ("SVG", b"<svg")):
        with page.expect_download() as download:
            page.get_by_role("button", name=kind).click()
        assert download.value.path().read_bytes().startswith(magic)


def test_a_plan_shows_operator_times(console: Console) -> None:
    page = console.page
    console.run("PROFILE MATCH (p:Person) RETURN count(p.name) AS names")
    expect(page.get_by_role("region", name="Plan")).to_contain_text("of the time")
    console.run("PROFILE CREATE (:Note)")
    expect(page.get_by_role("region", name="Plan")).to_contain_text("on the disks of a majority")
    expect(page.get_by_role("region", name="Plan")).to_contain_text("on the disk of node")


def test_an_error_is_underlined_at_its_position(console: Console) -> None:
    console.write("MATCH (n) RETRN n")
    expect(console.page.locator(".cm-lintRange-error")).to_have_text("RETRN")
    console.page.keyboard.press("ControlOrMeta+Enter")
    expect(console.page.get_by_role("alert").locator("mark")).to_have_text("RETRN")


@pytest.mark.parametrize(
    ("typed", "suggestion"),
    [
        ("MATCH (n:Mach", "Machine"),
        ("MATCH ()-[:WRO", "WROTE"),
        ("MATCH (n) RETURN n.bor", "born"),
        ("RETURN toUpp", "toUpper"),
        ("CALL db.lab", "labels"),
    ],
)
def test_the_editor_completes_names(console: Console, typed: str, suggestion: str) -> None:
    console.write(typed)
    console.page.keyboard.press("Control+Space")
    expect(console.page.get_by_role("listbox")).to_contain_text(suggestion)
    console.page.keyboard.press("Escape")


def test_queries_are_saved_and_can_be_opened_from_a_link(console: Console) -> None:
    page = console.page
    editor = page.get_by_label("Cypher statements")
    console.run("RETURN 'kept'")
    expect(page.get_by_role("cell")).to_have_text(["kept"])
    page.once("dialog", lambda dialog: dialog.accept("Mine"))
    page.get_by_role("button", name="Save").click()
    # This is the address that `:graph` opens in the shell.
    page.goto(f"{console.address}console/#query=RETURN+2&database=neo4j")
    page.reload()
    expect(editor).to_have_text("RETURN 2")
    for section, entry in (("Saved queries", "Mine"), ("History", "RETURN 'kept'")):
        console.write("RETURN 3")
        page.get_by_text(section, exact=True).click()
        page.get_by_role("button", name=entry, exact=True).click()
        expect(editor).to_have_text("RETURN 'kept'")
        page.get_by_text(section, exact=True).click()


def test_a_node_is_selected_pinned_and_hidden_without_a_mouse(console: Console) -> None:
    page = console.page
    console.run("MATCH (m:Machine) RETURN m")
    page.get_by_label("Find a node").fill("Difference")
    page.get_by_role("button", name="Difference Engine").wait_for()
    page.keyboard.press("Tab")
    page.keyboard.press("Enter")
    page.get_by_role("button", name="Pin").press("Enter")
    expect(page.get_by_role("button", name="Unpin")).to_be_focused()
    page.keyboard.press("Tab")
    page.keyboard.press("Enter")
    expect(page.get_by_text("1 node, 0 relationships")).to_be_visible()


def test_the_schema_has_counts_and_suggests_indexes(console: Console) -> None:
    page = console.page
    console.run(
        "UNWIND range(1, 1000) AS i CREATE (:Part {no: i}); MATCH (p:Part {no: 7}) RETURN p.no"
    )
    expect(page.get_by_role("cell")).to_have_text(["7"])
    page.get_by_role("link", name="Schema").click()
    expect(page.get_by_role("row", name="(:Person)-[:WROTE]->(:Text) 3")).to_be_visible()
    page.get_by_role("link", name="CREATE INDEX FOR (n:Part) ON (n.no)").click()
    page.get_by_role("button", name="Run", exact=True).click()
    expect(page.get_by_text("1 index added")).to_be_visible()


def test_several_statements_use_parameters(console: Console) -> None:
    page = console.page
    page.get_by_text("Parameters", exact=True).click()
    page.get_by_label("Parameters").fill("{year: 1815}")
    console.run("RETURN $year + 1 AS a; RETURN $year + 2 AS b")
    expect(page.get_by_role("cell")).to_have_text(["1817"])
    page.get_by_role("tab", name=re.compile("^1 ")).click()
    expect(page.get_by_role("cell")).to_have_text(["1816"])


def test_the_history_page_shows_deletions_and_the_earlier_graph(console: Console) -> None:
    page = console.page
    page.get_by_text("Time travel", exact=True).click()
    console.run("CREATE (:Lost {name: 'left'})-[:WITH]->(:Other); MATCH (n:Lost) DETACH DELETE n")
    deletion = page.get_by_role("listitem").filter(has_text="2 deleted")
    deletion.get_by_role("button", name="Show changes").click()
    expect(page.get_by_role("cell", name='{name: "left"}')).to_be_visible()
    deletion.get_by_role("button", name="View before").click()
    console.run("MATCH (n:Lost) RETURN n")
    page.get_by_role("application").dblclick()
    expect(page.get_by_text("1 neighbour added.")).to_be_visible()
    page.get_by_role("button", name="Exit time travel").click()
    console.run("MATCH (n:Lost) RETURN count(n)")
    expect(page.get_by_role("cell")).to_have_text(["0"])
    page.get_by_text("Time travel", exact=True).click()


def test_a_long_running_statement_can_be_terminated(console: Console) -> None:
    page = console.page
    console.run("UNWIND range(1, 1000000) AS a UNWIND range(1, 1000000) AS b RETURN count(a + b)")
    page.get_by_role("button", name="Stop").click()
    expect(page.get_by_role("alert")).to_contain_text("terminated", ignore_case=True)


def test_the_cluster_page_terminates_a_transaction_on_any_node(
    cluster: Cluster, console: Console
) -> None:
    page = console.page
    page.get_by_role("link", name="Cluster").click()
    with (
        cluster.driver(cluster.followers()[-1]) as driver,
        driver.session(default_access_mode="READ") as session,
    ):
        transaction = session.begin_transaction()
        transaction.run("RETURN 'forgotten'").consume()
        terminate = page.get_by_role("listitem").filter(has_text="forgotten").get_by_role("button")
        terminate.click()
        expect(terminate).to_have_count(0)
        with pytest.raises(Neo4jError, match=r"(?i)terminated"):
            transaction.run("RETURN 1").consume()


def test_the_cluster_page_shows_a_failover(cluster: Cluster, console: Console) -> None:
    page = console.page
    health = page.get_by_role("status", name="Health")
    # A slow or almost full disk causes a legitimate warning for the rest of the test.
    disks = health.get_by_role("listitem").filter(has_text="The disk of node")
    problems = health.get_by_role("listitem").filter(has_not_text="The disk of node")

    def expect_healthy() -> None:
        expect(health.get_by_role("heading", name="Healthy").or_(disks.first)).to_be_visible()
        expect(problems).to_have_count(0)

    page.get_by_role("link", name="Cluster").click()
    expect_healthy()

    def shown_leader() -> Node | None:
        """Ask the cluster each time, because a busy machine can cause further elections."""
        current = cluster.leader()
        card = page.get_by_label(f"Node {current.id}", exact=True)
        return current if "leads neo4j" in (card.text_content() or "") else None

    leader = wait_until("the page to show the leader", shown_leader, 60)
    leader.kill()
    expect(page.get_by_label(f"Node {leader.id}", exact=True)).to_contain_text("unreachable")
    cluster.wait_for_leader(other_than=leader.id)
    wait_until("the page to show the next leader", shown_leader, 60)
    expect(page.get_by_role("heading", name="Needs attention")).to_be_visible()
    expect(problems.first).to_be_visible()
    leader.restart()
    expect_healthy()


def test_statements_run_in_the_chosen_database(console: Console) -> None:
    page = console.page
    page.get_by_role("link", name="Query").click()
    console.run("CREATE DATABASE shop WAIT; RETURN 'made'")
    expect(page.get_by_role("cell")).to_have_text(["made"])
    choice = page.get_by_label("Database", exact=True)
    choice.focus()
    choice.select_option("shop")
    console.run("MATCH (n) RETURN count(n)")
    expect(page.get_by_role("cell")).to_have_text(["0"])


#: Draws a graph and a plan as a notebook does, and returns what was there before and after their removal.
DRAW = """async () => {
  const { drawGraph, drawPlan } = await import("/console/draw.js");
  const box = document.body.appendChild(document.createElement("div"));
  const nodes = ["a", "b"].map((id) => ({ id, labels: ["N"], properties: { name: id } }));
  const relationships = [{ id: "r", type: "T", start: "a", end: "b", properties: {} }];
  const remove = [
    drawGraph(box, { nodes, relationships }),
    drawPlan(box, { operatorType: "ProduceResults", args: {}, children: [], rows: 1, dbHits: 2, time: 3000 }),
  ];
  const canvases = box.querySelectorAll("canvas").length;
  const step = box.lastElementChild.shadowRoot.querySelector("td").textContent;
  remove.forEach((end) => end());
  return [canvases, step, box.innerHTML];
}"""


def test_notebooks_draw_with_the_same_code(console: Console) -> None:
    assert console.page.evaluate(DRAW) == [1, "ProduceResults ", ""]


@pytest.mark.skipif(shutil.which("node") is None, reason="Node.js is not installed")
def test_console_unit_tests() -> None:
    result = subprocess.run(
        ["node", "--test", "tests/*.test.ts"], cwd=ROOT / "console", capture_output=True, text=True
    )
    assert result.returncode == 0, result.stdout + result.stderr
