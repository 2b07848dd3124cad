//! The operator enum and tree traversal.

use std::sync::Arc;

use serde::Deserialize;
use smallvec::SmallVec;

use super::Expression;
use super::read::*;
use super::rows::*;
use super::schema::*;
use super::write::*;

/// What EXPLAIN shows for an operator. The executor does not use it otherwise.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Info {
    /// A description for the user, for example the pattern that the operator matches.
    pub details: Arc<str>,
    /// The planner's estimate of the number of rows.
    pub rows: f64,
    /// The variables of the statement. Only the root has them.
    pub identifiers: Box<[Arc<str>]>,
}

macro_rules! operators {
    ($($name:ident($($child:ident),*)),* $(,)?) => {
        /// An operator. Its struct documents what it does.
        #[derive(Clone, Debug, Deserialize)]
        #[serde(tag = "op")]
        pub enum Operator {
            $($name(Box<$name>),)*
        }

        impl Operator {
            /// Returns the operator's name as EXPLAIN shows it.
            pub fn name(&self) -> &'static str {
                match self { $(Operator::$name(_) => stringify!($name),)* }
            }

            /// Returns the operators from which this one reads rows, in the order in which EXPLAIN shows them.
            pub fn children(&self) -> SmallVec<&Operator, 2> {
                if let Operator::Union(union) = self {
                    return union.inputs.iter().collect();
                }
                match self { $(Operator::$name(_operator) => SmallVec::from([$(&_operator.$child),*]),)* }
            }

            pub fn info(&self) -> &Info {
                match self { $(Operator::$name(operator) => &operator.info,)* }
            }
        }
    };
}

// Each operator is listed with the fields that hold its children. Union has any number of them.
operators! {
    Argument(), AllNodesScan(input), NodeByLabelScan(input), NodeByIdSeek(input), NodeIndexSeek(input),
    RelationshipIndexSeek(input), RelationshipScan(input), Expand(input), VarLengthExpand(input),
    BoundRelationships(input), ShortestPath(input), Repeat(input, body), SelectPaths(input), Filter(input),
    Projection(input), Aggregation(input), Distinct(input), Sort(input), Skip(input), Limit(input),
    Unwind(input), Union(), Apply(input, right), SemiApply(input, right), OptionalApply(input, right),
    CartesianProduct(input, right), HashJoin(input, right), Eager(input), Create(input), Merge(input, right),
    Set(input), Delete(input), Foreach(input, body), ProcedureCall(input), LoadCsv(input), RunOnGraph(input),
    CountStore(input), CreateIndex(), DropIndex(), CreateConstraint(), DropConstraint(),
    DynamicLabelNodeLookup(input), StatefulShortestPath(input), ProduceResults(input),
}

impl Operator {
    /// Returns the first child.
    pub(crate) fn input(&self) -> Option<&Operator> {
        self.children().first().copied()
    }

    /// Returns whether this operator or one below it takes the rows of the previous stage.
    pub fn uses_batch_rows(&self) -> bool {
        matches!(self, Operator::Unwind(o) if matches!(&o.list, Expression::Parameter { name } if &**name == super::ROWS))
            || self.children().into_iter().any(Operator::uses_batch_rows)
    }

    /// Returns the number of operators in this subtree.
    pub(crate) fn size(&self) -> usize {
        self.children().into_iter().map(Operator::size).sum::<usize>() + 1
    }

    /// Returns how deep operators and their expressions nest.
    pub(super) fn levels(&self) -> usize {
        let mut deepest = 0;
        self.for_each_expression(&mut |expression| deepest = deepest.max(expression.levels()));
        self.children().into_iter().fold(deepest, |deepest, child| deepest.max(child.levels())) + 1
    }

    pub(super) fn height(&self) -> usize {
        // `describe` shows more than two children as a chain of pairs, in which the first two are deepest.
        let children = self.children();
        let depth = |at: usize| (children.len() - at.max(1)).max(1);
        children.iter().enumerate().map(|(at, child)| depth(at) + child.height()).max().unwrap_or(1)
    }

