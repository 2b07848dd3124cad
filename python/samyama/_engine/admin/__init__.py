"""The control plane: the procedures that implement SHOW and the user, role, database and alias commands.

The planner turns each such command into one call of an internal procedure. A command that changes something runs as a
transaction of the database ``system``, whose graph has these nodes::

    (:Cluster {version, lastGroup, voters, learners, abandonedGroups, abandonedNodes})
    (:User {id, sessionEpoch, name, password, passwordChangeRequired, suspended, home})-[:HAS_ROLE]->(:Role {name})
    (:Privilege {denied, action, graph, segment, pattern, resource, part})-[:OF_ROLE]->(:Role)
    (:Database {name, uuid, group, primaries, secondaries, leader, ...})
    (:Alias {name, database})
    (:Archive {id})

The engine derives its typed catalog from them (``crates/replica/src/catalog``). It checks the privileges for a command
and hashes its passwords before the procedure runs, and it moves the replicas afterwards.
"""
