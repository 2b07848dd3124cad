"""What the campaign omits, and why. ``test_campaign_coverage.py`` rejects any other omission.

A name may end in ``*``.
"""

__all__ = ["COMMANDS", "SETTINGS", "STATEMENTS"]

COMMANDS = {
    "server": "Every node of the campaign is this command.",
    "bench *": "The load generator only sends ordinary statements.",
    "demo": "It starts its own cluster.",
    "metrics *": "These print static text and contact no node.",
    "cluster create": "It only writes files for nodes that do not exist yet.",
    "cluster renew": "It only writes certificates into a directory of `cluster create`.",
}

#: By the names of their classes in ``samyama._cypher.ast``.
STATEMENTS: dict[str, str] = {}

_ADDRESSES = "`samyama.testing.Cluster` sets the ids, addresses and directories of its nodes."
SETTINGS = {
    "node.id": _ADDRESSES,
    "node.data_directory": _ADDRESSES,
    "listen.*": _ADDRESSES,
    "advertise.*": _ADDRESSES,
    "cluster.members": _ADDRESSES,
    "cluster.join": _ADDRESSES,
    "cluster.rejoin": "It takes addresses, so `wipe_rejoining_member` sets it.",
    "cluster.id": _ADDRESSES,
    "cluster.dial": _ADDRESSES,
    "cluster.secret_file": "`samyama.testing.Cluster` gives all nodes one secret.",
    "cluster.allow_unauthenticated_peers": "It only concerns nodes without the secret.",
    "tls.clients": "The plain client has no TLS. After the handshake nothing differs.",
    "load.csv_web_*": "They need a web server. The rows then take the same path as rows from a file.",
    "security.web_origins": "It only decides whether a WebSocket is opened.",
    "shares.percent_by_*": "They only override the randomized percentages for individual names.",
    "shares.bytes_by_database": "It names databases, and rejects growth at the same place as limits.memory_bytes_max.",
    "oidc.*": "They need an identity provider, and only decide who a client is.",
}
