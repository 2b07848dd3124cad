//! Builds the operators of an execution from the operators of the plan, and compiles their expressions.

mod paths;
mod scans;
mod writes;

use std::sync::Arc;

use rustc_hash::FxHashSet;
use samyama_graph::{Direction, Map};

use super::aggregation::{Aggregate, Aggregation};
use super::apply::{Apply, ApplyMode};
use super::expand::Expand;
use super::function_call::FunctionCall;
use super::join::{Join, JoinKeys};
use super::load_csv::LoadCsv;
use super::nested_query::Bindings;
use super::procedure::ProcedureCall;
use super::rows::*;
use super::run_on_graph::{GraphQueryTemplate, RunOnGraph, RunOnGraphOnce, with_literals};
use super::scans::count_store::CountStore;
use super::scans::dynamic::DynamicLookup;
use super::scans::id_range::IdBounds;
use super::scans::scan::{NodeScan, NodeSelection, RelationshipScan};
use super::sort::Sort;
use super::subplan::Subplan;
use super::walk::{Types, Walk};
use super::{RowOperator, Source};
use crate::expression::{Compiler, Context, Expression, RowSubplan, TokenCache};
use crate::plan::{self, Operator as Plan, PatternDirection, SlotSet};
use crate::reads::conditions::ScanCondition;
use crate::{ExecError, Parameters};

/// Builds the operators of one execution. The subplans of expressions are collected in `subplans`.
pub(crate) struct OperatorBuilder<'p> {
    tokens: TokenCache,
    parameters: &'p Parameters,
    subplans: Vec<Option<Box<dyn RowSubplan>>>,
    /// The number of the next operator, if the rows, hits and time of each operator are measured.
    number: Option<usize>,
    /// An operator executed by the column runtime, and replaced here with an Argument.
    external_input: Option<&'p Plan>,
    /// Whether scans get the conditions of their filters, for the read set.
    records_conditions: bool,
    /// The conditions for the scan below the filters that are being built.
    conditions: Vec<ScanCondition<Expression>>,
}

fn slot(slot: u32) -> usize {
    slot as usize
}

fn slots(list: &[u32]) -> Vec<usize> {
    list.iter().map(|slot| *slot as usize).collect()
}

impl<'p> OperatorBuilder<'p> {
    fn new(parameters: &'p Parameters, records_conditions: bool) -> Self {
        let (tokens, subplans, conditions) = Default::default();
        Self {
            tokens,
            parameters,
            subplans,
            number: None,
            external_input: None,
            records_conditions,
            conditions,
        }
    }

    /// Calls `work` with a builder that uses the context's tokens and subplans.
    pub(crate) fn with_context<T>(
        context: &mut Context<'p>,
        number: Option<usize>,
        work: impl FnOnce(&mut Self) -> T,
    ) -> T {
        let (tokens, subplans) = (std::mem::take(&mut context.tokens), std::mem::take(&mut context.subplans));
        // PROFILE shows the rows of a scan before its filters.
        let records_conditions = number.is_none() && context.statement.reads.is_some();
        let mut builder =
            Self { tokens, subplans, number, ..Self::new(context.parameters, records_conditions) };
        let built = work(&mut builder);
        (context.tokens, context.subplans) = (builder.tokens, builder.subplans);
        built
    }

    /// Builds the operators of a nested plan with its own parameters.
    pub(crate) fn nested(
        operator: &Plan,
        parameters: &'p Parameters,
        context: &Context<'_>,
    ) -> Result<(Source, Bindings), ExecError> {
        let mut builder = Self::new(parameters, context.statement.reads.is_some());
        let source = builder.build(operator)?;
        Ok((source, Bindings { tokens: builder.tokens, subplans: builder.subplans }))
    }

    /// Builds an operator for a stage of the column runtime, which provides the rows of `input` and reads only the
    /// slots in `needed`.
    pub(crate) fn build_stage(
        &mut self,
        operator: &Plan,
        input: Option<&'p Plan>,
        needed: SlotSet,
    ) -> Result<Source, ExecError> {
        self.external_input = input;
        match operator {
            Plan::VarLengthExpand(o) => self.var_length(o, needed.has(o.relationships)),
            _ => self.build_unprofiled(operator),
        }
    }

