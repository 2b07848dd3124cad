//! Creates and drops indexes and constraints. `python/samyama/_engine/admin/schema.py` checks the options of indexes.
//!
//! The token lookup indexes are part of the store: creating one fails because it already exists,
//! and none can be dropped.

pub(crate) mod descriptor;
pub(crate) mod errors;
pub mod names;

use std::collections::HashSet;
use std::sync::Arc;

use samyama_graph::fulltext::{Analyzer, DEFAULT_ANALYZER};
use samyama_graph::vector::{Tuning, VectorOptions};
use samyama_graph::{
    ConstraintDefinition, ConstraintKind, Effect, EntityKind, Graph, IndexDefinition, IndexKind, KeyId,
    Similarity, Value,
};

use self::names::LOOKUP_NAMES;
use super::RowOperator;
use crate::expression::{Context, Expression};
use crate::plan::{self, ConstraintType, EntityType, IndexType};
use crate::{ExecError, Read};

pub(crate) enum Command {
    CreateIndex(plan::CreateIndex),
    DropIndex(plan::DropIndex),
    CreateConstraint(plan::CreateConstraint),
    DropConstraint(plan::DropConstraint),
}

/// Runs one schema command. It returns no rows.
pub(crate) struct Schema {
    pub(crate) command: Command,
    /// An expression for the name, if it is not a literal.
    pub(crate) name: Option<Expression>,
    pub(crate) options: Option<Expression>,
    pub(crate) is_done: bool,
}

/// Returns an error if an index or constraint already has this name, or None if the name is free.
fn name_taken(name: &str, graph: &Graph) -> Option<ExecError> {
    if graph.constraint_named(name).is_some() {
        return Some(errors::constraint_name_taken(name));
    }
    let is_index = LOOKUP_NAMES.contains(&name) || graph.index_named(name).is_some();
    is_index.then(|| errors::index_name_taken(name))
}

/// Generates a name for an index or constraint that was created without one. The name depends only on the
/// label and the keys, so the same command finds the same name again. If `is_free` returns false for a
/// name, the next one is tried.
fn generated_name(prefix: &str, label: &str, keys: &[Arc<str>], is_free: impl Fn(&str) -> bool) -> Arc<str> {
    let mut hash = 0xCBF2_9CE4_8422_2325_u64;
    for byte in label.bytes().chain(keys.iter().flat_map(|key| std::iter::once(0).chain(key.bytes()))) {
        hash = (hash ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01B3);
    }
    loop {
        let name = format!("{prefix}_{:08x}", hash as u32);
        if is_free(&name) {
            return name.into();
        }
        hash = hash.wrapping_add(1);
    }
}

fn entity(kind: EntityType, label: &Arc<str>, context: &mut Context<'_>) -> Result<EntityKind, ExecError> {
    Ok(match kind {
        EntityType::Node => EntityKind::Node(context.intern_label(label)?),
        EntityType::Relationship => EntityKind::Relationship(context.intern_type(label)?),
    })
}

fn keys_of(names: &[Arc<str>], context: &mut Context<'_>) -> Result<Vec<KeyId>, ExecError> {
    let mut seen = HashSet::new();
    if let Some(key) = names.iter().find(|key| !seen.insert(*key)) {
        let message = format!("The property `{key}` occurs more than once in this index or constraint.");
        return Err(ExecError::semantic_error("RepeatedPropertyInCompositeSchema", message));
    }
    names.iter().map(|key| context.intern_key(key)).collect()
}

fn same_kind(a: &IndexKind, b: &IndexKind) -> bool {
    std::mem::discriminant(a) == std::mem::discriminant(b)
}

/// Returns an error if the new index conflicts with an existing one: the name is taken, or an index covers
/// the same labels and keys in the same way.
fn index_conflict(graph: &Graph, new: &IndexDefinition) -> Option<ExecError> {
    let covers = |index: &&IndexDefinition| index.entities().eq(new.entities()) && index.keys == new.keys;
    let existing =
        graph.indexes_on(new.entity).filter(covers).find(|index| same_kind(&index.kind, &new.kind));
    if let Some(name_error) = name_taken(&new.name, graph) {
        let is_equivalent =
            |existing: &&IndexDefinition| existing.name == new.name && existing.owner.is_none();
        return Some(
            existing
                .filter(is_equivalent)
                .map_or(name_error, |existing| errors::equivalent_index(graph, existing)),
        );
    }
    let existing = existing?;
    let owner = existing.owner.as_ref().and_then(|name| graph.constraint_named(name));
    Some(match owner {
        Some(constraint) => errors::constraint_has_index(graph, constraint),
        None => errors::duplicate_index(graph, existing),
    })
}

/// Makes IF NOT EXISTS wait for an existing index's build, as the original CREATE does.
fn join_build(context: &mut Context<'_>, is_target: impl Fn(&IndexDefinition) -> bool) {
    let builds = context.access.graph().populations().map(|(_, build)| build);
    context.statement.builds.extend(builds.filter(|build| build.index().is_some_and(&is_target)).cloned());
}

