//! Creates, alters, starts, stops and drops databases, and their aliases. This only changes the list of databases.
//! The members of the cluster follow it.

use std::sync::Arc;

use samyama_graph::{Alias, DatabaseRecord, Databases, Effect, Map, Topology, Value};

use super::text;
use crate::expression::Context;
use crate::operators::writes::effects::check_storable;
use crate::plan::{DefineDatabase, DefineMode, DropDatabase, Expression, number};
use crate::{ClusterMember, ExecError};

const INVALID: &str = "Neo.ClientError.Statement.ArgumentError";
const NOT_FOUND: &str = "Neo.ClientError.Database.DatabaseNotFound";
const EXISTS: &str = "Neo.ClientError.Database.ExistingDatabaseFound";
const ALIAS_EXISTS: &str = "Neo.ClientError.Database.ExistingAliasFound";

/// The databases that every cluster has. They share a Raft group, and are not in the list.
const FIRST: [&str; 2] = ["neo4j", "system"];
const NAME_CHARACTERS: std::ops::RangeInclusive<usize> = 3..=63;

/// Returns an error about an operation on one database or alias. Example: `failed(EXISTS, "42N11", "create the
/// specified database", "films", ...)` begins with "Failed to create the specified database 'films': ".
fn failed(
    code: &'static str,
    status: &'static str,
    what: &str,
    name: &str,
    why: impl std::fmt::Display,
) -> ExecError {
    ExecError::database_error(code, status, format!("Failed to {what} '{name}': {why}"))
}

/// Returns a name in lower case, in which databases and aliases are listed.
fn name_of(name: &Expression, context: &Context<'_>) -> Result<Arc<str>, ExecError> {
    Ok(text(name, context)?.to_lowercase().into())
}

/// Refuses names that Neo4j refuses. A name with a dot belongs to a composite database.
fn check_name(what: &str, name: &str) -> Result<(), ExecError> {
    let refuse = |why: &str| Err(failed(INVALID, "22N05", what, name, why));
    if !NAME_CHARACTERS.contains(&name.len()) {
        return refuse("A name must have from 3 to 63 characters.");
    }
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-');
    if !name.starts_with(|c: char| c.is_ascii_alphabetic()) || !name.chars().all(is_allowed) {
        return refuse(
            "A name consists of ascii letters, numbers, dots and dashes, and begins with a letter.",
        );
    }
    if name.starts_with("system") {
        return refuse("Names that begin with `system` are reserved.");
    }
    Ok(())
}

fn set(
    name: &Arc<str>,
    database: Option<DatabaseRecord>,
    context: &mut Context<'_>,
) -> Result<(), ExecError> {
    context.apply(Effect::SetDatabase { name: Arc::clone(name), database: database.map(Arc::new) })
}

fn now_ms(context: &Context<'_>) -> i64 {
    (context.clock_and_seed.statement_ns / 1_000_000) as i64
}

/// Returns the members of the cluster.
fn servers(context: &Context<'_>) -> Vec<ClusterMember> {
    context.caller.resources.cluster.as_ref().map(|cluster| cluster.members()).unwrap_or_default()
}

/// Returns the topology that a command asks for, if it does and there are enough members.
fn topology(
    what: &str,
    name: &str,
    command: &DefineDatabase,
    servers: &[ClusterMember],
    context: &Context<'_>,
) -> Result<Option<Topology>, ExecError> {
    let count = |count: &Option<Expression>| match count {
        Some(count) => number(count, context.parameters, "number of members"),
        None => Ok(0),
    };
    let (primaries, secondaries) = (count(&command.primaries)?, count(&command.secondaries)?);
    if command.primaries.is_none() {
        return Ok(None);
    }
    let voters = servers.iter().filter(|server| server.votes).count();
    let refuse = |why: String| Err(failed(INVALID, "51N53", what, name, why));
    if primaries == 0 {
        return refuse("It needs at least one primary.".into());
    }
    if primaries as usize > voters {
        return refuse(format!("It would need {primaries} members that vote, and there are {voters}."));
    }
    if (primaries + secondaries) as usize > servers.len() {
        return refuse(format!(
            "It would need {} members, and there are {}.",
            primaries + secondaries,
            servers.len()
        ));
    }
    Ok(Some(Topology { primaries, secondaries }))
}

