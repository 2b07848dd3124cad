"""The applications that ``make long NAME=applications`` runs, and their tests."""

import shutil

from tests.cluster.drivers.installed import FetchError, jars, node_packages
from tests.long.libraries.runs import SCRIPTS, Application, Script, UpstreamTests, python_script

__all__ = ["APPLICATIONS"]

_PYTEST = ("pytest==9.2.0", "pytest-asyncio==1.5.0")
_DEFAULT_PORT = 7687


def _graphql(application: Application) -> list[str]:
    requirements = (
        f"{application.package}@{application.version}",
        "graphql@16",
        "neo4j-driver@6.3.2",
    )
    directory = node_packages(f"{application.name}-{application.version}", *requirements)
    # Node looks for packages beside the script.
    return ["node", str(shutil.copy(SCRIPTS / "use_graphql.mjs", directory))]


def _jdbc(application: Application) -> list[str]:
    group, artifact = application.package.split(":")
    path = jars(f"{application.name}-{application.version}", group, artifact, application.version)
    return ["java", "-cp", path, str(SCRIPTS / "UseJdbc.java")]


def _infrahub(application: Application) -> list[str]:
    for program in ("redis-server", "nats-server"):
        if shutil.which(program) is None:
            raise FetchError(f"{program} is not installed; Debian has a package of this name")
    return [str(application.programs() / "python"), str(SCRIPTS / "use_infrahub.py")]


NEOMODEL = Application(
    "neomodel",
    "neomodel",
    "7.0.0",
    (UpstreamTests(("test",), ("test/sync_", "test/test_contrib", "--resetdb")),),
    passes_min=343,
    needs=(*_PYTEST, "pytest-mock==3.17.0", "pydantic", "pandas", "shapely"),
    variables={"NEO4J_BOLT_URL": "bolt://{user}:{password}@localhost:{port}"},
    port=_DEFAULT_PORT,
    password="foobarbaz",
)

LANGCHAIN = Application(
    "langchain-neo4j",
    "langchain-neo4j",
    "0.11.0",
    (UpstreamTests(("tests",), ("tests/integration_tests",)),),
    passes_min=106,
    needs=(*_PYTEST, "pytest-socket==0.7.0", "syrupy"),
    variables={"NEO4J_URI": "bolt://localhost:{port}"},
    port=_DEFAULT_PORT,
    password="foobarbaz",
)

#: The excluded tests need the server of another vector database.
_GRAPHRAG_TESTS = (
    "tests/e2e",
    *(f"--ignore=tests/e2e/{other}_e2e" for other in ("pinecone", "qdrant", "weaviate")),
)
GRAPHRAG = Application(
    "neo4j-graphrag",
    "neo4j-graphrag",
    "1.22.0",
    (UpstreamTests(("tests",), _GRAPHRAG_TESTS),),
    passes_min=93,
    extras="[openai,experimental,fuzzy-matching]",
    needs=(*_PYTEST, "requests"),
    port=_DEFAULT_PORT,
)

#: Its other tests use no database, or need OpenAI. The script does what the latter do.
_GRAPHITI_TESTS = ("graphiti_mock", "node_int", "edge_int", "add_triplet")
GRAPHITI = Application(
    "graphiti",
    "graphiti-core",
    "0.31.2",
    (
        python_script("use_graphiti.py"),
        UpstreamTests(
            ("tests", "conftest.py"), tuple(f"tests/test_{test}.py" for test in _GRAPHITI_TESTS)
        ),
    ),
    passes_min=63,
    # It imports httpx without declaring it.
    needs=(*_PYTEST, "httpx"),
    variables={"DISABLE_FALKORDB": "1", "GRAPHITI_TELEMETRY_ENABLED": "false"},
)

LLAMA_INDEX = Application(
    "llama-index",
    "llama-index-graph-stores-neo4j",
    "0.8.0",
    (python_script("use_llama_index.py"),),
    passes_min=19,
    needs=("llama-index-core==0.14.26", "llama-index-vector-stores-neo4jvector==0.7.0"),
)

