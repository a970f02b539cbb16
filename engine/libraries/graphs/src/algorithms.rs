//! The driver's side of each algorithm. Results are by the vertices' numbers.

use crate::forest::Forest;
use crate::packets::joined;
use crate::relax::{EXCLUDED, UNDECIDED};
use crate::{MISSING, Rule, Step};

/// Why a pass has failed, in the caller's own type.
pub type Failure = Box<dyn std::error::Error + Send + Sync>;

/// A triangle's task holds the lists of about so many edges at a time.
const TRIANGLE_BUCKET_EDGES: u64 = 1 << 22;
const TRIANGLE_BUCKETS_MIN: u64 = 8;

/// Edges or blocks, wherever they are.
pub trait Graph {
    /// Runs the steps one after the other, and hands over each row of the last.
    fn pass(&self, steps: Vec<Step>, each: &mut dyn FnMut(&[u32])) -> Result<(), Failure>;
}

/// A graph's blocks, with the result of [`count`].
#[derive(Clone, Copy)]
pub struct Adjacency<'a> {
    pub blocks: &'a dyn Graph,
    /// With sources as neighbours these are the out-degrees, and the other way round.
    pub counts: &'a [u32],
}

impl Adjacency<'_> {
    fn vertices(&self) -> u32 {
        self.counts.len() as u32
    }

    fn own_numbers(&self) -> Vec<u32> {
        (0..self.vertices()).collect()
    }

    /// For each vertex the sum of `rank ÷ out-degree` over its sources.
    fn inflow(&self, ranks: &[f64], width: usize) -> Result<Vec<f64>, Failure> {
        let mut values = ranks.to_vec();
        for (own, degree) in values.chunks_mut(width).zip(self.counts) {
            own.iter_mut().for_each(|rank| *rank *= 1.0 / f64::from(*degree));
        }
        let mut sums = vec![0.0; ranks.len()];
        self.blocks.pass(vec![Step::Sum { width: width as u32, values }], &mut |words| {
            let places = sums[words[0] as usize * width..].iter_mut();
            places.zip(joined(&words[1..])).for_each(|(sum, bits)| *sum = f64::from_bits(bits));
        })?;
        Ok(sums)
    }

    /// Runs `step` until it changes no value, or `most` times.
    fn repeat(
        &self,
        mut values: Vec<u32>,
        most: u32,
        step: &dyn Fn(Vec<u32>) -> Step,
    ) -> Result<Vec<u32>, Failure> {
        for _ in 0..most {
            let mut has_changed = false;
            self.blocks.pass(vec![step(values.clone())], &mut |pairs| {
                has_changed = true;
                pairs.as_chunks().0.iter().for_each(|[place, value]| values[*place as usize] = *value);
            })?;
            if !has_changed {
                break;
            }
        }
        Ok(values)
    }

    fn relax(&self, rule: Rule, values: Vec<u32>) -> Result<Vec<u32>, Failure> {
        self.repeat(values, u32::MAX, &|values| Step::Relax { rule, values })
    }
}

fn add_counts(graph: &dyn Graph, steps: Vec<Step>, places: u32) -> Result<Vec<u64>, Failure> {
    let mut counts = vec![0; places as usize];
    graph.pass(steps, &mut |words| {
        let places = counts[words[0] as usize..].iter_mut();
        places.zip(joined(&words[1..])).for_each(|(count, more)| *count += more);
    })?;
    Ok(counts)
}

/// How often each vertex is a neighbour.
pub fn count(blocks: &dyn Graph, vertices: u32) -> Result<Vec<u32>, Failure> {
    let counts = add_counts(blocks, vec![Step::Count { vertices }], vertices)?;
    Ok(counts.into_iter().map(u32::try_from).collect::<Result<_, _>>()?)
}

/// The ranks sum to the number of vertices, or with a source to 1. That is at most one, and may be [`MISSING`]. The neighbours
/// are the sources of edges.
pub fn page_rank(
    graph: Adjacency<'_>,
    reset: f64,
    sources: &[u32],
    iterations: u32,
) -> Result<Vec<f64>, Failure> {
    let starts = starts(graph.counts.len(), sources);
    let mut ranks = starts.clone();
    for _ in 0..iterations {
        ranks = damped(graph.inflow(&ranks, 1)?, reset, &starts);
    }
    Ok(normalized(ranks, sources))
}

