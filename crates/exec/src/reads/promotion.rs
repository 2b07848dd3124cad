//! Promotes the reads of a large query to the labels, types and property keys that its plan names. It can then continue in the
//! column runtime, which records nothing.

use std::sync::Arc;

use super::conditions::{ConditionKind, ScanCondition, lookups_of, scan_conditions};
use super::predicates::{Coverage, Domain};
use super::recorder::ReadRecorder;
use super::set::Reads;
use crate::limits::READ_LIST_MAX;
use crate::plan::{CountKind, Expression, NodeIndexSeek, Operator};
use crate::{Parameters, Plan};

pub(crate) fn promote(recorder: &mut ReadRecorder, plan: &Plan, parameters: &Parameters) {
    recorder.is_promoted = true;
    let coverage = Coverage::Keys(plan.names_read.keys.clone().filter(|keys| keys.len() <= READ_LIST_MAX));
    let mut promotion = Promotion { reads: recorder.target(), coverage, parameters };
    match &plan.names_read.types {
        None => promotion.add(Domain::Relationships(None), &[]),
        Some(types) => {
            types.iter().for_each(|name| promotion.add(Domain::Relationships(Some(Arc::clone(name))), &[]))
        }
    }
    promotion.operator(&plan.root().input, Vec::new());
}

struct Promotion<'a> {
    reads: &'a mut Reads,
    coverage: Coverage,
    parameters: &'a Parameters,
}

type PlanCondition<'p> = ScanCondition<&'p Expression>;

impl Promotion<'_> {
    fn add(&mut self, domain: Domain, conditions: &[PlanCondition<'_>]) {
        for lookup in lookups_of(conditions, |value| value.constant_value(self.parameters).cloned()) {
            self.reads.predicates.add(domain.clone(), &lookup, self.coverage.clone(), self.reads.entries_max);
        }
    }

    /// Covers the nodes that are found other than through a relationship. `conditions` come from the filters
    /// above.
    fn operator<'p>(&mut self, operator: &'p Operator, mut conditions: Vec<PlanCondition<'p>>) {
        operator.for_each_expression(&mut |expression| self.expression(expression));
        let labelled = |label| Domain::Nodes(Some(Arc::clone(label)));
        match operator {
            Operator::Filter(filter) => {
                if conditions.is_empty() {
                    conditions = scan_conditions(operator);
                }
                return self.operator(&filter.input, conditions);
            }
            Operator::AllNodesScan(_) | Operator::NodeByIdSeek(_) | Operator::DynamicLabelNodeLookup(_) => {
                self.add(Domain::Nodes(None), &conditions)
            }
            Operator::NodeByLabelScan(scan) => self.add(labelled(&scan.label), &conditions),
            Operator::NodeIndexSeek(seek) => self.add(labelled(&seek.label), &conditions_of(seek)),
            Operator::CountStore(count) if count.kind == CountKind::Nodes => {
                self.add(Domain::Nodes(count.label.clone()), &[])
            }
            Operator::ProcedureCall(_) => self.reads.everything = true,
            _ => {}
        }
        operator.children().into_iter().for_each(|child| self.operator(child, Vec::new()));
    }

    fn expression(&mut self, expression: &Expression) {
        match expression {
            Expression::Subplan { input, .. } => self.operator(input, Vec::new()),
            Expression::Function { name, .. } if &**name == "gds.util.asnode" => {
                self.add(Domain::Nodes(None), &[])
            }
            _ => {}
        }
        expression.for_each_child(&mut |child| self.expression(child));
    }
}

fn conditions_of(seek: &NodeIndexSeek) -> Vec<PlanCondition<'_>> {
    let bounds = [
        (ConditionKind::Lower { is_included: seek.lower_included }, &seek.lower),
        (ConditionKind::Upper { is_included: seek.upper_included }, &seek.upper),
        (ConditionKind::Prefix, &seek.prefix),
    ];
    let bounds = bounds
        .into_iter()
        .filter_map(|(kind, value)| Some((seek.keys.get(seek.equal.len())?, kind, value.as_ref()?)));
    let equalities = seek.keys.iter().zip(&seek.equal).map(|(key, value)| (key, ConditionKind::Equal, value));
    equalities
        .chain(bounds)
        .map(|(key, kind, value)| ScanCondition { key: Arc::clone(key), kind, value })
        .collect()
}
