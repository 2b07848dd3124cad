"""Every setting of a node: its name, type, default, bounds and description.

This is the only place with defaults: the engine, written in Rust, receives a complete document and
has none. A name ends in the unit of its value. ``docs/reference/configuration.md`` is generated
from this file.
"""

from __future__ import annotations

from typing import Annotated, Literal

import msgspec
from msgspec import Meta

__all__ = [
    "Advertise",
    "Cluster",
    "Limits",
    "Listen",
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
        Meta(ge=1, description="This node's number in the cluster; never given to another node."),
    ] = 1
    data_directory: Annotated[
        str,
        Meta(
            description="Where the log and the snapshots live. One node only; created when missing."
        ),
    ] = "samyama-data"
    poll_us: Annotated[
        int,
        Meta(
            ge=0,
            le=2_000,
            description="While requests follow each other closely and cores are free, up to two threads look for new"
            " work this long before they sleep. Answers come sooner, and the node shows more processor time. 0: never.",
        ),
    ] = 500


class Listen(_Section, frozen=True):
    bolt: Annotated[Address, Meta(description="host:port for Bolt clients.")] = "127.0.0.1:7687"
    peer: Annotated[
        Address,
        Meta(
            description="host:port for the other nodes. A node that is alone and has no cluster.secret_file does not"
            " open it."
        ),
    ] = "127.0.0.1:7688"
    http: Annotated[
        Address, Meta(description="host:port for /metrics, /health, /status and queries.")
    ] = "127.0.0.1:7474"
    insecure: Annotated[
        bool,
        Meta(
            description="Listen on addresses other than loopback although clients need no password, or nothing is"
            " encrypted."
        ),
    ] = False


class Tls(_Section, frozen=True):
    certificate_file: Annotated[
        str,
        Meta(
            description="PEM: this node's certificate, then those between it and its authority. Loaded again when it"
            " changes. Empty: no TLS."
        ),
    ] = ""
    key_file: Annotated[
        str,
        Meta(description="PEM: the private key of the certificate, readable by its owner alone."),
    ] = ""
    clients: Annotated[
        str,
        Meta(
            pattern="^(required|optional|off)$",
            description="Whether clients of Bolt and HTTP use TLS when there is a certificate; optional: both kinds, on"
            " the same ports.",
        ),
    ] = "required"
    peers: Annotated[
        str,
        Meta(
            pattern="^(required|optional|off)$",
            description="Whether the nodes use TLS with each other (listen.peer), both with their certificates;"
            " optional: where both can. Use optional only while TLS is switched on node by node.",
        ),
    ] = "off"
    authority_file: Annotated[
        str,
        Meta(
            description="PEM: the authorities that sign the certificates of the cluster's nodes. tls.peers needs it."
            " Loaded again when it changes."
        ),
    ] = ""


class Advertise(_Section, frozen=True):
    bolt: Annotated[
        AddressOrNone,
        Meta(
            description="host:port that clients are told to dial. Empty: the address in cluster.members; without that,"
            " listen.bolt, and for a node that is alone the address by which the client came."
        ),
    ] = ""
    peer: Annotated[
        AddressOrNone, Meta(description="host:port that peers dial; empty: as in listen.peer.")
    ] = ""
    http: Annotated[
        AddressOrNone,
        Meta(description="host:port of HTTP as others see it; empty: as in listen.http."),
    ] = ""