/// Each vertex gets a rank for each of `sources`.
///
/// GraphX hands a vertex's vector to its edges only when it has changed, and compares only up to the old vector's last entry. So a
/// first rank travels one iteration late, and not at all if it never changes again. The numbers are
/// GraphFrames', and even their limit may differ from that of [`page_rank`].
pub fn parallel_page_rank(
    graph: Adjacency<'_>,
    reset: f64,
    sources: &[u32],
    iterations: u32,
) -> Result<Vec<f64>, Failure> {
    let (width, starts) = (sources.len().max(1), starts(graph.counts.len(), sources));
    let (mut ranks, mut handed) = (starts.clone(), starts.clone());
    for _ in 0..iterations {
        let next = damped(graph.inflow(&handed, width)?, reset, &starts);
        for ((old, new), handed) in ranks.chunks(width).zip(next.chunks(width)).zip(handed.chunks_mut(width))
        {
            if old.iter().rposition(|rank| *rank != 0.0).is_some_and(|last| old[..=last] != new[..=last]) {
                handed.copy_from_slice(new);
            }
        }
        ranks = next;
    }
    Ok(normalized(ranks, sources))
}

fn damped(mut inflow: Vec<f64>, reset: f64, starts: &[f64]) -> Vec<f64> {
    inflow.iter_mut().zip(starts).for_each(|(rank, start)| *rank = reset * start + (1.0 - reset) * *rank);
    inflow
}

/// As [`page_rank`], but a vertex hands on what it has gained, while that is more than `tolerance`.
pub fn page_rank_until(
    graph: Adjacency<'_>,
    reset: f64,
    sources: &[u32],
    tolerance: f64,
) -> Result<Vec<f64>, Failure> {
    let mut ranks = starts(graph.counts.len(), sources);
    if sources.is_empty() {
        // GraphX rounds this way, and the first comparison with the tolerance may depend on it.
        ranks.fill((1.0 - reset) * (reset / (1.0 - reset)));
    }
    let mut gains = ranks.clone();
    loop {
        for (gain, degree) in gains.iter_mut().zip(graph.counts) {
            *gain = if *gain > tolerance && *degree > 0 { *gain } else { 0.0 };
        }
        if gains.iter().all(|gain| *gain == 0.0) {
            return Ok(normalized(ranks, sources));
        }
        gains = graph.inflow(&gains, 1)?;
        for (rank, gain) in ranks.iter_mut().zip(&mut gains) {
            let new = *rank + (1.0 - reset) * *gain;
            (*rank, *gain) = (new, new - *rank);
        }
    }
}

fn starts(vertices: usize, sources: &[u32]) -> Vec<f64> {
    if sources.is_empty() { vec![1.0; vertices] } else { lanes(vertices, sources, 1.0, 0.0) }
}

/// A value for each vertex and each of `marked`: `own` where they are the same.
fn lanes<T: Copy>(vertices: usize, marked: &[u32], own: T, other: T) -> Vec<T> {
    let mut values = vec![other; vertices * marked.len()];
    for (lane, vertex) in marked.iter().enumerate().filter(|(_, vertex)| **vertex != MISSING) {
        values[*vertex as usize * marked.len() + lane] = own;
    }
    values
}

/// Vertices without outgoing edges lose rank, so the sum is put right at the end.
fn normalized(mut ranks: Vec<f64>, sources: &[u32]) -> Vec<f64> {
    let (width, total) = if sources.is_empty() { (1, ranks.len() as f64) } else { (sources.len(), 1.0) };
    for lane in 0..width {
        let factor = total / ranks.iter().skip(lane).step_by(width).sum::<f64>();
        ranks.iter_mut().skip(lane).step_by(width).for_each(|rank| *rank *= factor);
    }
    ranks
}

/// The smallest vertex of each vertex's component, from one pass over the edges.
pub fn components(edges: &dyn Graph, vertices: u32) -> Result<Vec<u32>, Failure> {
    let mut forest = Forest::new(vertices);
    edges.pass(vec![Step::Forest { vertices }], &mut |links| forest.join(links))?;
    Ok(forest.roots())
}

