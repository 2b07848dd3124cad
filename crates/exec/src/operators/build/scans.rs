//! Builds node scans and index seeks.

use std::sync::Arc;

use super::{OperatorBuilder, slot};
use crate::ExecError;
use crate::operators::Source;
use crate::operators::scans::index_cursor::IndexCursor;
use crate::operators::scans::relationship_seek::RelationshipIndexSeek;
use crate::operators::scans::scan::{NodeScan, NodeSelection};
use crate::operators::scans::seek::{IndexSeek, Predicates};
use crate::plan::{self, Operator as Plan};
use crate::reads::conditions::{ScanCondition, scan_conditions};

impl OperatorBuilder<'_> {
    /// Compiles the conditions of a chain of filters for the node scan below it.
    pub(super) fn collect_conditions(&mut self, filter: &Plan) -> Result<(), ExecError> {
        if self.records_conditions && self.external_input.is_none() && self.conditions.is_empty() {
            for ScanCondition { key, kind, value } in scan_conditions(filter) {
                let value = self.compile(value)?;
                self.conditions.push(ScanCondition { key, kind, value });
            }
        }
        Ok(())
    }

    pub(super) fn node_scan(
        &mut self,
        input: &Plan,
        node: u32,
        label: Option<&Arc<str>>,
        ids: Option<&plan::IdBounds>,
    ) -> Result<Source, ExecError> {
        let conditions = std::mem::take(&mut self.conditions);
        let nodes = NodeSelection::Scan(label.cloned(), self.id_bounds(ids)?);
        let mut scan = NodeScan::new(self.build(input)?, slot(node), nodes);
        scan.conditions = conditions;
        Ok(Box::new(scan))
    }

    /// Compiles the predicates of an index seek. `bounds` holds the lower and the upper bound, each with a
    /// flag that says whether the range includes the bound.
    fn predicates(
        &mut self,
        equal: &[plan::Expression],
        in_list: &Option<plan::Expression>,
        bounds: [(&Option<plan::Expression>, bool); 2],
        [prefix, fragment, area]: [&Option<plan::Expression>; 3],
    ) -> Result<Predicates, ExecError> {
        let [(lower, lower_included), (upper, upper_included)] = bounds;
        Ok(Predicates {
            equal: self.compile_all(equal)?,
            in_list: self.optional(in_list)?,
            lower: self.optional(lower)?.map(|bound| (bound, lower_included)),
            upper: self.optional(upper)?.map(|bound| (bound, upper_included)),
            prefix: self.optional(prefix)?,
            fragment: self.optional(fragment)?,
            area: self.optional(area)?,
        })
    }

    pub(super) fn index_seek(&mut self, o: &plan::NodeIndexSeek) -> Result<Source, ExecError> {
        let bounds = [(&o.lower, o.lower_included), (&o.upper, o.upper_included)];
        let predicates = self.predicates(&o.equal, &o.in_list, bounds, [&o.prefix, &o.fragment, &o.area])?;
        Ok(Box::new(IndexSeek {
            slot: slot(o.slot),
            label: Arc::clone(&o.label),
            keys: o.keys.as_slice().into(),
            predicates,
            descending: o.descending,
            cursor: IndexCursor::default(),
            input: self.build(&o.input)?,
        }))
    }

    pub(super) fn relationship_seek(&mut self, o: &plan::RelationshipIndexSeek) -> Result<Source, ExecError> {
        let bounds = [(&o.lower, o.lower_included), (&o.upper, o.upper_included)];
        let predicates = self.predicates(&o.equal, &o.in_list, bounds, [&o.prefix, &o.fragment, &o.area])?;
        Ok(Box::new(RelationshipIndexSeek {
            relationship: slot(o.relationship),
            start: slot(o.start),
            end: slot(o.end),
            type_name: Arc::clone(&o.type_name),
            direction: o.direction,
            keys: o.keys.as_slice().into(),
            predicates,
            cursor: IndexCursor::default(),
            descending: o.descending,
            reversed: None,
            input: self.build(&o.input)?,
        }))
    }
}
