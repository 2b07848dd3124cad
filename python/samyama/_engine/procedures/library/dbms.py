"""Server introspection procedures used by Neo4j's tools."""

from collections.abc import Iterator
from typing import Any

from samyama._base.database_names import DEFAULT_DATABASE, SYSTEM_DATABASE
from samyama._engine.procedures import Context, Map, Row, procedure

_CLIENT_SETTINGS = {
    "browser.allow_outgoing_connections": "false",
    "browser.retain_connection_credentials": "true",
    "browser.credential_timeout": "0",
    "browser.remote_content_hostname_whitelist": "",
    "dbms.default_database": DEFAULT_DATABASE,
    "client.allow_telemetry": "false",
}


class Setting(Row):
    name: str
    description: str
    value: str
    dynamic: bool = False


@procedure("dbms.clientConfig", mode="DBMS")
def client_config(context: Context) -> Iterator[Setting]:
    """Settings for client applications."""
    for name, value in _CLIENT_SETTINGS.items():
        yield Setting(name, "", value)


@procedure("dbms.listConfig", mode="DBMS")
def list_config(context: Context, search_string: str = "") -> Iterator[Setting]:
    """The settings whose name contains the search string."""
    for setting in sorted(context.call("samyama.settings"), key=lambda row: row["name"]):
        if search_string.lower() in setting["name"].lower():
            yield Setting(setting["name"], "", setting["value"])


class Installation(Row):
    id: str
    name: str
    creation_date: str


@procedure("dbms.info")
def info(context: Context) -> Iterator[Installation]:
    """Information about this installation."""
    for database in context.call("db.info"):
        yield Installation(database["id"], SYSTEM_DATABASE, database["creationDate"])


class ListedConnection(Row):
    connection_id: str
    connect_time: str
    connector: str
    username: str
    user_agent: str
    server_address: str
    client_address: str


@procedure("dbms.listConnections", mode="DBMS")
def list_connections(context: Context) -> Iterator[ListedConnection]:
    """The connections that `samyama.connections()` lists."""
    query = """
        UNWIND $connections AS item
        RETURN item.connectionId, toString(datetime.fromEpochMillis(item.connectMillis)), item.connector, item.username,
          item.userAgent, '', item.clientAddress"""
    for row in context.run(query, connections=context.call("samyama.connections")):
        yield ListedConnection(*row.values())


class Bean(Row):
    name: str
    description: str
    attributes: Map


@procedure("dbms.queryJmx", mode="DBMS")
def query_jmx(context: Context, query: str) -> Iterator[Bean]:
    """Returns no rows, because JMX is not supported. Metrics are at /metrics."""
    yield from ()


class CurrentUser(Row):
    username: str
    roles: list[str]
    flags: list[str]


@procedure("dbms.showCurrentUser", mode="DBMS")
def show_current_user(context: Context) -> Iterator[CurrentUser]:
    """The current user."""
    anonymous: dict[str, Any] = {"user": "", "roles": [], "passwordChangeRequired": False}
    (user,) = context.call("show.users", [], ["CURRENT"]) or [anonymous]
    flags = ["password_change_required"] if user["passwordChangeRequired"] else []
    yield CurrentUser(user["user"], user["roles"], flags)