pub(super) fn define(command: &DefineDatabase, context: &mut Context<'_>) -> Result<u64, ExecError> {
    let name = name_of(&command.name, context)?;
    let is_altered = matches!(command.mode, DefineMode::Alter | DefineMode::AlterExisting);
    let kind = if command.is_composite { "composite database" } else { "database" };
    let what = format!("{} the specified {kind}", if is_altered { "alter" } else { "create" });
    let existing = context.graph().databases().get(&name).cloned();
    let is_first = FIRST.contains(&&*name);
    match command.mode {
        DefineMode::Create if existing.is_some() || is_first => {
            return Err(failed(EXISTS, "42N11", &what, &name, "Database already exists."));
        }
        DefineMode::CreateMissing if existing.is_some() || is_first => return Ok(0),
        DefineMode::AlterExisting if existing.is_none() && !is_first => return Ok(0),
        DefineMode::Replace | DefineMode::Alter | DefineMode::AlterExisting if is_first => {
            return Err(refuse_first(&what, &name));
        }
        DefineMode::Alter if existing.is_none() => {
            return Err(failed(NOT_FOUND, "22N51", &what, &name, "Database does not exist."));
        }
        _ => {}
    }
    if !is_altered {
        check_name(&what, &name)?;
        if context.graph().databases().target(&name).is_some() {
            return Err(failed(ALIAS_EXISTS, "42N11", &what, &name, "An alias has this name."));
        }
    }
    if existing.as_ref().is_some_and(|before| before.is_composite && !is_altered) {
        // A new composite database begins without the graphs of the old one.
        drop_aliases(|alias, _| is_inside(alias, &name), context)?;
    }
    let servers = servers(context);
    let topology = topology(&what, &name, command, &servers, context)?;
    let mut record = match existing.filter(|_| is_altered) {
        Some(record) => record.as_ref().clone(),
        None => create(&servers, topology, command.is_composite, context),
    };
    if let Some(seed) = &command.seed {
        record.uuid = unused_seed(&what, &name, seed, context)?;
        // No member may begin with an empty graph, and no write may be acknowledged while there is only one copy.
        record.initial_members.clear();
        record.is_read_only = true;
    }
    record.topology = topology.or(record.topology);
    record.is_read_only = command.is_read_only.unwrap_or(record.is_read_only);
    set(&name, Some(record), context)?;
    Ok(1)
}

/// Returns the id of a seed, which becomes the UUID of its database.
fn unused_seed(
    what: &str,
    name: &str,
    seed: &Expression,
    context: &Context<'_>,
) -> Result<Arc<str>, ExecError> {
    let refuse = |why: &str| failed(INVALID, "22N05", what, name, why);
    let id =
        uuid::Uuid::try_parse(&text(seed, context)?).map_err(|_| refuse("The id of a seed is a UUID."))?;
    let id: Arc<str> = id.to_string().into();
    if context.graph().databases().iter().any(|(_, record)| record.uuid == id) {
        return Err(refuse("Another database has this seed."));
    }
    Ok(id)
}

/// Returns a new database.
fn create(
    servers: &[ClusterMember],
    topology: Option<Topology>,
    is_composite: bool,
    context: &mut Context<'_>,
) -> DatabaseRecord {
    let uuid = uuid::Builder::from_random_bytes(context.random_u128().to_le_bytes()).into_uuid();
    let now = now_ms(context);
    let mut record = DatabaseRecord {
        group: if is_composite { 0 } else { context.graph().databases().next_group() },
        uuid: uuid.to_string().into(),
        topology,
        is_composite,
        created_ms: now,
        changed_ms: now,
        ..DatabaseRecord::default()
    };
    if !is_composite {
        let members: Vec<_> = servers.iter().map(|server| (server.address.node, server.votes)).collect();
        let primaries = record.placement(&members).primaries;
        let initial_members = servers.iter().filter(|server| primaries.contains(&server.address.node));
        record.initial_members = initial_members.map(|server| server.address.clone()).collect();
    }
    record
}

