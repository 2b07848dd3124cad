"""Users, roles and privileges. In a run with these operations, clients must log in.

The model is updated after each command, because a randomized limit may abort the operation at the next one.
"""

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace
from typing import Any

from tests.long.campaign.access import (
    attempt,
    check_access,
    expect_rejection,
    keep_connections_open,
    pull,
)
from tests.long.campaign.generators import draw_batch, draw_write, new_batch
from tests.long.campaign.model import Database, Privilege, User
from tests.long.campaign.operations.network import partition
from tests.long.campaign.registry import operation
from tests.long.campaign.run import Finding, Run, Skip

from samyama.testing.bolt.connection import RUN, BoltConnection

#: How a command names each action.
ACTIONS = {
    "access": "ACCESS ON DATABASE $target",
    "match": "MATCH {*} ON GRAPH $target",
    "write": "WRITE ON GRAPH $target",
    "impersonate": "IMPERSONATE ($target) ON DBMS",
    "create_role": "CREATE ROLE ON DBMS",
}
DATABASE_ACTIONS = ("access", "match", "write")


def _command(run: Run, query: str, **parameters: Any) -> None:
    run.administer(query, waits=False, **parameters)


def _password(run: Run) -> str:
    return f"password {run.model.number()}"


def _user(run: Run, other_than: User | None = None) -> User:
    """Return an active user, creating one if necessary."""
    users = [
        account
        for account in run.model.users
        if not account.is_suspended and account is not other_than
    ]
    return run.pick(users) if users else create_user(run)


def _role(run: Run, user: User) -> str:
    """Return one of the user's roles, creating one if necessary."""
    if not user.roles:
        _assign(run, user, _create_role(run))
    return run.pick(sorted(user.roles))


def _create_role(run: Run) -> str:
    """The role may use one database, or all."""
    if not run.model.roles:
        # From here on, the roles of the model alone decide who may read and write.
        _command(run, "REVOKE ACCESS ON HOME DATABASE FROM PUBLIC")
        _command(run, "GRANT NAME MANAGEMENT ON DATABASE * TO PUBLIC")
    role, target = f"role{run.model.number()}", run.pick(["*", *run.model.writable()])
    _command(run, "CREATE ROLE $role IF NOT EXISTS", role=role)
    run.model.roles[role] = []
    for action in DATABASE_ACTIONS:
        _set(run, role, Privilege(action, target))
    return role


def _assign(run: Run, user: User, role: str) -> None:
    _command(run, "GRANT ROLE $role TO $name", role=role, name=user.name)
    user.roles.add(role)


def _set(run: Run, role: str, privilege: Privilege, *, is_assigned: bool = True) -> None:
    """Grant or deny a privilege, or revoke it."""
    clause = f"{'DENY' if privilege.is_denied else 'GRANT'} {ACTIONS[privilege.action]}"
    clause = clause.replace("$target", "*") if privilege.target == "*" else clause
    query = f"{clause} TO $role" if is_assigned else f"REVOKE {clause} FROM $role"
    _command(run, query, role=role, target=privilege.target_name)
    others = [item for item in run.model.roles[role] if item != privilege]
    run.model.roles[role] = others + [privilege] * is_assigned


@contextmanager
def _account_change(run: Run) -> Iterator[tuple[User, Database]]:
    """Yield a user with open connections in a database. Afterwards check the old connections and password, and new
    ones.
    """
    model, user = run.model, _user(run)
    _role(run, user)
    usable = [db for db in model.writable() if model.can_write(user, db)]
    database, before = run.pick(usable * 5 + model.writable()), replace(user)
    is_partitioned = run.random.random() < 0.3 and run.cluster.has_links and not run.has_fault
    with keep_connections_open(run, user, database, expects_fault=is_partitioned):
        if is_partitioned:
            with suppress(Skip):
                partition(run)
        yield user, database
    valid = [
        (account.name, account.password) for account in model.users if not account.is_suspended
    ]
    if (before.name, before.password) not in valid:
        expect_rejection(run, before, "log in as before", lambda _: None)
    for account in model.users:
        if account.name == user.name and not account.is_suspended:
            check_access(run, account, database)


# -------------------------------------------------------------------------------------------------- users


@operation()
def create_user(run: Run, name: str = "") -> User:
    """Some names differ from an existing one only in case."""
    names = [account.name for account in run.model.users]
    similar = [candidate.upper() for candidate in names if candidate.upper() not in names]
    user = User(name or run.pick([f"user{run.model.number()}", *similar]), _password(run))
    role = run.pick([None, *run.model.roles]) or _create_role(run)
    query = "CREATE USER $name IF NOT EXISTS SET PASSWORD $password CHANGE NOT REQUIRED"
    _command(run, query, name=user.name, password=user.password)
    run.model.users.append(user)
    _assign(run, user, role)
    return user