#: They bring their own fake models. Each group has its own process, because they change global settings.
_COGNEE_TESTS = (
    (
        "tests/integration/infrastructure/graph",
        "tests/integration/test_belongs_to_set_neo4j.py",
        *("-k", "neo4j"),
    ),
    ("tests/e2e/incremental_update/test_incremental_update.py",),
    ("tests/journeys/test_data_lifecycle.py",),
)
COGNEE = Application(
    "cognee",
    "cognee",
    "1.6.6",
    tuple(UpstreamTests(("cognee/tests",), arguments) for arguments in _COGNEE_TESTS),
    passes_min=38,
    extras="[neo4j]",
    needs=_PYTEST,
    variables={
        "GRAPH_DATABASE_PROVIDER": "neo4j",
        "GRAPH_DATABASE_URL": "{uri}",
        "GRAPH_DATABASE_NAME": "neo4j",
        "GRAPH_DATABASE_USERNAME": "{user}",
        "GRAPH_DATABASE_PASSWORD": "{password}",
        "INCR_TEST_GRAPH_PROVIDER": "neo4j",
        "TEST_NEO4J_URL": "{uri}",
        "TEST_NEO4J_USERNAME": "{user}",
        "TEST_NEO4J_PASSWORD": "{password}",
        # Otherwise cognee makes a database for each data set, which Neo4j Community rejects.
        "ENABLE_BACKEND_ACCESS_CONTROL": "false",
        "INCR_TEST_ACL": "false",
        "COGNEE_SKIP_CONNECTION_TEST": "true",
        "LLM_API_KEY": "unused",
        "LITELLM_LOCAL_MODEL_COST_MAP": "true",
        "TELEMETRY_DISABLED": "1",
    },
    # The tokenizer would download its table. LiteLLM has a copy.
    folders={"TIKTOKEN_CACHE_DIR": "lib/*/site-packages/litellm/litellm_core_utils/tokenizers"},
)

MCP_SERVER = Application(
    "mcp-server",
    "neo4j-mcp-server",
    "1.6.1",
    (python_script("use_mcp_server.py"),),
    passes_min=20,
    needs=("mcp==2.4.1",),
    variables={
        "NEO4J_MCP_URI": "{uri}",
        "NEO4J_MCP_USERNAME": "{user}",
        "NEO4J_MCP_PASSWORD": "{password}",
        "NEO4J_MCP_DATABASE": "neo4j",
        "NEO4J_MCP_TELEMETRY": "false",
    },
)

GRAPHQL = Application("graphql", "@neo4j/graphql", "7.6.8", (Script(_graphql),), passes_min=36)

JDBC = Application("jdbc", "org.neo4j:neo4j-jdbc", "6.8.0", (Script(_jdbc),), passes_min=35)

INFRAHUB = Application(
    "infrahub",
    "infrahub-server",
    "1.11.9",
    (Script(_infrahub),),
    passes_min=49,
    variables={
        "INFRAHUB_DB_PROTOCOL": "neo4j",
        "INFRAHUB_DB_ADDRESS": "127.0.0.1",
        "INFRAHUB_DB_PORT": "{port}",
        "INFRAHUB_DB_USERNAME": "{user}",
        "INFRAHUB_DB_PASSWORD": "{password}",
        "INFRAHUB_TELEMETRY_OPTOUT": "true",
        "PREFECT_SERVER_ANALYTICS_ENABLED": "false",
    },
    python=">=3.12,<3.15",
)

APPLICATIONS = (
    NEOMODEL,
    LANGCHAIN,
    GRAPHRAG,
    GRAPHITI,
    LLAMA_INDEX,
    COGNEE,
    MCP_SERVER,
    GRAPHQL,
    JDBC,
    INFRAHUB,
)
