//! PageRank, ArticleRank, eigenvector centrality and HITS. In each round, a node sums the contributions of
//! its incoming relationships.

use samyama_exec::ExecError;

use crate::adjacency::{OwnedTopology, Topology};
use crate::computation::Computation;
use crate::operands::input;

/// A score divided by a smaller sum of weights could overflow.
const STRENGTH_MIN: f64 = 1e-290;

/// Returns `value` for the `sources`, or for all nodes if there are none, and 0 for the others.
fn initial(mut sources: Vec<usize>, count: usize, value: impl Fn(usize) -> f64) -> Vec<f64> {
    sources.sort_unstable();
    sources.dedup();
    let mut values = vec![if sources.is_empty() { value(count) } else { 0.0 }; count];
    sources.iter().for_each(|source| values[*source] = value(sources.len()));
    values
}

fn strengths(graph: Topology<'_>, job: &Computation<'_>) -> Result<Vec<f64>, ExecError> {
    let mut strengths = vec![0.0; graph.node_count()];
    job.fill(&mut strengths, |node| graph.strength(node))?;
    if strengths.contains(&f64::INFINITY) {
        return Err(job.failed("the sum of the weights of a node is too large for a float"));
    }
    if strengths.iter().any(|strength| *strength > 0.0 && *strength < STRENGTH_MIN) {
        return Err(job.failed("the sum of the weights of a node is too close to 0. Scale the weights"));
    }
    Ok(strengths)
}

fn share(amount: f64, divisor: f64) -> f64 {
    if divisor > 0.0 { amount / divisor } else { 0.0 }
}

input! {
    pub struct PageRank<'a> {
        graph: Topology<'a>,
        damping: f64,
        rounds: usize,
        tolerance: f64,
        sources: Vec<usize>,
        is_article_rank: bool,
    }
}

/// Returns the scores, the number of rounds, and whether the scores converged.
///
/// As in GDS, scores are not normalized and the first round only initializes them. A node propagates its
/// score delta unless it is within the tolerance.
pub fn page_rank(input: PageRank<'_>, job: &Computation<'_>) -> Result<(Vec<f64>, usize, bool), ExecError> {
    let (graph, damping) = (input.graph, input.damping);
    let (count, rounds, tolerance) = (graph.node_count(), input.rounds, input.tolerance);
    job.begin_round(0, rounds)?;
    let reversed = graph.reversed(job)?;
    let incoming = reversed.as_ref().map_or(graph, OwnedTopology::borrow);
    let mut divisors = strengths(graph, job)?;
    if input.is_article_rank {
        let mean = graph.adjacency.relationship_count() as f64 / count as f64;
        divisors.iter_mut().filter(|divisor| **divisor > 0.0).for_each(|divisor| *divisor += mean);
    }
    let mut scores = initial(input.sources, count, |_| 1.0 - damping);
    let mut sent: Vec<_> =
        scores.iter().zip(&divisors).map(|(score, divisor)| share(*score, *divisor)).collect();
    let mut increases = vec![0.0; count];
    for round in 1..rounds {
        job.begin_round(round, rounds)?;
        job.fill(&mut increases, |node| damping * incoming.weighted_sum(node, &sent))?;
        let mut is_active = false;
        for (node, &increase) in increases.iter().enumerate() {
            scores[node] += increase;
            is_active |= increase > tolerance;
            sent[node] = if increase > tolerance { share(increase, divisors[node]) } else { 0.0 };
        }
        if !is_active {
            return Ok((scores, round, true));
        }
    }
    Ok((scores, rounds, false))
}

fn normalize(values: &mut [f64]) {
    let norm = values.iter().map(|value| value * value).sum::<f64>().sqrt();
    values.iter_mut().for_each(|value| *value = share(*value, norm));
}

input! {
    pub struct Eigenvector<'a> {
        graph: Topology<'a>,
        rounds: usize,
        tolerance: f64,
        sources: Vec<usize>,
    }
}

/// Returns the same as [`page_rank`].
///
/// As in GDS, a node keeps its own score in each round, and propagates its score from before normalization.
pub fn eigenvector(
    input: Eigenvector<'_>,
    job: &Computation<'_>,
) -> Result<(Vec<f64>, usize, bool), ExecError> {
    let (graph, rounds, tolerance) = (input.graph, input.rounds, input.tolerance);
    let reversed = graph.reversed(job)?;
    let incoming = reversed.as_ref().map_or(graph, OwnedTopology::borrow);
    let divisors =
        if graph.weights.is_some() { strengths(graph, job)? } else { vec![1.0; graph.node_count()] };
    let mut scores = initial(input.sources, graph.node_count(), |count| 1.0 / count as f64);
    let (mut next, mut sent) = (scores.clone(), vec![0.0; scores.len()]);
    for round in 0..rounds {
        job.begin_round(round, rounds)?;
        job.fill(&mut next, |node| scores[node] + incoming.weighted_sum(node, &sent))?;
        job.fill(&mut sent, |node| share(next[node], divisors[node]))?;
        if next.iter().any(|score| score.is_nan()) {
            return Err(job.failed("a weight is missing. Project the property with a `defaultValue`"));
        }
        normalize(&mut next);
        std::mem::swap(&mut scores, &mut next);
        if round > 0 && scores.iter().zip(&next).all(|(new, old)| (new - old).abs() <= tolerance) {
            return Ok((scores, round, true));
        }
    }
    Ok((scores, rounds, false))
}

input! {
    pub struct Hits<'a> {
        graph: Topology<'a>,
        rounds: usize,
    }
}

/// Returns the authority scores and the hub scores (Kleinberg, 1999).
pub fn hits(input: Hits<'_>, job: &Computation<'_>) -> Result<(Vec<f64>, Vec<f64>), ExecError> {
    let (graph, rounds) = (input.graph, input.rounds);
    let reversed = graph.reversed(job)?;
    let incoming = reversed.as_ref().map_or(graph, OwnedTopology::borrow);
    let (mut authorities, mut hubs) = (vec![1.0; graph.node_count()], vec![1.0; graph.node_count()]);
    let update = |scores: &mut [f64], topology: Topology<'_>, others: &[f64]| {
        job.fill(scores, |node| topology.weighted_sum(node, others)).map(|()| normalize(scores))
    };
    for round in 0..rounds {
        job.begin_round(round, rounds)?;
        update(&mut authorities, incoming, &hubs)?;
        update(&mut hubs, graph, &authorities)?;
    }
    Ok((authorities, hubs))
}