def _drop(run: Run, user: User) -> None:
    _command(run, "DROP USER $name IF EXISTS", name=user.name)
    run.model.rename(user, None)


@operation()
def drop_user(run: Run) -> None:
    """Another user may get the name."""
    with _account_change(run) as (user, _):
        _drop(run, user)
        if run.pick([False, True]):
            create_user(run, user.name)


@operation(0.5)
def replace_user(run: Run) -> None:
    with _account_change(run) as (user, _):
        new = User(user.name, _password(run))
        query = "CREATE OR REPLACE USER $name SET PASSWORD $password CHANGE NOT REQUIRED"
        _command(run, query, name=new.name, password=new.password)
        run.model.rename(user, None)
        run.model.users.append(new)
        for role in run.pick([[], sorted(user.roles)]):
            _assign(run, new, role)


@operation(0.5)
def rename_user(run: Run) -> None:
    """The user may get the old name back."""
    with _account_change(run) as (user, _):
        for name in [f"user{run.model.number()}", *run.pick([[], [user.name]])]:
            _command(run, "RENAME USER $old IF EXISTS TO $new", old=user.name, new=name)
            run.model.rename(user, name)


@operation()
def suspend_user(run: Run) -> None:
    """A suspended user may be reactivated, possibly immediately."""
    with _account_change(run) as (user, _):
        _command(run, "ALTER USER $name SET STATUS SUSPENDED", name=user.name)
        user.is_suspended = True
        user.generation += 1
        for account in run.model.users:
            if account.is_suspended and run.pick([False, True]):
                _command(run, "ALTER USER $name SET STATUS ACTIVE", name=account.name)
                account.is_suspended = False


@operation()
def change_password(run: Run) -> None:
    """Either the user or the administrator changes it."""
    with _account_change(run) as (user, _):
        new, status = _password(run), "rejected"
        if run.pick([False, True]) and not run.has_fault:
            query = "ALTER CURRENT USER SET PASSWORD FROM $old TO $new"
            action = run.statement(query, {"old": user.password, "new": new}, db="system")
            status = run.send(action, user=user).status
            run.wait_caught_up()
        if status != "acknowledged":
            query = "ALTER USER $name SET PASSWORD $new CHANGE NOT REQUIRED"
            _command(run, query, may_be_done=status == "unknown", name=user.name, new=new)
        user.password = new


@operation()
def change_home(run: Run) -> None:
    """A write that immediately follows the command, on another connection, goes to the new home."""
    user = _user(run)
    home = run.pick(
        [*run.model.databases, *(name for name in run.model.aliases if "." not in name)]
    )
    query, database = "ALTER USER $name SET HOME DATABASE $home", run.model.resolve(home)
    # The operator's node must not be one that is down.
    run.recover()
    status = "rejected"
    if database in run.model.writable() and run.model.can_write(user, database):
        write = new_batch(run, database, draw_batch(run, database), ("", {}))
        node = run.pick(run.cluster.nodes)

        def action(connection: BoltConnection) -> None:
            # `Run.administer` would wait until all nodes have applied the command.
            with run.connect(node) as operator:
                operator.run(query, {"name": user.name, "home": home}, db="system")
                user.home = home
                connection.run(write.query, write.parameters)

        write.record(status := run.send(action, user=user).status)
    run.administer(query, may_be_done=status == "unknown", name=user.name, home=home)
    user.home = home


# ----------------------------------------------------------------------------------- roles and privileges


@operation(4)
def change_privileges(run: Run) -> None:
    with _account_change(run) as (user, database):
        role, verb = _role(run, user), run.pick(["GRANT", "GRANT", "DENY", "REVOKE", "REVOKE"])
        target = run.pick(["*", database, database, *run.model.databases.values()])
        if verb == "REVOKE":
            assigned = run.model.privileges([role])
            _set(
                run,
                role,
                run.pick([privilege for privilege in assigned if privilege.is_denied] or assigned),
                is_assigned=False,
            )
        else:
            for action in DATABASE_ACTIONS if verb == "GRANT" else [run.pick(DATABASE_ACTIONS)]:
                _set(run, role, Privilege(action, target, is_denied=verb == "DENY"))