    pub(crate) fn compile(&mut self, expression: &plan::Expression) -> Result<Expression, ExecError> {
        let OperatorBuilder { tokens, parameters, subplans, records_conditions, .. } = self;
        let parameters: &Parameters = parameters;
        let mut bind = |kind, input: &Arc<Plan>, slot: Option<u32>, tokens: &mut TokenCache| {
            let mut inner = OperatorBuilder {
                tokens: std::mem::take(tokens),
                subplans: std::mem::take(subplans),
                ..OperatorBuilder::new(parameters, *records_conditions)
            };
            let source = inner.build(input);
            *tokens = inner.tokens;
            *subplans = inner.subplans;
            let slot = slot.map(|slot| slot as usize);
            subplans.push(Some(Box::new(Subplan { kind, source: source?, slot })));
            Ok(subplans.len() - 1)
        };
        Compiler { tokens, parameters, subplans: &mut bind }.compile(expression)
    }

    fn compile_all(&mut self, expressions: &[plan::Expression]) -> Result<Vec<Expression>, ExecError> {
        expressions.iter().map(|expression| self.compile(expression)).collect()
    }

    fn optional(&mut self, expression: &Option<plan::Expression>) -> Result<Option<Expression>, ExecError> {
        expression.as_ref().map(|expression| self.compile(expression)).transpose()
    }

    fn run_on_graph(&mut self, o: &plan::RunOnGraph) -> Result<Source, ExecError> {
        let supplied = o.parameters.iter().filter_map(|name| {
            self.parameters.named.get(name).map(|value| (Arc::clone(name), value.clone()))
        });
        let template = GraphQueryTemplate {
            parameters: Arc::new(Map::from_pairs(supplied)),
            text: with_literals(&o.text, self.parameters)?,
            graph: self.compile(&o.graph)?,
            by_element_id: o.by_element_id,
            imports: o.imports.clone(),
            values: self.compile_all(&o.values)?,
            writes: o.writes,
            uses_projections: o.uses_projections,
        };
        let (input, slots) = (self.build(&o.input)?, slots(&o.slots));
        Ok(if o.once {
            Box::new(RunOnGraphOnce::new(input, template, slots))
        } else {
            Box::new(RunOnGraph::new(input, template, slots))
        })
    }

    fn walk(&mut self, types: &[Arc<str>], direction: PatternDirection) -> Walk {
        Walk { types: self.types(types), direction }
    }

    fn types(&mut self, types: &[Arc<str>]) -> Types {
        Types::new(types, &mut self.tokens)
    }

    pub(crate) fn build(&mut self, operator: &Plan) -> Result<Source, ExecError> {
        let number = self.number;
        if self.external_input.is_some_and(|external_input| std::ptr::eq(external_input, operator)) {
            self.number = number.map(|number| number + operator.size());
            return Ok(Box::new(Argument { is_emitted: false }));
        }
        self.number = number.map(|number| number + 1);
        let source = self.build_unprofiled(operator)?;
        Ok(if let Some(number) = number { Box::new(Profiled { number, source }) } else { source })
    }

