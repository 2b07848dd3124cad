"""Users, roles and privileges. Each user has one role. In a run with these operations, clients must log on."""

from __future__ import annotations

from tests.campaign.drawing import draw_write
from tests.campaign.model import User
from tests.campaign.registry import operation
from tests.campaign.run import Run, Skip

from samyama.testing.bolt import BoltConnection


def _user(run: Run) -> User:
    """Return a user, who is created if there is none."""
    if not run.model.users:
        create_user(run)
    return run.pick(run.model.users)


@operation()
def create_user(run: Run) -> None:
    number = run.model.number()
    user = User(f"user{number}", f"password {number}", f"role{number}")
    run.administer("CREATE ROLE $role IF NOT EXISTS AS COPY OF publisher", role=user.role)
    query = "CREATE USER $name IF NOT EXISTS SET PASSWORD $password CHANGE NOT REQUIRED"
    run.administer(query, name=user.name, password=user.password)
    run.model.users.append(user)
    run.administer("GRANT ROLE $role TO $name", role=user.role, name=user.name)


@operation(0.5)
def drop_user(run: Run) -> None:
    user = run.pick(run.model.users)
    run.administer("DROP USER $name IF EXISTS", name=user.name)
    run.model.users.remove(user)
    run.administer("DROP ROLE $role IF EXISTS", role=user.role)
    run.recover()
    run.expect_failure("Unauthorized", run.statement("RETURN 1"), user=user)


@operation(0.5)
def rename_user(run: Run) -> None:
    user, name = _user(run), f"user{run.model.number()}"
    run.administer("RENAME USER $old IF EXISTS TO $new", old=user.name, new=name)
    user.name = name


@operation(0.5)
def change_own_password(run: Run) -> None:
    user, new = _user(run), f"password {run.model.number()}"
    query = "ALTER CURRENT USER SET PASSWORD FROM $old TO $new"
    action = run.statement(query, {"old": user.password, "new": new}, db="system")
    if run.send(action, user=user).told != "acknowledged":
        run.recover()
        user.password = new = f"password {run.model.number()}"
        query = "ALTER USER $name SET PASSWORD $new CHANGE NOT REQUIRED"
        run.administer(query, name=user.name, new=new)
    user.password = new
    run.recover()


@operation()
def change_home(run: Run) -> None:
    """A write that follows the command at once, on another connection, goes to the new home."""
    user = _user(run)
    home = run.pick(
        [*run.model.databases, *(name for name in run.model.aliases if "." not in name)]
    )
    query, database = "ALTER USER $name SET HOME DATABASE $home", run.model.resolve(home)
    # The operator's node must not be one that is down.
    run.recover()
    if user.may_write and database in run.model.writable():
        write, node = draw_write(run, database, ("", {})), run.pick(run.cluster.nodes)

        def action(connection: BoltConnection) -> None:
            # `Run.administer` would wait until all nodes have applied the command.
            with run.connect(node) as operator:
                operator.run(query, {"name": user.name, "home": home}, db="system")
                user.home = home
                connection.run(write.query, write.parameters)

        write.note(run.send(action, user=user).told)
    run.administer(query, name=user.name, home=home)
    user.home = home


@operation()
def change_privileges(run: Run) -> None:
    user = _user(run)
    if user.may_write:
        run.administer("DENY WRITE ON GRAPH * TO $role", role=user.role)
    else:
        run.administer("REVOKE DENY WRITE ON GRAPH * FROM $role", role=user.role)
    user.may_write = not user.may_write
    run.recover()


@operation(3)
def write_as_a_user(run: Run) -> None:
    """The user names no database, and so writes to their home database, unless that is denied."""
    user = _user(run)
    database = run.model.resolve(user.home)
    if database not in run.model.writable():
        raise Skip
    writes = [draw_write(run, database, ("", {})) for _ in range(run.magnitude(1, 10))]
    if user.may_write:
        run.write_pipelined(writes, user=user)
        return
    for write in writes:
        run.expect_failure("Forbidden", run.statement(write.query, write.parameters), user=user)
        write.note("refused")