@operation(2)
def change_roles(run: Run) -> None:
    with _account_change(run) as (user, _):
        role = run.pick([None, *run.model.roles]) or _create_role(run)
        if role in user.roles:
            _command(run, "REVOKE ROLE $role FROM $name", role=role, name=user.name)
            user.roles.remove(role)
        else:
            _assign(run, user, role)


@operation(0.5)
def drop_role(run: Run) -> None:
    """A copy of the role remains, without users."""
    with _account_change(run) as (user, _):
        role, copy = _role(run, user), f"role{run.model.number()}"
        _command(run, "CREATE ROLE $copy IF NOT EXISTS AS COPY OF $role", copy=copy, role=role)
        run.model.roles[copy] = run.model.privileges([role])
        _command(run, "DROP ROLE $role IF EXISTS", role=role)
        del run.model.roles[role]
        for account in run.model.users:
            account.roles.discard(role)


@operation(0.5)
def reuse_the_name_of_a_database(run: Run) -> None:
    """Neither a GRANT nor a DENY for the old database applies to the new one."""
    model, user = run.model, _user(run)
    name = run.pick(name for name in model.databases if name not in model.aliases.values())
    _set(run, _role(run, user), Privilege("access", model.databases[name], run.pick([False, True])))
    run.recover()
    if run.pick([False, True]):
        run.administer("DROP DATABASE $name IF EXISTS", name=name)
        del model.databases[name]
    run.administer("CREATE OR REPLACE DATABASE $name WAIT", name=name)
    model.databases[name] = Database(name)
    check_access(run, user, model.databases[name])


# ------------------------------------------------------------------------------------------ what users do


@operation(2)
def work_as_a_user(run: Run) -> None:
    user = run.pick(run.model.users)
    for database in run.model.writable():
        check_access(run, user, database)


@operation()
def write_as_a_user(run: Run) -> None:
    """The user names no database, and so writes to their home database."""
    model, user = run.model, _user(run)
    database = model.resolve(user.home)
    is_allowed = all(model.is_allowed(user, action, database) for action in DATABASE_ACTIONS)
    # On a member that has missed a GRANT MATCH, an update would find no nodes and succeed.
    if database not in model.writable() or not is_allowed or run.unconfirmed:
        raise Skip
    writes = [draw_write(run, database, ("", {})) for _ in range(run.magnitude(1, 10))]
    run.write_pipelined(writes, user=user)


@operation(1.5)
def impersonate(run: Run) -> None:
    """The impersonated user's privileges replace the authenticated user's."""
    actor = _user(run)
    name = _user(run, other_than=actor).name
    target = run.pick(["*", name, name, name.swapcase(), name.swapcase()])
    _set(run, _role(run, actor), Privilege("impersonate", target, run.random.random() < 0.2))
    for user in run.model.users:
        if user is not actor and not user.is_suspended:
            check_access(run, user, run.pick(run.model.writable()), actor)


@operation()
def run_a_command_as_a_user(run: Run) -> None:
    """It needs its privilege, and is rejected under impersonation."""
    run.recover()
    user, role = _user(run), f"role{run.model.number()}"
    query, actor = "CREATE ROLE $role IF NOT EXISTS", _user(run, other_than=user)
    _set(run, _role(run, user), Privilege("create_role"), is_assigned=run.pick([False, True, True]))
    _set(run, _role(run, actor), Privilege("impersonate", user.name))
    action = run.statement(query, {"role": role}, db="system", imp_user=user.name)
    expect_rejection(run, actor, "run a command under impersonation", action)
    action = run.statement(query, {"role": role}, db="system")
    if not run.model.is_allowed(user, "create_role"):
        expect_rejection(run, user, "create a role", action)
    elif run.send(action, user=user).status != "rejected":
        _command(run, query, may_be_done=True, role=role)
        run.model.roles[role] = []


@operation(0.5)
def drop_user_during_a_command(run: Run) -> None:
    """The user has sent RUN, and sends PULL after DROP USER. The model expects that there is no such role."""
    run.recover()
    user, role, node = _user(run), f"role{run.model.number()}", run.pick(run.cluster)
    _set(run, _role(run, user), Privilege("create_role"))

    def request() -> None:
        with run.connect(node, user) as connection:
            run.ongoing.append((0, connection.close))
            connection.send((RUN, "CREATE ROLE $role", {"role": role}, {"db": "system"}))
            connection.summary()
            _drop(run, user)
            pull(connection)

    if attempt(run, node, request).status == "acknowledged":
        raise Finding("not terminated", f"{user.name} created {role} after DROP USER")