fn refuse_first(what: &str, name: &str) -> ExecError {
    let why = "Every cluster has this database, and its log contains the users and the list of databases.";
    failed(INVALID, "22N05", what, name, why)
}

/// Returns the database that a command is about. Returns None if there is none and the command accepts that.
fn find(
    what: &str,
    name: &str,
    if_exists: bool,
    databases: &Databases,
) -> Result<Option<Arc<DatabaseRecord>>, ExecError> {
    if FIRST.contains(&name) {
        return Err(refuse_first(what, name));
    }
    match databases.get(name) {
        Some(record) => Ok(Some(Arc::clone(record))),
        None if if_exists => Ok(None),
        None => Err(failed(NOT_FOUND, "22N51", what, name, "Database does not exist.")),
    }
}

pub(super) fn drop(command: &DropDatabase, context: &mut Context<'_>) -> Result<u64, ExecError> {
    let name = name_of(&command.name, context)?;
    let kind = if command.is_composite { "composite database" } else { "database" };
    let what = format!("delete the specified {kind}");
    let databases = context.graph().databases();
    let Some(record) = find(&what, &name, command.if_exists, databases)? else { return Ok(0) };
    if command.is_composite && !record.is_composite {
        return Err(failed(NOT_FOUND, "22N51", &what, &name, "It is no composite database."));
    }
    // The aliases in a composite database are dropped with it.
    let is_about = |alias: &str, target: &str| target == &*name && !is_inside(alias, &name);
    let of_others = databases.aliases().find(|(alias, target)| is_about(alias, target));
    if let Some((alias, _)) = of_others.filter(|_| !command.drops_aliases) {
        let why =
            format!("The alias '{alias}' stands for it. Drop the alias first, or write CASCADE ALIASES.");
        return Err(failed(INVALID, "22N05", &what, &name, why));
    }
    let is_gone = |alias: &str, target: &str| {
        is_about(alias, target) || (record.is_composite && is_inside(alias, &name))
    };
    drop_aliases(is_gone, context)?;
    set(&name, None, context)?;
    Ok(1)
}

/// Returns whether an alias belongs to a composite database, as `shop.europe` does to `shop`.
fn is_inside(alias: &str, composite: &str) -> bool {
    alias.strip_prefix(composite).is_some_and(|rest| rest.starts_with('.'))
}

/// Removes the aliases for which `is_gone` returns true. It gets their names and those of their databases.
fn drop_aliases(is_gone: impl Fn(&str, &str) -> bool, context: &mut Context<'_>) -> Result<(), ExecError> {
    let all = context.graph().databases().aliases();
    let gone: Vec<_> =
        all.filter(|(alias, to)| is_gone(alias, to)).map(|(alias, _)| Arc::clone(alias)).collect();
    gone.into_iter().try_for_each(|name| context.apply(Effect::SetAlias { name, target: None }))
}

/// Starts or stops a database.
pub(super) fn run(name: &Expression, is_stopped: bool, context: &mut Context<'_>) -> Result<u64, ExecError> {
    let name = name_of(name, context)?;
    let what = format!("{} the specified database", if is_stopped { "stop" } else { "start" });
    let Some(record) = find(&what, &name, false, context.graph().databases())? else { return Ok(0) };
    if record.is_composite {
        return Err(failed(INVALID, "22N05", &what, &name, "It is a composite database, which has no data."));
    }
    if record.is_stopped == is_stopped {
        return Ok(0);
    }
    let changed_ms = now_ms(context);
    set(&name, Some(DatabaseRecord { is_stopped, changed_ms, ..record.as_ref().clone() }), context)?;
    Ok(1)
}