/// Creates an index. Generates a name if there is none.
fn create_index(
    create: &plan::CreateIndex,
    name: Option<Arc<str>>,
    options: &Value,
    context: &mut Context<'_>,
) -> Result<(), ExecError> {
    let name_error = name.as_ref().and_then(|name| name_taken(name, context.graph()));
    if create.if_not_exists && (name_error.is_some() || create.kind == IndexType::Lookup) {
        join_build(context, |index| name.as_ref() == Some(&index.name));
        return Ok(());
    }
    if create.kind == IndexType::Lookup {
        let is_node = create.entity == EntityType::Node;
        let existing = LOOKUP_NAMES[usize::from(!is_node)];
        return Err(name_error.unwrap_or_else(|| errors::lookup_index_exists(is_node, existing)));
    }
    let others = create.others.iter().map(|label| entity(create.entity, label, context));
    let kind = index_kind(create.kind, others.collect::<Result<_, _>>()?, options)?;
    let entity = entity(create.entity, &create.label, context)?;
    let keys = keys_of(&create.keys, context)?;
    let graph = context.graph();
    // An equivalent index with the generated name means that the command was repeated, which is reported as
    // such.
    let is_repeated = |name: &str| {
        let existing = graph.index_named(name);
        existing.is_some_and(|definition| {
            definition.entity == entity && definition.keys == keys && same_kind(&definition.kind, &kind)
        })
    };
    let is_free = |name: &str| name_taken(name, graph).is_none() || is_repeated(name);
    let name = name.unwrap_or_else(|| generated_name("index", &create.label, &create.keys, is_free));
    let new = IndexDefinition { id: graph.next_index_id(), name, kind, entity, keys, owner: None };
    if let Some(conflict) = index_conflict(graph, &new) {
        join_build(context, |index| index.entity == new.entity && index.keys == new.keys);
        return if create.if_not_exists { Ok(()) } else { Err(conflict) };
    }
    context.apply(Effect::CreateIndex(new))?;
    context.statement.counters.indexes_added += 1;
    Ok(())
}

/// Returns an error if the new constraint conflicts with an existing one: the name is taken, or a similar
/// constraint covers the same keys.
fn constraint_conflict(graph: &Graph, new: &ConstraintDefinition) -> Option<ExecError> {
    let is_same = |constraint: &&ConstraintDefinition| {
        constraint.entity == new.entity
            && constraint.keys == new.keys
            && (constraint.kind == new.kind || (constraint.kind.has_index() && new.kind.has_index()))
    };
    let existing = graph.constraints_on(new.entity).find(is_same);
    match (name_taken(&new.name, graph), existing) {
        (Some(_), Some(existing)) if existing.name == new.name => {
            Some(errors::equivalent_constraint(graph, existing))
        }
        (Some(name_error), _) => Some(name_error),
        (None, existing) => existing.map(|existing| errors::constraint_exists(graph, existing)),
    }
}

/// Creates a constraint. Generates a name if there is none.
fn create_constraint(
    kind: ConstraintKind,
    name: Option<Arc<str>>,
    (entity, label): (EntityKind, &Arc<str>),
    keys: &[Arc<str>],
    if_not_exists: bool,
    context: &mut Context<'_>,
) -> Result<(), ExecError> {
    let ids = keys_of(keys, context)?;
    let graph = context.graph();
    let is_repeated = |name: &str| {
        let existing = graph.constraint_named(name);
        existing.is_some_and(|definition| {
            definition.entity == entity && definition.keys == ids && definition.kind == kind
        })
    };
    let is_free = |name: &str| name_taken(name, graph).is_none() || is_repeated(name);
    let name = name.unwrap_or_else(|| generated_name("constraint", label, keys, is_free));
    let keys = ids;
    let id = kind.has_index().then(|| graph.next_index_id());
    let constraint = ConstraintDefinition { name, kind, entity, keys, index: id };
    if let Some(conflict) = constraint_conflict(graph, &constraint) {
        return if if_not_exists { Ok(()) } else { Err(conflict) };
    }
    let index = id.map(|id| IndexDefinition {
        id,
        name: Arc::clone(&constraint.name),
        kind: IndexKind::Range,
        entity,
        keys: constraint.keys.clone(),
        owner: Some(Arc::clone(&constraint.name)),
    });
    let collides = |candidate: &&IndexDefinition| {
        index.as_ref().is_some_and(|new| {
            candidate.kind == new.kind && candidate.entity == new.entity && candidate.keys == new.keys
        })
    };
    if let Some(index) = graph.indexes_on(entity).find(collides) {
        return Err(errors::conflicting_index(graph, index));
    }
    context.apply(Effect::CreateConstraint { constraint, index })?;
    context.statement.counters.constraints_added += 1;
    Ok(())
}

