"""Every setting of a node: its name, type, default, bounds and description.

This is the only place with defaults: the engine, written in Rust, receives a complete document and
has none. A name ends in the unit of its value. ``docs/reference/configuration.md`` is generated
from this file.
"""

from typing import Annotated, Literal

import msgspec
from msgspec import Meta

__all__ = [
    "HISTORY_BYTES_MAX",
    "RETENTION_MS_MAX",
    "Advertise",
    "Cluster",
    "History",
    "Limits",
    "Listen",
    "Load",
    "Log",
    "Member",
    "Node",
    "Oidc",
    "Procedures",
    "Raft",
    "Reads",
    "Security",
    "Settings",
    "Shares",
    "Storage",
    "Tls",
    "choices",
]

Milliseconds = Annotated[int, Meta(ge=1, le=3_600_000)]
Bytes = Annotated[int, Meta(ge=1)]
Address = Annotated[str, Meta(pattern=r"^.+:\d{1,5}$")]
AddressOrNone = Annotated[str, Meta(pattern=r"^(.+:\d{1,5})?$")]


def choices(pattern: str) -> list[str]:
    """Return the words that a pattern such as ``^(one|two)$`` allows, or an empty list for any other pattern."""
    inner = pattern.removeprefix("^(").removesuffix(")$")
    words = inner.split("|")
    return words if len(words) > 1 and all(word.isalpha() for word in words) else []


