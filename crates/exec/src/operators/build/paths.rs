//! Builds the operators for paths that can have more than one relationship.

use super::{OperatorBuilder, slot, slots};
use crate::ExecError;
use crate::operators::Source;
use crate::operators::paths::bound::Bound;
use crate::operators::paths::repeat::Repeat;
use crate::operators::paths::select::SelectPaths;
use crate::operators::paths::shortest::Shortest;
use crate::operators::paths::stateful::{Automaton, Segment, StatefulShortest, Transition};
use crate::operators::paths::var_length::{VarLength, VarLengthSearch};
use crate::operators::walk::Hop;
use crate::plan::{self, Operator as Plan};

impl OperatorBuilder<'_> {
    pub(super) fn build_path(&mut self, operator: &Plan) -> Result<Source, ExecError> {
        Ok(match operator {
            Plan::VarLengthExpand(o) => self.var_length(o, true)?,
            Plan::BoundRelationships(o) => Box::new(Bound {
                relationship: slot(o.relationship),
                is_list: o.is_list,
                start: slot(o.start),
                start_bound: o.start_bound,
                end: slot(o.end),
                end_bound: o.end_bound,
                walk: self.walk(&o.types, o.direction),
                min: o.min,
                max: o.max.unwrap_or(u64::MAX),
                exclude: slots(&o.exclude),
                pairs: Vec::new(),
                input: self.build(&o.input)?,
            }),
            Plan::ShortestPath(o) => Box::new(Shortest {
                from: slot(o.from),
                relationships: slot(o.relationships),
                to: slot(o.to),
                walk: self.walk(&o.types, o.direction),
                min: o.min,
                max: o.max.unwrap_or(u64::MAX),
                all: o.all,
                hop: self.hop(o.hop, &o.predicate)?,
                longer: o.longer,
                some: self.compile_all(&o.some)?,
                longest: self.compile_all(&o.longest)?,
                paths: None,
                others: None,
                input: self.build(&o.input)?,
            }),
            Plan::Repeat(o) => {
                let input = self.build(&o.input)?;
                Box::new(Repeat {
                    input,
                    body: self.build(&o.body)?,
                    from: slot(o.from),
                    to: slot(o.to),
                    into: o.into,
                    inner_start: slot(o.inner_start),
                    inner_end: slot(o.inner_end),
                    inner_relationships: slots(&o.inner_relationships),
                    relationships: slot(o.relationships),
                    inner: slots(&o.inner),
                    groups: slots(&o.groups),
                    min: o.min,
                    max: o.max.unwrap_or(u64::MAX),
                    mode: o.mode,
                    search: Default::default(),
                })
            }
            Plan::SelectPaths(o) => Box::new(SelectPaths {
                length: self.compile(&o.length)?,
                slot: slot(o.slot),
                shortest: None,
                input: self.build(&o.input)?,
            }),
            Plan::StatefulShortestPath(o) => self.stateful(o)?,
            other => return Err(ExecError::internal(format!("operator {} has no paths", other.name()))),
        })
    }

    pub(super) fn var_length(
        &mut self,
        o: &plan::VarLengthExpand,
        writes_list: bool,
    ) -> Result<Source, ExecError> {
        Ok(Box::new(VarLength {
            from: slot(o.from),
            relationships: writes_list.then_some(slot(o.relationships)),
            to: slot(o.to),
            walk: self.walk(&o.types, o.direction),
            min: o.min,
            max: o.max.unwrap_or(u64::MAX),
            into: o.into,
            exclude: slots(&o.exclude),
            hop: self.hop(o.hop, &o.predicate)?,
            longest: self.compile_all(&o.longest)?,
            distinct_ends: o.distinct_ends,
            search: VarLengthSearch::default(),
            input: self.build(&o.input)?,
        }))
    }

    fn stateful(&mut self, o: &plan::StatefulShortestPath) -> Result<Source, ExecError> {
        let segments = o.segments.iter().map(|segment| self.segment(segment)).collect::<Result<_, _>>()?;
        Ok(Box::new(StatefulShortest {
            from: slot(o.from),
            to: o.segments.last().filter(|_| o.into).map(|last| slot(last.end)),
            automaton: Automaton::new(segments, o.reversed),
            count: self.compile(&o.count)?,
            groups: o.groups,
            predicate: self.optional(&o.predicate)?,
            longest: self.compile_all(&o.longest)?,
            lengths_only: o.lengths_only,
            mode: o.mode,
            search: None,
            input: self.build(&o.input)?,
        }))
    }

    fn segment(&mut self, o: &plan::PathSegment) -> Result<Segment, ExecError> {
        let mut steps = Vec::new();
        for step in &o.steps {
            steps.push(Transition {
                slots: [step.start, step.relationship, step.end].map(slot),
                walks: [step.direction, step.direction.reversed()]
                    .map(|direction| self.walk(&step.types, direction)),
                predicate: self.optional(&step.predicate)?,
            });
        }
        Ok(Segment {
            steps,
            min: o.min,
            max: o.max,
            relationships: slot(o.relationships),
            is_list: o.is_list,
            inner: slots(&o.inner),
            groups: slots(&o.groups),
            predicate: self.optional(&o.predicate)?,
            end: slot(o.end),
            end_predicate: self.optional(&o.end_predicate)?,
        })
    }

    fn hop(
        &mut self,
        slot: Option<u32>,
        predicate: &Option<plan::Expression>,
    ) -> Result<Option<Hop>, ExecError> {
        match (slot, predicate) {
            (Some(slot), Some(predicate)) => {
                Ok(Some(Hop { slot: slot as usize, predicate: self.compile(predicate)? }))
            }
            _ => Ok(None),
        }
    }
}