/// Returns the properties of an alias, which can be everything that a node can have.
fn map_of(properties: &Expression, context: &mut Context<'_>) -> Result<Arc<Map>, ExecError> {
    let Some(Value::Map(map)) = constant(properties, context) else {
        let what = "The PROPERTIES of an alias are a Map of literals and parameters";
        return Err(ExecError::type_error("InvalidArgumentType", what));
    };
    map.iter().try_for_each(|(_, value)| check_storable(value))?;
    Ok(map)
}

/// Returns the value of an expression that consists of literals and parameters, or None if it is another one.
fn constant(expression: &Expression, context: &Context<'_>) -> Option<Value> {
    match expression {
        Expression::MapLiteral { keys, values } => {
            let values: Option<Vec<_>> = values.iter().map(|value| constant(value, context)).collect();
            Some(Map::from_pairs(keys.iter().cloned().zip(values?)).into())
        }
        Expression::ListLiteral { items } => {
            let items: Option<Vec<_>> = items.iter().map(|item| constant(item, context)).collect();
            Some(items?.into())
        }
        other => other.given(context.parameters).cloned(),
    }
}

pub(super) fn define_alias(
    mode: DefineMode,
    name: &Expression,
    target: Option<&Expression>,
    properties: Option<&Expression>,
    context: &mut Context<'_>,
) -> Result<u64, ExecError> {
    let name = name_of(name, context)?;
    let target = target.map(|target| name_of(target, context)).transpose()?;
    let properties = properties.map(|properties| map_of(properties, context)).transpose()?;
    let is_altered = matches!(mode, DefineMode::Alter | DefineMode::AlterExisting);
    let what = format!("{} the specified database alias", if is_altered { "alter" } else { "create" });
    let databases = context.graph().databases();
    match (mode, databases.target(&name)) {
        (DefineMode::Create, Some(_)) => {
            let why = "Database alias already exists.";
            return Err(failed(ALIAS_EXISTS, "42N11", &what, &name, why));
        }
        (DefineMode::CreateMissing, Some(_)) | (DefineMode::AlterExisting, None) => return Ok(0),
        (DefineMode::Alter, None) => {
            return Err(failed(NOT_FOUND, "22N51", &what, &name, "Database alias does not exist."));
        }
        _ => {}
    }
    if databases.get(&name).is_some() || FIRST.contains(&&*name) {
        return Err(failed(EXISTS, "42N11", &what, &name, "A database has this name."));
    }
    if !is_altered {
        check_name(&what, &name)?;
    }
    let of_composite = name.split_once('.').and_then(|(first, _)| databases.get(first));
    let is_inside = of_composite.is_some_and(|record| record.is_composite);
    let before = databases.target(&name).zip(databases.properties(&name));
    let target = target.or_else(|| before.map(|(database, _)| Arc::clone(database))).unwrap_or_default();
    let kept = || before.filter(|_| is_altered).map(|(_, properties)| Arc::clone(properties));
    let properties = properties.or_else(kept).unwrap_or_default();
    match databases.get(&target) {
        Some(record) if record.is_composite && is_inside => {
            let why = "A composite database cannot be part of another one.";
            return Err(failed(INVALID, "22N05", &what, &name, why));
        }
        None if &*target != FIRST[0] => {
            let why = format!("There is no database '{target}'.");
            return Err(failed(NOT_FOUND, "22N51", &what, &name, why));
        }
        _ => {}
    }
    context.apply(Effect::SetAlias { name, target: Some(Alias { database: target, properties }) })?;
    Ok(1)
}

pub(super) fn drop_alias(
    name: &Expression,
    if_exists: bool,
    context: &mut Context<'_>,
) -> Result<u64, ExecError> {
    let name = name_of(name, context)?;
    if context.graph().databases().target(&name).is_none() {
        let what = "delete the specified database alias";
        let missing = failed(NOT_FOUND, "22N51", what, &name, "Database alias does not exist.");
        return if if_exists { Ok(0) } else { Err(missing) };
    }
    context.apply(Effect::SetAlias { name, target: None })?;
    Ok(1)
}