class Member(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """One of the first members of a cluster, as an entry of ``cluster.members``."""

    id: Annotated[int, Meta(ge=1, description="The member's number.")]
    peer: Annotated[Address, Meta(description="host:port of its peer transport.")]
    bolt: Annotated[
        Address, Meta(description="host:port of its Bolt listener, as clients dial it.")
    ]
    http: Annotated[AddressOrNone, Meta(description="host:port of its HTTP listener.")] = ""


class Cluster(_Section, frozen=True):
    members: Annotated[
        list[Member],
        Meta(
            description="The first members, this node among them: 1, 3, 5 or 7. Empty: this node alone."
        ),
    ] = []
    join: Annotated[
        list[Address],
        Meta(
            description="HTTP addresses of members: this node joins their cluster, and waits to be added."
            " Read at its first start."
        ),
    ] = []
    id: Annotated[
        str,
        Meta(
            description="The cluster that this node joins, as /status says it; empty: asked of cluster.join."
        ),
    ] = ""
    dial: Annotated[
        dict[str, Address],
        Meta(
            description="Peer addresses by node id that this node dials instead of the members' own (tunnels, tests)."
        ),
    ] = {}
    secret_file: Annotated[
        str,
        Meta(
            description="A file with the cluster's secret, the same on all nodes and readable by its owner alone."
            " Nobody else is heard on listen.peer. One secret a line: the first is used, all are accepted, and the"
            " file is read again when it changes. Empty: none."
        ),
    ] = ""
    unproven_peers_allowed: Annotated[
        bool,
        Meta(
            description="Speak with nodes that do not have the secret, too. Only for the minutes in which a secret is"
            " introduced node by node."
        ),
    ] = False


class Raft(_Section, frozen=True):
    election_timeout_ms_min: Annotated[
        Milliseconds,
        Meta(
            description="Shortest time for which a leader is silent before a follower stands for election."
        ),
    ] = 150
    election_timeout_ms_max: Annotated[
        Milliseconds,
        Meta(
            description="Longest such time; also how long a leader accepts writes without hearing from a majority, and"
            " how long a member may take to be dialled (three round trips, four with TLS; twice as long for a"
            " client's session that is forwarded) or to say nothing."
        ),
    ] = 300
    heartbeat_interval_ms: Annotated[
        Milliseconds,
        Meta(
            description="How often a leader sends a sign of life; also how long its answer may take, so more than a"
            " round trip."
        ),
    ] = 50
    snapshot_log_bytes: Annotated[
        Bytes, Meta(description="A snapshot is built when the log since the last one is this long.")
    ] = 64 * 1024 * 1024
    snapshot_log_entries: Annotated[
        int, Meta(ge=1, description="Or when it holds this many entries.")
    ] = 1_000_000
    snapshot_log_percent: Annotated[
        int,
        Meta(
            ge=0,
            description="But not before the log since the last snapshot is this share of that snapshot's size: a large"
            " graph is not written anew for few changes. More means less writing, but more memory and a slower start."
            " 0: whatever its size.",
        ),
    ] = 25


class Storage(_Section, frozen=True):
    log: Annotated[
        str,
        Meta(
            pattern="^(files|rocksdb)$",
            description="Where the log is kept. `rocksdb` needs an engine with it; see `samyama log move`.",
        ),
    ] = "files"
    fsync: Annotated[
        bool,
        Meta(
            description="Wait for the disk before a write is acknowledged. Off means that a power cut loses writes."
        ),
    ] = True
    segment_bytes: Annotated[
        int, Meta(ge=4096, le=1 << 30, description="Size of one file of the log.")
    ] = 64 * 1024 * 1024
    entity_id_min: Annotated[
        int,
        Meta(
            ge=0,
            le=1 << 51,
            description="The lowest id that this node gives to a new node or relationship while it leads. Use it to"
            " test an application with large ids. Ids never go back, even if it is lowered.",
        ),
    ] = 0


class History(_Section, frozen=True):
    bytes_max: Annotated[
        int,
        Meta(
            ge=0,
            le=1 << 50,
            description="The newest transactions of one database, in memory and in its snapshots, for the archive, the"
            " change feed and reads of the past. Those of all databases together take at most a sixteenth of"
            " limits.memory_bytes_max. 0: none are kept.",
        ),
    ] = 256 * 1024 * 1024
    retention_ms: Annotated[
        int,
        Meta(
            ge=1,
            le=1 << 40,
            description="How long a transaction stays in that history, with the values that it has deleted.",
        ),
    ] = 24 * 3_600_000


class Reads(_Section, frozen=True):
    level: Annotated[
        str,
        Meta(
            pattern="^(linearizable|lease|bookmark|stale)$",
            description="What a read promises that does not say it itself (tx_metadata samyama.read).",
        ),
    ] = "linearizable"
    timeout_ms: Annotated[
        Milliseconds, Meta(description="How long a read waits for its read index or bookmark.")
    ] = 5_000
    leases_allowed: Annotated[
        bool,
        Meta(
            description="Whether reads at the level lease may rely on clocks. If false, this node asks a majority for"
            " them, and gives other leaders no leases."
        ),
    ] = True


class Limits(_Section, frozen=True):
    connections_max: Annotated[int, Meta(ge=1, description="Open Bolt connections.")] = 1_000
    message_bytes_max: Annotated[Bytes, Meta(description="One Bolt message.")] = 64 * 1024 * 1024
    memory_bytes_max: Annotated[
        int,
        Meta(
            ge=0,
            description="Memory of the whole process: the graph, and what all queries, unread results and half-received"
            " messages need. Above nine tenths of it the graph may not grow. 0: 80 % of what the machine or its"
            " container (cgroup) has.",
        ),
    ] = 0
    query_memory_bytes_max: Annotated[Bytes, Meta(description="Memory of one query.")] = (
        256 * 1024 * 1024
    )
    spill_bytes_max: Annotated[
        int,
        Meta(
            ge=0,
            description="Space in the data directory for sorts and groupings that do not fit into the memory of their"
            " query, for all queries together. They always leave 1 GiB of the disk free. 0: such queries fail.",
        ),
    ] = 4 * 1024 * 1024 * 1024
    query_timeout_ms: Annotated[
        int,
        Meta(
            ge=0,
            description="How long a transaction may take at most; a client can set a shorter limit, but no longer one."
            " 0: no limit. Each transaction of CALL { } IN TRANSACTIONS has this time for itself.",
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
        int, Meta(ge=1, description="Open explicit transactions on one node.")
    ] = 1_000
    plan_cache_bytes_max: Annotated[
        Bytes,
        Meta(
            description="Memory of the plan cache of each database. It gets at most 1/64 of `memory_bytes_max`."
        ),
    ] = 64 * 1024 * 1024
    uncommitted_bytes_max: Annotated[
        Bytes, Meta(description="Writes computed and not yet committed; past it clients wait.")
    ] = 64 * 1024 * 1024
    commit_timeout_ms: Annotated[
        Milliseconds,
        Meta(
            description="A write that no majority has confirmed after so long is answered: its outcome is unknown."
        ),
    ] = 5_000


_Percent = Annotated[int, Meta(ge=1, le=100)]
_DatabaseName = Annotated[str, Meta(pattern=r"^(?!system)[a-z][a-z0-9.-]*$")]
_DatabaseNameOrAll = Annotated[str, Meta(pattern=r"^((?!system)[a-z][a-z0-9.-]*|\*)$")]


class Shares(_Section, frozen=True):
    user_percent: Annotated[
        _Percent,
        Meta(
            description="A user may take this part of what the other users leave of a node's connections, transactions,"
            " threads, memory and spill space. Administrators (SERVER MANAGEMENT) have no such limit."
        ),
    ] = 75
    database_percent: Annotated[
        _Percent,
        Meta(
            description="The same for a database, if there are several, and also for the memory of its graph. Keep it"
            " above user_percent, so that one user cannot take all of it."
        ),
    ] = 90
    processor_percent: Annotated[
        _Percent,
        Meta(
            description="While other users are active, the statements of one user get at most this part of the cores."
        ),
    ] = 25
    percent_by_user: Annotated[
        dict[str, _Percent],
        Meta(
            description="Replaces user_percent and processor_percent for single users: `{ reports = 10 }`."
        ),
    ] = {}
    percent_by_database: Annotated[
        dict[_DatabaseName, _Percent],
        Meta(description="Replaces database_percent for single databases: `{ trial = 5 }`."),
    ] = {}
    bytes_by_database: Annotated[
        dict[_DatabaseNameOrAll, Bytes],
        Meta(
            description="A database of this size (metric samyama_graph_bytes) may not grow, which also bounds"
            ' its snapshots: `{ trial = 50_000_000 }`. `"*"` stands for all other databases.'
        ),
    ] = {}


class Load(_Section, frozen=True):
    csv_directory: Annotated[
        str,
        Meta(
            description="LOAD CSV reads files below this directory, on the node that runs it. Empty: none."
        ),
    ] = ""
    csv_web_allowed: Annotated[
        tuple[str, ...],
        Meta(
            description="LOAD CSV reads these http(s) addresses and below, from the node that runs it. Empty: none."
        ),
    ] = ()
    csv_web_bytes_max: Annotated[
        Bytes, Meta(description="What LOAD CSV reads from one web address.")
    ] = 1024 * 1024 * 1024
    csv_web_timeout_ms: Annotated[
        Milliseconds, Meta(description="How long reading it may take, from the request to its end.")
    ] = 60_000


class Procedures(_Section, frozen=True):
    file: Annotated[
        str,
        Meta(
            description="A TOML file of procedures (docs/cypher/custom_procedures.md), equal on all nodes. Empty: none."
        ),
    ] = ""
    modules: Annotated[
        tuple[str, ...],
        Meta(
            description="Python modules with procedures and functions (docs/howto/python_procedures.md),"
            " equal on all nodes: names of installed modules, or paths that end in .py."
        ),
    ] = ()
    workers_max: Annotated[
        int,
        Meta(
            ge=1,
            le=1024,
            description="The processes that run these modules. Each serves one session at a time.",
        ),
    ] = 4
    worker_memory_bytes_max: Annotated[
        int,
        Meta(
            ge=64 * 1024 * 1024,
            description="What the modules may allocate in one worker. It is not a part of limits.memory_bytes_max.",
        ),
    ] = 2 * 1024 * 1024 * 1024
    timeout_ms: Annotated[
        Milliseconds,
        Meta(description="How long one call, or one batch of a function, may compute in a worker."),
    ] = 60_000
    edition: Annotated[
        Literal["enterprise", "community"],
        Meta(
            description="The edition of Neo4j that dbms.components() names. Tools use several databases, roles"
            " and key constraints only with enterprise."
        ),
    ] = "enterprise"


class Log(_Section, frozen=True):
    level: Annotated[
        str,
        Meta(
            pattern="^(off|error|warn|info|debug|trace)$",
            description="The least important lines that are written; off: none.",
        ),
    ] = "info"
    format: Annotated[
        str,
        Meta(pattern="^(text|json)$", description="One line of text or of JSON each, on stderr."),
    ] = "text"
    slow_query_ms: Annotated[
        int,
        Meta(
            ge=0,
            description="A statement of a client that takes this long here is written down, with its text; 0: none is.",
        ),
    ] = 1_000
    slow_query_parameters: Annotated[
        bool,
        Meta(description="With the values of its parameters, which are your users' data."),
    ] = False


class Security(_Section, frozen=True):
    authentication: Annotated[
        str,
        Meta(
            pattern="^(auto|on|off)$",
            description="Whether clients have to log on. auto: unless the node listens on loopback only and no user may"
            " create users.",
        ),
    ] = "auto"
    initial_password_file: Annotated[
        str,
        Meta(
            description="A file with the password of the first user, neo4j. Read while there are no users. Empty: the"
            " environment variable SAMYAMA_INITIAL_PASSWORD, or else a password is drawn and printed."
        ),
    ] = ""
    audit_file: Annotated[
        str,
        Meta(
            description="Logons, refusals and changes of users, privileges and the cluster are written here,"
            " as lines of JSON. Empty: into the node's log."
        ),
    ] = ""
    audit_file_bytes_max: Annotated[
        Bytes,
        Meta(
            description="At this size the audit file is renamed to end in `.1`, in place of the last such file."
        ),
    ] = 1024 * 1024 * 1024
    staleness_max_ms: Annotated[
        int,
        Meta(
            ge=1_000,
            le=365 * 86_400_000,
            description="A member that has not heard from the leader of `system` for this long refuses users,"
            " because they may have been dropped. Raise it for stale reads through longer partitions.",
        ),
    ] = 30_000
    web_origins: Annotated[
        list[str],
        Meta(
            description="The sites whose web pages may connect to Bolt, such as `https://example.com`, besides pages"
            " from the hosts of the cluster itself; `*`: all. Empty: all where clients have to log on, otherwise none."
        ),
    ] = []


class Oidc(_Section, frozen=True):
    issuer: Annotated[
        str,
        Meta(
            description="The identity provider, as its tokens name it in `iss`. Clients may then log on with a token"
            " (bearer). Empty: no tokens."
        ),
    ] = ""
    audience: Annotated[
        str, Meta(description="What tokens for this database have in `aud`. Others are refused.")
    ] = ""
    keys_file: Annotated[
        str,
        Meta(
            description="The provider's public keys, as a JSON Web Key Set. Read again every few seconds."
        ),
    ] = ""
    keys_url: Annotated[
        str,
        Meta(
            description="Or the https address where the provider has them (`jwks_uri`). Asked every ten minutes,"
            " and when a token names a new key. Nothing else is asked."
        ),
    ] = ""
    user_claim: Annotated[
        str,
        Meta(
            min_length=1,
            description="The claim with the user's name. Take one that people cannot change themselves.",
        ),
    ] = "sub"
    groups_claim: Annotated[
        str, Meta(description="The claim with the user's groups. Empty: tokens give no roles.")
    ] = ""
    group_roles: Annotated[
        dict[str, list[str]],
        Meta(
            description='The roles that each group gives: `{ "db-admins" = ["admin"], analysts = ["reader"] }`.'
        ),
    ] = {}


class Settings(_Section, frozen=True):
    """The whole configuration, section by section.

    The sections are classes of ``samyama._engine.config.schema``. The reference of the configuration gives
    the meaning, the unit and the default of each key.

    Examples:
        >>> from samyama._engine.config.schema import Limits
        >>> settings = samyama.Settings(limits=Limits(query_timeout_ms=120_000))
        >>> with samyama.open(settings=settings) as db:
        ...     db.execute("RETURN 1").value()
        [1]
    """

    node: Annotated[Node, Meta(description="Who this node is.")] = Node()
    listen: Annotated[Listen, Meta(description="Where it listens.")] = Listen()
    tls: Annotated[Tls, Meta(description="How connections are encrypted.")] = Tls()
    advertise: Annotated[Advertise, Meta(description="What it tells others to dial.")] = Advertise()
    cluster: Annotated[Cluster, Meta(description="Whom it forms a cluster with.")] = Cluster()
    raft: Annotated[Raft, Meta(description="Elections and snapshots.")] = Raft()
    storage: Annotated[Storage, Meta(description="The log on disk.")] = Storage()
    history: Annotated[History, Meta(description="The newest transactions of each database.")] = (
        History()
    )
    reads: Annotated[Reads, Meta(description="What reads promise.")] = Reads()
    limits: Annotated[Limits, Meta(description="Bounds; reaching one is a named error.")] = Limits()
    shares: Annotated[
        Shares, Meta(description="How much of a node one user or database may take.")
    ] = Shares()
    load: Annotated[Load, Meta(description="What queries may read besides the graph.")] = Load()
    procedures: Annotated[
        Procedures, Meta(description="Procedures of one's own that queries may CALL.")
    ] = Procedures()
    log: Annotated[Log, Meta(description="What the node writes about itself.")] = Log()
    security: Annotated[Security, Meta(description="Who may use the database.")] = Security()
    oidc: Annotated[
        Oidc, Meta(description="The identity provider whose tokens are accepted (OpenID Connect).")
    ] = Oidc()
