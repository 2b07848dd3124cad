//! Personalized PageRank without a projection. It iterates like `gds.pageRank`, but visits only nodes that
//! receive a score.

use std::collections::BTreeMap;

use samyama_exec::procedure::ProcedureContext;
use samyama_exec::{Entity, ExecError, Read};
use samyama_graph::{NodeId, Value};

use super::options::RelationshipFilter;
use crate::entities::nodes_in;
use crate::native::{Native, OpenResult, failed, rows};
use crate::option_map::OptionMap;

pub const PROCEDURES: &[Native] = &[Native {
    signature: "samyama.personalizedPageRank(sourceNodes :: ANY, config = {} :: MAP) :: (node :: NODE, score :: FLOAT)",
    description: "The scores of gds.pageRank with `sourceNodes`, without a projection, and only for the nodes that \
         they reach. `config`: `relationshipFilter` ('>'), `relationshipWeightProperty`, `dampingFactor` \
         (0.85), `maxIterations` (20), `tolerance` (0.0001). In each iteration, fewer than 1 / `tolerance` \
         nodes per source propagate a score.",
    ..Native::read(page_rank)
}];

fn page_rank(arguments: &[Value], context: &mut dyn ProcedureContext) -> OpenResult {
    let mut options = OptionMap::new(&arguments[1], context);
    let filter = RelationshipFilter::parse(options.string("relationshipFilter")?.as_deref().unwrap_or(">"));
    let (weight_key, rounds) =
        (options.string("relationshipWeightProperty")?, options.count("maxIterations", 20)?);
    let fraction = |value: &Value| value.as_f64().filter(|number| (0.0..1.0).contains(number));
    let damping = options.read("dampingFactor", "at least 0 and less than 1", fraction)?.unwrap_or(0.85);
    let tolerance = options.read("tolerance", "at least 0 and less than 1", fraction)?.unwrap_or(1e-4);
    options.finish()?;
    let mut scores: BTreeMap<_, _> =
        nodes_in(&arguments[0], context)?.into_iter().map(|node| (node, 1.0 - damping)).collect();
    let mut increases = scores.clone();
    for _ in 1..rounds {
        for (node, increase) in std::mem::take(&mut increases) {
            let edges = weighted_edges(node, &filter, weight_key.as_deref(), context)?;
            let total: f64 = edges.iter().map(|(_, weight)| weight).sum();
            for (target, weight) in edges {
                *increases.entry(target).or_default() += damping * increase * (weight / total);
            }
        }
        increases.iter().for_each(|(node, increase)| *scores.entry(*node).or_default() += increase);
        increases.retain(|_, increase| *increase > tolerance);
        if increases.is_empty() {
            break;
        }
    }
    context.ensure_memory(scores.len() * 4 * size_of::<Value>())?;
    let mut ranked = Vec::from_iter(scores);
    ranked.sort_by(|(_, a), (_, b)| b.total_cmp(a));
    rows(ranked.into_iter().map(|(node, score)| vec![Value::Node(node), Value::Float(score)]).collect())
}

/// Returns the target and the weight of each relationship whose weight is not 0.
fn weighted_edges(
    node: NodeId,
    filter: &RelationshipFilter,
    weight_key: Option<&str>,
    context: &mut dyn ProcedureContext,
) -> Result<Vec<(NodeId, f64)>, ExecError> {
    let mut edges = Vec::new();
    for step in filter.steps(node, context)? {
        context.step()?;
        let Some(name) = weight_key else {
            edges.push((step.node, 1.0));
            continue;
        };
        let graph = context.graph_for(Read::Content(Entity::Relationship(step.relationship)));
        let weight = graph
            .property_key(name)
            .and_then(|key| graph.relationship_property(step.relationship, key).as_f64());
        let invalid = || failed(context, &format!("each relationship needs a `{name}` from 0 to 1e150"));
        let weight = weight.filter(|weight| (0.0..=1e150).contains(weight)).ok_or_else(invalid)?;
        edges.extend((weight > 0.0).then_some((step.node, weight)));
    }
    Ok(edges)
}