/// The smallest vertex that is at most `hops` away.
pub fn smallest_within(graph: Adjacency<'_>, hops: u32) -> Result<Vec<u32>, Failure> {
    graph.repeat(graph.own_numbers(), hops, &|labels| Step::Smallest { labels })
}

/// Each vertex takes the most frequent label around it, all at once.
pub fn label_propagation(graph: Adjacency<'_>, iterations: u32) -> Result<Vec<u32>, Failure> {
    graph.repeat(graph.own_numbers(), iterations, &|labels| Step::MostFrequent { labels })
}

/// For each vertex and landmark the hops along neighbours, or [`MISSING`].
pub fn distances(graph: Adjacency<'_>, landmarks: &[u32]) -> Result<Vec<u32>, Failure> {
    if landmarks.is_empty() {
        return Ok(Vec::new());
    }
    let rule = Rule::Distance { width: landmarks.len() as u32 };
    graph.relax(rule, lanes(graph.counts.len(), landmarks, 0, MISSING))
}

/// The neighbours are those of both sides.
pub fn cores(graph: Adjacency<'_>) -> Result<Vec<u32>, Failure> {
    graph.relax(Rule::Core, graph.counts.to_vec())
}

/// Whether each vertex is in the set. The graph is simple.
pub fn independent_set(graph: Adjacency<'_>, seed: u64) -> Result<Vec<bool>, Failure> {
    let states = graph.relax(Rule::Independent { seed }, vec![UNDECIDED; graph.counts.len()])?;
    Ok(states.into_iter().map(|state| state != EXCLUDED).collect())
}

/// For each vertex the sides of triangles that lead to a vertex of higher rank, and those that lead to one of lower rank. Together
/// they are twice its triangles. The graph is simple.
pub fn triangle_sides(graph: Adjacency<'_>, ranks: Vec<u32>) -> Result<[Vec<i64>; 2], Failure> {
    let edges = graph.counts.iter().map(|degree| u64::from(*degree)).sum::<u64>() / 2;
    let buckets = (edges / TRIANGLE_BUCKET_EDGES).max(TRIANGLE_BUCKETS_MIN) as u32;
    let steps =
        vec![Step::Orient { buckets, degrees: graph.counts.to_vec() }, Step::Intersect { buckets, ranks }];
    let counts = add_counts(graph.blocks, steps, 2 * graph.vertices())?;
    Ok([0, 1].map(|lane| counts.iter().skip(lane).step_by(2).map(|count| count.cast_signed()).collect()))
}

/// The smallest vertex of each vertex's strongly connected component.
///
/// A round removes the vertices that lie on no path between cycles, colours the others with the smallest vertex that reaches them,
/// and removes those that reach the vertex of their colour. As in GraphX, `iterations` allows one round less than it says, and
/// a vertex that is left over is its own component.
pub fn strong_components(
    sources: Adjacency<'_>,
    targets: Adjacency<'_>,
    iterations: u32,
) -> Result<Vec<u32>, Failure> {
    let mut components = sources.own_numbers();
    let mut left = components.clone();
    for ((vertex, outgoing), incoming) in left.iter_mut().zip(sources.counts).zip(targets.counts) {
        if *outgoing == 0 || *incoming == 0 {
            *vertex = MISSING;
        }
    }
    let is_done = |left: &[u32]| left.iter().all(|vertex| *vertex == MISSING);
    for _ in 1..iterations {
        for side in [sources, targets] {
            if !is_done(&left) {
                left = side.relax(Rule::Trim, left)?;
            }
        }
        if is_done(&left) {
            break;
        }
        let mut marks = sources.relax(Rule::Smallest, left.clone())?;
        for (vertex, colour) in (0..).zip(&mut marks).filter(|(_, colour)| **colour != MISSING) {
            *colour = *colour * 2 + u32::from(*colour != vertex);
        }
        for (vertex, mark) in targets.relax(Rule::Reach, marks)?.into_iter().enumerate() {
            if mark % 2 == 0 {
                (components[vertex], left[vertex]) = (mark / 2, MISSING);
            }
        }
    }
    Ok(components)
}