impl Schema {
    /// Returns the name in the command, or the value of the expression that replaces it.
    fn name(
        &self,
        written: Option<&Arc<str>>,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> Result<Option<Arc<str>>, ExecError> {
        let Some(expression) = &self.name else { return Ok(written.cloned()) };
        match expression.evaluate(row, context)? {
            Value::String(name) => Ok(Some(name)),
            other => Err(ExecError::type_error(
                "InvalidArgumentType",
                format!("The name of an index or constraint must be a String, got {}", other.type_name()),
            )),
        }
    }

    fn create_index(
        &self,
        create: &plan::CreateIndex,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> Result<(), ExecError> {
        let name = self.name(create.name.as_ref(), row, context)?;
        let options = match &self.options {
            None => Value::Null,
            Some(options) => options.evaluate(row, context)?,
        };
        create_index(create, name, &options, context)
    }

    fn create_constraint(
        &self,
        create: &plan::CreateConstraint,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> Result<(), ExecError> {
        let kind = match (create.kind, &create.value_type) {
            (ConstraintType::Unique, _) => ConstraintKind::Unique,
            (ConstraintType::Exists, _) => ConstraintKind::Exists,
            (ConstraintType::Key, _) => ConstraintKind::Key,
            (ConstraintType::Type, Some(text)) => ConstraintKind::Type(Arc::clone(text)),
            (ConstraintType::Type, None) => {
                return Err(ExecError::internal("a property type constraint has no type"));
            }
        };
        let name = self.name(create.name.as_ref(), row, context)?;
        let is_taken = |name: &Arc<str>| name_taken(name, context.graph()).is_some();
        if create.if_not_exists && name.as_ref().is_some_and(is_taken) {
            return Ok(());
        }
        let entity = entity(create.entity, &create.label, context)?;
        create_constraint(kind, name, (entity, &create.label), &create.keys, create.if_not_exists, context)
    }

    fn drop_index(
        &self,
        drop: &plan::DropIndex,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> Result<(), ExecError> {
        let name = match &drop.described {
            Some(described) => descriptor::index(described, context.graph())?,
            None => self.name(Some(&drop.name), row, context)?.unwrap_or_default(),
        };
        if LOOKUP_NAMES.contains(&name.as_ref()) {
            return Err(errors::built_in_index(&name));
        }
        if context.graph().index_named(&name).is_none() {
            return if drop.if_exists { Ok(()) } else { Err(errors::index_not_found(&name)) };
        }
        context.apply(Effect::DropIndex { name })?;
        context.statement.counters.indexes_removed += 1;
        Ok(())
    }

    fn drop_constraint(
        &self,
        drop: &plan::DropConstraint,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> Result<(), ExecError> {
        let name = match &drop.described {
            Some(described) => descriptor::constraint(described, context.graph())?,
            None => self.name(Some(&drop.name), row, context)?.unwrap_or_default(),
        };
        if context.graph().constraint_named(&name).is_none() {
            return if drop.if_exists { Ok(()) } else { Err(errors::constraint_not_found(&name)) };
        }
        context.apply(Effect::DropConstraint { name })?;
        context.statement.counters.constraints_removed += 1;
        Ok(())
    }
}

impl RowOperator for Schema {
    fn restart(&mut self, _: &mut Context<'_>) {
        self.is_done = false;
    }

    fn next(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        if !std::mem::replace(&mut self.is_done, true) {
            context.require(&Read::Schema);
            match &self.command {
                Command::CreateIndex(create) => self.create_index(create, row, context)?,
                Command::DropIndex(drop) => self.drop_index(drop, row, context)?,
                Command::CreateConstraint(create) => self.create_constraint(create, row, context)?,
                Command::DropConstraint(drop) => self.drop_constraint(drop, row, context)?,
            }
        }
        Ok(false)
    }
}

/// Returns the kind of an index. `settings` is null, or the map that `samyama._engine.admin.schema` built
/// from the command's OPTIONS.
fn index_kind(
    requested: IndexType,
    others: Vec<EntityKind>,
    settings: &Value,
) -> Result<IndexKind, ExecError> {
    let setting = |name| if let Value::Map(map) = settings { map.get(name) } else { None };
    Ok(match requested {
        IndexType::Range => IndexKind::Range,
        IndexType::Text => IndexKind::Text,
        IndexType::Point => IndexKind::Point,
        IndexType::Fulltext => {
            let analyzer =
                if let Some(Value::String(name)) = setting("analyzer") { name } else { DEFAULT_ANALYZER };
            find_analyzer(analyzer)?;
            IndexKind::Fulltext { others, analyzer: analyzer.into() }
        }
        IndexType::Vector => IndexKind::Vector {
            dimensions: if let Some(Value::Integer(count)) = setting("dimensions") {
                Some(*count as u32)
            } else {
                None
            },
            options: VectorOptions {
                similarity: if let Some(Value::Boolean(true)) = setting("isEuclidean") {
                    Similarity::Euclidean
                } else {
                    Similarity::Cosine
                },
                tuning: Tuning::from_settings(setting),
            },
        },
        IndexType::Lookup => return Err(ExecError::internal("a lookup index cannot be created")),
    })
}

pub fn find_analyzer(name: &str) -> Result<&'static Analyzer, ExecError> {
    Analyzer::by_name(name).ok_or_else(|| {
        let list = "db.index.fulltext.listAvailableAnalyzers()";
        ExecError::argument_error(
            "InvalidArgumentValue",
            format!("the analyzer `{name}` is not supported; CALL {list} lists the available analyzers"),
        )
    })
}