class _Section(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    pass


class Node(_Section, frozen=True):
    id: Annotated[
        int,
        Meta(ge=1, description="Unique node id. Ids are never reused."),
    ] = 1
    data_directory: Annotated[
        str,
        Meta(description="Directory for this node's log and snapshots. Created if missing."),
    ] = "samyama-data"
    poll_us: Annotated[
        int,
        Meta(
            ge=0,
            le=2_000,
            description="How long up to two threads busy-poll between closely spaced requests, if cores are "
            "free. Trades CPU for latency. 0 disables polling.",
        ),
    ] = 500


class Listen(_Section, frozen=True):
    bolt: Annotated[Address, Meta(description="host:port for Bolt clients.")] = "127.0.0.1:7687"
    peer: Annotated[
        Address,
        Meta(
            description="host:port for peers. Not opened by a single node without cluster.secret_file."
        ),
    ] = "127.0.0.1:7688"
    http: Annotated[
        Address, Meta(description="host:port for /metrics, /health, /status and queries.")
    ] = "127.0.0.1:7474"
    insecure: Annotated[
        bool,
        Meta(description="Allow non-loopback addresses without authentication or encryption."),
    ] = False


class Tls(_Section, frozen=True):
    certificate_file: Annotated[
        str,
        Meta(
            description="PEM certificate chain, starting with this node's. Reloaded on change. Empty disables TLS."
        ),
    ] = ""
    key_file: Annotated[
        str,
        Meta(description="PEM private key, readable only by its owner."),
    ] = ""
    clients: Annotated[
        str,
        Meta(
            pattern="^(required|optional|off)$",
            description="TLS mode for Bolt and HTTP if a certificate is set. `optional` also accepts plaintext.",
        ),
    ] = "required"
    peers: Annotated[
        str,
        Meta(
            pattern="^(required|optional|off)$",
            description="Mutual TLS between nodes. Use `optional` only during a rollout.",
        ),
    ] = "off"
    ca_file: Annotated[
        str,
        Meta(
            description="PEM file of the CAs that sign node certificates. Required by tls.peers. Reloaded on change."
        ),
    ] = ""


class Advertise(_Section, frozen=True):
    bolt: Annotated[
        AddressOrNone,
        Meta(
            description="host:port advertised to clients. Defaults to the entry in cluster.members, then "
            "listen.bolt. A single node advertises the address that the client used."
        ),
    ] = ""
    peer: Annotated[
        AddressOrNone, Meta(description="host:port advertised to peers. Defaults to listen.peer.")
    ] = ""
    http: Annotated[
        AddressOrNone,
        Meta(description="host:port advertised for HTTP. Defaults to listen.http."),
    ] = ""


class Member(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """An initial member: one entry of ``cluster.members``."""

    id: Annotated[int, Meta(ge=1, description="The member's node id.")]
    peer: Annotated[Address, Meta(description="host:port of its peer transport.")]
    bolt: Annotated[
        Address, Meta(description="host:port of its Bolt listener, as clients dial it.")
    ]
    http: Annotated[AddressOrNone, Meta(description="host:port of its HTTP listener.")] = ""


class Cluster(_Section, frozen=True):
    members: Annotated[
        list[Member],
        Meta(
            description="The 1, 3, 5 or 7 initial members, including this node. Empty means a single node."
        ),
    ] = []
    join: Annotated[
        list[Address],
        Meta(
            description="HTTP addresses of a cluster to join. Read at first startup; the node waits to be added."
        ),
    ] = []
    rejoin: Annotated[
        list[Address],
        Meta(
            description="HTTP addresses of all other nodes. On an empty data directory, the node waits until all"
            " report no cluster, or one reports it. It then raises node.id in steps of 100 until that is unused,"
            " and waits to be added."
        ),
    ] = []
    id: Annotated[
        str,
        Meta(
            description="Id of the cluster to join, as shown by /status. Fetched from cluster.join if empty."
        ),
    ] = ""
    dial: Annotated[
        dict[str, Address],
        Meta(description="Peer address overrides by node id, for tunnels and tests."),
    ] = {}
    secret_file: Annotated[
        str,
        Meta(
            description="File with the shared secret that authenticates peers, readable only by its owner. One"
            " secret per line: the first is used, and all are accepted. Reloaded on change."
        ),
    ] = ""
    allow_unauthenticated_peers: Annotated[
        bool,
        Meta(description="Accept peers without the secret. Use only while rolling out a secret."),
    ] = False


class Raft(_Section, frozen=True):
    election_timeout_ms_min: Annotated[
        Milliseconds,
        Meta(description="Minimum time without a heartbeat before a follower starts an election."),
    ] = 150
    election_timeout_ms_max: Annotated[
        Milliseconds,
        Meta(
            description="Maximum election timeout. Also limits how long a leader accepts writes without a "
            "quorum, and is the peer response and connect timeout (three round trips, four with "
            "TLS; doubled for forwarded sessions)."
        ),
    ] = 300
    heartbeat_interval_ms: Annotated[
        Milliseconds,
        Meta(
            description="Heartbeat interval and response timeout. Must exceed the network round-trip time."
        ),
    ] = 50
    stall_timeout_ms: Annotated[
        int,
        Meta(
            ge=100,
            le=3_600_000,
            description="A node that cannot serve or apply for this long gives up leadership. Disk writes, and steps"
            " that grow with a transaction, may take 15 times as long.",
        ),
    ] = 2_000
    snapshot_log_bytes: Annotated[
        Bytes,
        Meta(
            description="Log growth that triggers a snapshot. Each change and index update counts at least 24 bytes."
        ),
    ] = 64 * 1024 * 1024
    snapshot_log_entries: Annotated[
        int, Meta(ge=1, description="Number of new log entries that triggers a snapshot.")
    ] = 1_000_000
    snapshot_log_percent: Annotated[
        int,
        Meta(
            ge=0,
            description="Defer a snapshot until the log reaches this percentage of the previous one's size. "
            "Higher values reduce disk writes, but use more memory and slow down startup. 0 "
            "disables this.",
        ),
    ] = 25


class Storage(_Section, frozen=True):
    log: Annotated[
        str,
        Meta(
            pattern="^(files|rocksdb)$",
            description="Log backend. `rocksdb` requires a build with that feature; see `samyama log move`.",
        ),
    ] = "files"
    fsync: Annotated[
        bool,
        Meta(
            description="Flush writes to disk before acknowledging them. If false, a power failure loses writes."
        ),
    ] = True
    segment_bytes: Annotated[
        int, Meta(ge=4096, le=1 << 30, description="Size of a log segment.")
    ] = 64 * 1024 * 1024
    scrub_interval_ms: Annotated[
        int,
        Meta(
            ge=0,
            le=1 << 40,
            description="Pause between scrubs, which verify all graphs and files on 2 % of a core. 0 disables them.",
        ),
    ] = 3_600_000
    entity_id_min: Annotated[
        int,
        Meta(
            ge=0,
            le=1 << 51,
            description="Lowest node or relationship id that this member allocates as leader. Ids never "
            "decrease, even if this is lowered.",
        ),
    ] = 0


HISTORY_BYTES_MAX = 1 << 50
RETENTION_MS_MAX = 1 << 40


class History(_Section, frozen=True):
    bytes_max: Annotated[
        int,
        Meta(
            ge=0,
            le=HISTORY_BYTES_MAX,
            description="Disk space per database for the history, which serves archiving, change data capture and"
            " time travel. All histories together leave as much space free as they use. 0 disables history.",
        ),
    ] = 2 * 1024 * 1024 * 1024
    unarchived_bytes_max: Annotated[
        int,
        Meta(
            ge=0,
            le=HISTORY_BYTES_MAX,
            description="Disk space per database for transactions that `samyama archive` has not confirmed, whatever"
            " their age. Applies once an archiver has run. 0 disables this.",
        ),
    ] = 16 * 1024 * 1024 * 1024
    retention_ms: Annotated[
        int,
        Meta(
            ge=1,
            le=RETENTION_MS_MAX,
            description="How long transactions, including deleted values, are retained.",
        ),
    ] = 24 * 3_600_000


class Reads(_Section, frozen=True):
    level: Annotated[
        str,
        Meta(
            pattern="^(linearizable|lease|bookmark|stale)$",
            description="Default consistency level. The transaction metadata samyama.read overrides it.",
        ),
    ] = "linearizable"
    timeout_ms: Annotated[
        Milliseconds, Meta(description="How long a read waits for its read index or bookmark.")
    ] = 5_000
    leases_allowed: Annotated[
        bool,
        Meta(
            description="Allow clock-based leases. If false, this node serves lease reads as linearizable and "
            "grants no leases."
        ),
    ] = True


class Limits(_Section, frozen=True):
    connections_max: Annotated[int, Meta(ge=1, description="Maximum open Bolt connections.")] = (
        1_000
    )
    message_bytes_max: Annotated[Bytes, Meta(description="Maximum size of a Bolt message.")] = (
        64 * 1024 * 1024
    )
    memory_bytes_max: Annotated[
        int,
        Meta(
            ge=0,
            description="Memory limit for the whole process. Above 90 % of it, graphs cannot grow. 0 means 80 % of the "
            "machine's or container's memory.",
        ),
    ] = 0
    defragmentation_bytes_min: Annotated[
        int,
        Meta(
            ge=0,
            description="Graphs are defragmented in the background if that can free this much memory, and a tenth "
            "of their size. 0 disables it.",
        ),
    ] = 16 * 1024 * 1024
    query_memory_bytes_max: Annotated[Bytes, Meta(description="Memory limit per query.")] = (
        256 * 1024 * 1024
    )
    spill_bytes_max: Annotated[
        int,
        Meta(
            ge=0,
            description="Total disk space for sorts and groupings that exceed query memory. 1 GiB is always "
            "left free. 0 disables spilling.",
        ),
    ] = 4 * 1024 * 1024 * 1024
    query_timeout_ms: Annotated[
        int,
        Meta(
            ge=0,
            description="Transaction timeout, which clients can lower but not raise. Applies to each batch of "
            "CALL { } IN TRANSACTIONS. 0: no limit.",
        ),
    ] = 0
    lock_timeout_ms: Annotated[
        int,
        Meta(
            ge=0,
            le=86_400_000,
            description="How long a statement waits for locks before its transaction fails with a retryable error."
            " 0: no limit.",
        ),
    ] = 60_000
    idle_in_transaction_timeout_ms: Annotated[
        int,
        Meta(
            ge=0,
            le=86_400_000,
            description="A transaction that has been idle for this long is rolled back as soon as another one waits"
            " for its locks. 0: never.",
        ),
    ] = 10_000
    update_lock_window_ms: Annotated[
        int,
        Meta(
            ge=0,
            le=86_400_000,
            description="After a conflict has aborted a transaction, the same statements lock what they read for this"
            " long, so that transactions queue instead of aborting. 0: reads never lock before the first write.",
        ),
    ] = 60_000
    read_set_entries_max: Annotated[
        int,
        Meta(
            ge=1,
            le=100_000_000,
            description="Entries in each part of a transaction's read set: one for each index lookup, or for up to 64"
            " entities. Beyond this, conflicts are detected less precisely.",
        ),
    ] = 400_000
    validation_log_bytes_max: Annotated[
        int,
        Meta(
            ge=0,
            le=1 << 40,
            description="Memory of each database for the recent changes against which open transactions are validated,"
            " at most 1/32 of `memory_bytes_max`. An older transaction compares its snapshot with the current graph"
            " instead, which is slower.",
        ),
    ] = 256 << 20
    transactions_max: Annotated[
        int, Meta(ge=1, description="Maximum open explicit transactions per node.")
    ] = 1_000
    plan_cache_bytes_max: Annotated[
        Bytes,
        Meta(
            description="Memory of the plan cache of each database. It gets at most 1/64 of `memory_bytes_max`."
        ),
    ] = 64 * 1024 * 1024
    uncommitted_bytes_max: Annotated[
        Bytes, Meta(description="Maximum size of writes awaiting commit. Further writes wait.")
    ] = 64 * 1024 * 1024
    commit_timeout_ms: Annotated[
        Milliseconds,
        Meta(
            description="How long a write waits for a quorum before its outcome is reported as unknown."
        ),
    ] = 5_000


_Percent = Annotated[int, Meta(ge=1, le=100)]
_DatabaseName = Annotated[str, Meta(pattern=r"^(?!system)[a-z][a-z0-9.-]*$")]
_DatabaseNameOrAll = Annotated[str, Meta(pattern=r"^((?!system)[a-z][a-z0-9.-]*|\*)$")]


class Shares(_Section, frozen=True):
    user_percent: Annotated[
        _Percent,
        Meta(
            description="A user's share of the connections, transactions, threads, memory and spill space that other "
            "users are not using. Administrators (SERVER MANAGEMENT) are exempt."
        ),
    ] = 75
    database_percent: Annotated[
        _Percent,
        Meta(
            description="Like user_percent, per database if there are several. Also covers graph memory. Keep it"
            " above user_percent, so that one user cannot take all of it."
        ),
    ] = 90
    cpu_percent: Annotated[
        _Percent,
        Meta(description="A user's maximum share of the CPU cores while other users are active."),
    ] = 25
    percent_by_user: Annotated[
        dict[str, _Percent],
        Meta(description="Per-user overrides of user_percent and cpu_percent: `{ reports = 10 }`."),
    ] = {}
    percent_by_database: Annotated[
        dict[_DatabaseName, _Percent],
        Meta(description="Per-database overrides of database_percent: `{ trial = 5 }`."),
    ] = {}
    bytes_by_database: Annotated[
        dict[_DatabaseNameOrAll, Bytes],
        Meta(
            description='Size quotas on samyama_graph_bytes: `{ trial = 50_000_000 }`. `"*"` sets the default.'
        ),
    ] = {}


class Load(_Section, frozen=True):
    csv_directory: Annotated[
        str,
        Meta(description="Directory from which LOAD CSV may read. Empty disables file access."),
    ] = ""
    csv_web_allowed: Annotated[
        tuple[str, ...],
        Meta(
            description="HTTP(S) URL prefixes from which LOAD CSV may read. Empty disables downloads."
        ),
    ] = ()
    csv_web_bytes_max: Annotated[Bytes, Meta(description="Maximum size of a download.")] = (
        1024 * 1024 * 1024
    )
    csv_web_timeout_ms: Annotated[
        Milliseconds, Meta(description="Timeout for a whole download.")
    ] = 60_000


class Procedures(_Section, frozen=True):
    file: Annotated[
        str,
        Meta(
            description="A TOML file of procedures (docs/cypher/custom_procedures.md), identical on all nodes."
            " Empty: none."
        ),
    ] = ""
    modules: Annotated[
        tuple[str, ...],
        Meta(
            description="Python modules with procedures and functions (docs/howto/python_procedures.md), "
            "identical on all nodes: names of installed modules, or paths that end in .py."
        ),
    ] = ()
    workers_max: Annotated[
        int,
        Meta(
            ge=1,
            le=1024,
            description="Maximum worker processes. Each serves one session at a time.",
        ),
    ] = 4
    worker_memory_bytes_max: Annotated[
        int,
        Meta(
            ge=64 * 1024 * 1024,
            description="Memory limit per worker, in addition to limits.memory_bytes_max.",
        ),
    ] = 2 * 1024 * 1024 * 1024
    timeout_ms: Annotated[
        Milliseconds,
        Meta(description="How long one call, or one batch of a function, may compute in a worker."),
    ] = 60_000
    edition: Annotated[
        Literal["enterprise", "community"],
        Meta(
            description="The Neo4j edition that dbms.components() reports. Tools use several databases, roles and key "
            "constraints only with enterprise."
        ),
    ] = "enterprise"


class Log(_Section, frozen=True):
    level: Annotated[
        str,
        Meta(
            pattern="^(off|error|warn|info|debug|trace)$",
            description="Minimum severity to log.",
        ),
    ] = "info"
    format: Annotated[
        str,
        Meta(pattern="^(text|json)$", description="Format of the lines written to stderr."),
    ] = "text"
    slow_query_ms: Annotated[
        int,
        Meta(
            ge=0,
            description="Log statements that take at least this long. 0 disables the slow query log.",
        ),
    ] = 1_000
    slow_query_parameters: Annotated[
        bool,
        Meta(description="Include parameter values, which may be sensitive."),
    ] = False


class Security(_Section, frozen=True):
    authentication: Annotated[
        str,
        Meta(
            pattern="^(auto|on|off)$",
            description="Whether clients must authenticate. `auto` requires it unless the node listens only on"
            " loopback and no user can create users.",
        ),
    ] = "auto"
    initial_password_file: Annotated[
        str,
        Meta(
            description="File with the password of the initial user, neo4j. Read only while there are no "
            "users. Defaults to SAMYAMA_INITIAL_PASSWORD, or else a random password that is "
            "printed."
        ),
    ] = ""
    audit_file: Annotated[
        str,
        Meta(
            description="JSON Lines audit log of logins, denials and administrative changes. Defaults to the "
            "server log."
        ),
    ] = ""
    audit_file_bytes_max: Annotated[
        Bytes,
        Meta(
            description="Size at which the audit log is rotated to `.1`, replacing the previous one."
        ),
    ] = 1024 * 1024 * 1024
    staleness_max_ms: Annotated[
        int,
        Meta(
            ge=1_000,
            le=365 * 86_400_000,
            description="A member that has not heard from the leader of `system` for this long rejects users,"
            " because they may have been dropped. Raise it for stale reads through longer partitions.",
        ),
    ] = 30_000
    web_origins: Annotated[
        list[str],
        Meta(
            description="Browser origins allowed besides the cluster's own hosts, such as "
            "`https://example.com` or `*`. Empty allows all with authentication, and none without."
        ),
    ] = []


class Oidc(_Section, frozen=True):
    issuer: Annotated[
        str,
        Meta(
            description="Required `iss` claim of bearer tokens. Empty disables token authentication."
        ),
    ] = ""
    audience: Annotated[str, Meta(description="Required `aud` claim.")] = ""
    keys_file: Annotated[
        str,
        Meta(
            description="The provider's public keys, as a JSON Web Key Set. Reloaded every few seconds."
        ),
    ] = ""
    keys_url: Annotated[
        str,
        Meta(
            description="HTTPS URL of the keys (`jwks_uri`), instead of keys_file. Fetched every ten minutes and on an "
            "unknown key id."
        ),
    ] = ""
    user_claim: Annotated[
        str,
        Meta(
            min_length=1,
            description="Claim that holds the user name. Choose one that users cannot edit.",
        ),
    ] = "sub"
    groups_claim: Annotated[
        str, Meta(description="Claim that holds the user's groups. Empty disables group mapping.")
    ] = ""
    group_roles: Annotated[
        dict[str, list[str]],
        Meta(
            description='Maps groups to roles: `{ "db-admins" = ["admin"], analysts = ["reader"] }`.'
        ),
    ] = {}


class Settings(_Section, frozen=True):
    """The whole configuration, section by section.

    The sections are classes of ``samyama.config``. The configuration reference gives
    the meaning, the unit and the default of each key.

    Examples:
        >>> limits = samyama.config.Limits(query_timeout_ms=120_000)
        >>> settings = samyama.Settings(limits=limits)
        >>> with samyama.open(settings=settings) as db:
        ...     db.execute("RETURN 1").value()
        [1]
    """

    node: Annotated[Node, Meta(description="Node identity and data directory.")] = Node()
    listen: Annotated[Listen, Meta(description="Listen addresses.")] = Listen()
    tls: Annotated[Tls, Meta(description="Encryption in transit.")] = Tls()
    advertise: Annotated[
        Advertise, Meta(description="Addresses advertised to clients and peers.")
    ] = Advertise()
    cluster: Annotated[Cluster, Meta(description="Membership and peer authentication.")] = Cluster()
    raft: Annotated[Raft, Meta(description="Elections and snapshots.")] = Raft()
    storage: Annotated[Storage, Meta(description="The write-ahead log.")] = Storage()
    history: Annotated[History, Meta(description="Transaction history retention.")] = History()
    reads: Annotated[Reads, Meta(description="Read consistency.")] = Reads()
    limits: Annotated[Limits, Meta(description="Resource limits and timeouts.")] = Limits()
    shares: Annotated[Shares, Meta(description="Per-user and per-database limits.")] = Shares()
    load: Annotated[Load, Meta(description="External data sources.")] = Load()
    procedures: Annotated[
        Procedures, Meta(description="User-defined procedures and functions.")
    ] = Procedures()
    log: Annotated[Log, Meta(description="Server logging.")] = Log()
    security: Annotated[Security, Meta(description="Authentication and auditing.")] = Security()
    oidc: Annotated[Oidc, Meta(description="Single sign-on with OpenID Connect.")] = Oidc()