    fn build_unprofiled(&mut self, operator: &Plan) -> Result<Source, ExecError> {
        Ok(match operator {
            Plan::Argument(_) => Box::new(Argument { is_emitted: false }),
            Plan::AllNodesScan(o) => self.node_scan(&o.input, o.slot, None, o.ids.as_ref())?,
            Plan::NodeByLabelScan(o) => self.node_scan(&o.input, o.slot, Some(&o.label), o.ids.as_ref())?,
            Plan::NodeByIdSeek(o) => {
                let nodes = NodeSelection::ByIds(self.compile(&o.ids)?);
                Box::new(NodeScan::new(self.build(&o.input)?, slot(o.slot), nodes))
            }
            Plan::DynamicLabelNodeLookup(o) => {
                let (labels, values) = (self.compile(&o.labels)?, self.compile_all(&o.values)?);
                let nodes = NodeSelection::Dynamic(DynamicLookup { labels, keys: o.keys.clone(), values });
                Box::new(NodeScan::new(self.build(&o.input)?, slot(o.slot), nodes))
            }
            Plan::NodeIndexSeek(o) => self.index_seek(o)?,
            Plan::RelationshipIndexSeek(o) => self.relationship_seek(o)?,
            Plan::RelationshipScan(o) => {
                let (types, positions) =
                    (self.types(&o.types), [slot(o.relationship), slot(o.start), slot(o.end)]);
                let bounds = self.id_bounds(o.ids.as_ref())?;
                Box::new(RelationshipScan::new(self.build(&o.input)?, positions, types, o.direction, bounds))
            }
            Plan::Expand(o) => Box::new(Expand {
                from: slot(o.from),
                relationship: slot(o.relationship),
                to: slot(o.to),
                walk: self.walk(&o.types, o.direction),
                into: o.into,
                exclude: slots(&o.exclude),
                steps: Vec::new(),
                at: 0,
                unfinished: None,
                input: self.build(&o.input)?,
            }),
            Plan::VarLengthExpand(_)
            | Plan::BoundRelationships(_)
            | Plan::ShortestPath(_)
            | Plan::Repeat(_)
            | Plan::StatefulShortestPath(_)
            | Plan::SelectPaths(_) => self.build_path(operator)?,
            Plan::CountStore(o) => Box::new(CountStore {
                slot: slot(o.slot),
                kind: o.kind,
                label: o.label.clone(),
                types: self.types(&o.types),
                end: match (&o.start_label, &o.end_label) {
                    (Some(label), _) => Some((Arc::clone(label), Direction::Outgoing)),
                    (None, Some(label)) => Some((Arc::clone(label), Direction::Incoming)),
                    (None, None) => None,
                },
                input: self.build(&o.input)?,
            }),
            Plan::CreateIndex(_)
            | Plan::DropIndex(_)
            | Plan::CreateConstraint(_)
            | Plan::DropConstraint(_) => self.build_schema(operator)?,
            Plan::Create(_) | Plan::Merge(_) | Plan::Set(_) | Plan::Delete(_) | Plan::Foreach(_) => {
                self.build_write(operator)?
            }
            _ => self.build_rows(operator)?,
        })
    }

    fn build_rows(&mut self, operator: &Plan) -> Result<Source, ExecError> {
        Ok(match operator {
            Plan::Filter(o) => {
                self.collect_conditions(operator)?;
                Box::new(Filter { predicate: self.compile(&o.predicate)?, input: self.build(&o.input)? })
            }
            Plan::Projection(o) => Box::new(Projection {
                slots: slots(&o.slots),
                expressions: self.compile_all(&o.expressions)?,
                values: Vec::new(),
                input: self.build(&o.input)?,
            }),
            Plan::Aggregation(o) => self.aggregation(o)?,
            Plan::Distinct(o) => Box::new(Distinct {
                slots: slots(&o.slots),
                seen: FxHashSet::default(),
                input: self.build(&o.input)?,
            }),
            Plan::Sort(o) => Box::new(Sort {
                keys: self.compile_all(&o.keys)?,
                descending: o.descending.clone(),
                limit: self.optional(&o.limit)?,
                presorted: o.presorted,
                dead: slots(&o.dead),
                sorted: None,
                input: self.build(&o.input)?,
            }),
            Plan::Skip(o) => Box::new(Skip {
                count: self.compile(&o.count)?,
                is_skipped: false,
                input: self.build(&o.input)?,
            }),
            Plan::Limit(o) => Box::new(Limit {
                count: self.compile(&o.count)?,
                exhaust: o.exhaust,
                remaining: None,
                buffered: Default::default(),
                input: self.build(&o.input)?,
            }),
            Plan::Unwind(o) => Box::new(Unwind {
                slot: slot(o.slot),
                list: self.compile(&o.list)?,
                items: None,
                lookahead: None,
                input: self.build(&o.input)?,
            }),
            Plan::Union(o) => {
                let inputs: Result<Vec<_>, _> = o.inputs.iter().map(|input| self.build(input)).collect();
                let mappings = o.mappings.iter().map(|mapping| slots(mapping)).collect();
                Box::new(Union { inputs: inputs?, mappings, slots: slots(&o.slots), at: 0 })
            }
            Plan::Apply(o) => self.apply(&o.input, &o.right, ApplyMode::Rows)?,
            Plan::SemiApply(o) => self.apply(&o.input, &o.right, ApplyMode::Semi(!o.anti))?,
            Plan::OptionalApply(o) => self.apply(&o.input, &o.right, ApplyMode::Optional(slots(&o.slots)))?,
            Plan::CartesianProduct(o) => {
                self.join(&o.input, &o.right, slots(&o.right_slots), JoinKeys::default())?
            }
            Plan::HashJoin(o) => {
                let keys = JoinKeys {
                    left: self.compile_all(&o.left_keys)?,
                    right: self.compile_all(&o.right_keys)?,
                };
                self.join(&o.input, &o.right, slots(&o.right_slots), keys)?
            }
            Plan::Eager(o) => Box::new(Eager {
                buffer: Buffer::new(slots(&o.dead)),
                is_full: false,
                input: self.build(&o.input)?,
            }),
            Plan::LoadCsv(o) => Box::new(LoadCsv {
                position_slots: o.position_slots.map(slot),
                slot: slot(o.slot),
                url: self.compile(&o.url)?,
                headers: o.headers,
                delimiter: self.optional(&o.delimiter)?,
                open: None,
                input: self.build(&o.input)?,
            }),
            Plan::RunOnGraph(o) => self.run_on_graph(o)?,
            Plan::ProcedureCall(o) if let (true, [result]) = (o.is_function, &o.yield_slots[..]) => {
                Box::new(FunctionCall {
                    name: Arc::clone(&o.name),
                    arguments: self.compile_all(&o.arguments)?,
                    slot: slot(*result),
                    rows: Default::default(),
                    has_input_ended: false,
                    input: self.build(&o.input)?,
                })
            }
            Plan::ProcedureCall(o) => Box::new(ProcedureCall {
                name: Arc::clone(&o.name),
                arguments: self.compile_all(&o.arguments)?,
                columns: o.yield_columns.clone(),
                slots: slots(&o.yield_slots),
                callee: None,
                cursor: None,
                rows: Default::default(),
                input: self.build(&o.input)?,
            }),
            other => {
                return Err(ExecError::internal(format!("operator {} is not allowed here", other.name())));
            }
        })
    }