    /// Returns whether this operator itself changes the graph or its schema. Its children are not considered.
    pub fn writes(&self) -> bool {
        use Operator as O;
        matches!(
            self,
            O::Create(_)
                | O::Merge(_)
                | O::Set(_)
                | O::Delete(_)
                | O::CreateIndex(_)
                | O::DropIndex(_)
                | O::CreateConstraint(_)
                | O::DropConstraint(_)
        )
    }

    /// Calls `visit` on every expression of this operator. Sub-expressions and the expressions of
    /// children are not visited.
    pub fn for_each_expression<'a>(&'a self, visit: &mut dyn FnMut(&'a Expression)) {
        use Operator as O;
        match self {
            O::NodeByIdSeek(o) => visit(&o.ids),
            O::NodeIndexSeek(o) => {
                o.equal.iter().for_each(&mut *visit);
                [&o.in_list, &o.lower, &o.upper, &o.prefix, &o.fragment, &o.area]
                    .into_iter()
                    .flatten()
                    .for_each(visit);
            }
            O::AllNodesScan(o) => o.ids.iter().flat_map(IdBounds::expressions).for_each(visit),
            O::NodeByLabelScan(o) => o.ids.iter().flat_map(IdBounds::expressions).for_each(visit),
            O::RelationshipScan(o) => o.ids.iter().flat_map(IdBounds::expressions).for_each(visit),
            O::RelationshipIndexSeek(o) => {
                o.equal.iter().for_each(&mut *visit);
                [&o.in_list, &o.lower, &o.upper, &o.prefix, &o.fragment, &o.area]
                    .into_iter()
                    .flatten()
                    .for_each(visit);
            }
            O::CreateIndex(o) => o.options.iter().chain(&o.name_from).for_each(visit),
            O::CreateConstraint(o) => o.name_from.iter().for_each(visit),
            O::DropIndex(o) | O::DropConstraint(o) => o.name_from.iter().for_each(visit),
            O::VarLengthExpand(o) => o.predicate.iter().chain(&o.longest).for_each(visit),
            O::ShortestPath(o) => o.predicate.iter().chain(&o.some).chain(&o.longest).for_each(visit),
            O::SelectPaths(o) => visit(&o.length),
            O::StatefulShortestPath(o) => {
                let segment_expressions = o.segments.iter().flat_map(PathSegment::expressions);
                segment_expressions.chain(&o.predicate).chain(&o.longest).chain([&o.count]).for_each(visit);
            }
            O::DynamicLabelNodeLookup(o) => o.values.iter().chain([&o.labels]).for_each(visit),
            O::Filter(o) => visit(&o.predicate),
            O::Projection(o) => o.expressions.iter().for_each(visit),
            O::Aggregation(o) => {
                o.keys.iter().chain(o.aggregates.iter().flat_map(|a| &a.arguments)).for_each(visit);
            }
            O::Sort(o) => o.keys.iter().chain(&o.limit).for_each(visit),
            O::Skip(o) => visit(&o.count),
            O::Limit(o) => visit(&o.count),
            O::Unwind(o) => visit(&o.list),
            O::HashJoin(o) => o.left_keys.iter().chain(&o.right_keys).for_each(visit),
            O::Create(o) => {
                let nodes = o.nodes.iter().flat_map(CreateNode::expressions);
                nodes.chain(o.relationships.iter().flat_map(CreateRelationship::expressions)).for_each(visit);
            }
            O::Merge(o) => {
                let nodes = o.nodes.iter().flat_map(CreateNode::expressions);
                let relationships = o.relationships.iter().flat_map(CreateRelationship::expressions);
                nodes.chain(relationships).chain(&o.not_null).for_each(&mut *visit);
                o.on_match.iter().chain(&o.on_create).for_each(|item| item.for_each_expression(visit));
            }
            O::Set(o) => o.items.iter().for_each(|item| item.for_each_expression(visit)),
            O::Delete(o) => o.targets.iter().for_each(visit),
            O::Foreach(o) => visit(&o.list),
            O::ProcedureCall(o) => o.arguments.iter().for_each(visit),
            O::LoadCsv(o) => std::iter::once(&o.url).chain(&o.delimiter).for_each(visit),
            O::RunOnGraph(o) => std::iter::once(&o.graph).chain(&o.values).for_each(visit),
            _ => {}
        }
    }
}