    pub(crate) fn id_bounds(&mut self, ids: Option<&plan::IdBounds>) -> Result<IdBounds, ExecError> {
        let Some(plan::IdBounds { lower, upper }) = ids else { return Ok(IdBounds::default()) };
        let mut compile = |bound: &Option<_>| bound.as_ref().map(|bound| self.compile(bound)).transpose();
        Ok(IdBounds { lower: compile(lower)?, upper: compile(upper)? })
    }

    fn aggregation(&mut self, o: &plan::Aggregation) -> Result<Source, ExecError> {
        let mut aggregates = Vec::new();
        for aggregate in &o.aggregates {
            aggregates.push(Aggregate {
                slot: slot(aggregate.slot),
                function: aggregate.function,
                arguments: self.compile_all(&aggregate.arguments)?,
                distinct: aggregate.distinct,
            });
        }
        Ok(Box::new(Aggregation {
            key_slots: slots(&o.key_slots),
            keys: self.compile_all(&o.keys)?,
            aggregates,
            results: None,
            spilled: None,
            input: self.build(&o.input)?,
        }))
    }

    fn apply(&mut self, input: &Plan, right: &Plan, mode: ApplyMode) -> Result<Source, ExecError> {
        Ok(Box::new(Apply { input: self.build(input)?, right: self.build(right)?, mode, is_open: false }))
    }

    fn join(
        &mut self,
        input: &Plan,
        right: &Plan,
        right_slots: Vec<usize>,
        keys: JoinKeys,
    ) -> Result<Source, ExecError> {
        Ok(Box::new(Join::new(self.build(input)?, self.build(right)?, right_slots, keys)))
    }
}

/// Profiles an operator and its subtree. `crate::profile` subtracts the children's measurements.
struct Profiled {
    number: usize,
    source: Source,
}

impl RowOperator for Profiled {
    fn restart(&mut self, context: &mut Context<'_>) {
        self.source.restart(context);
    }

    fn next(
        &mut self,
        row: &mut [samyama_graph::Value],
        context: &mut Context<'_>,
    ) -> Result<bool, ExecError> {
        context.measure(self.number, |context| self.source.next(row, context), |has_row| u64::from(*has_row))
    }

    fn count(
        &mut self,
        row: &mut [samyama_graph::Value],
        context: &mut Context<'_>,
    ) -> Result<u64, ExecError> {
        context.measure(self.number, |context| self.source.count(row, context), |rows| *rows)
    }
}
