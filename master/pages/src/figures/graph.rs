//! Where the stages of a job stand when they are drawn: each below those it reads.
//!
//! Layers by longest path from the result, so that in a tree no line passes behind a stage. Within a layer by the mean place of the readers
//! (one sweep of the barycentre method of Sugiyama, Tagawa and Toda, 1981).

use firesteel_proto::v1::JobProgress;
use std::collections::{BTreeMap, BTreeSet};

/// More would be a drawing that nobody can read.
pub const STAGES_MAX: usize = 120;

/// A stage's place: row and column, both from 0.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Node {
    pub stage: u32,
    pub row: usize,
    pub column: usize,
}

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Graph {
    pub nodes: Vec<Node>,
    /// From the stage that is read to the one that reads, by their positions in `nodes`.
    pub edges: Vec<(usize, usize)>,
    pub rows: usize,
    pub columns: usize,
}

/// `None` where nothing is known of who reads what, or where there is too much to draw. What a driver tells is not believed:
/// stages that it has not named and circles are left out.
pub fn layout(job: &JobProgress) -> Option<Graph> {
    let known: BTreeSet<u32> = job.stages.iter().map(|stage| stage.id).collect();
    if job.stages.len() > STAGES_MAX || known.len() != job.stages.len() {
        return None;
    }
    let inputs: BTreeMap<u32, BTreeSet<u32>> = job
        .stages
        .iter()
        .map(|stage| {
            let inputs = stage.inputs.iter().copied();
            (stage.id, inputs.filter(|id| known.contains(id) && *id != stage.id).collect())
        })
        .collect();
    if inputs.values().all(BTreeSet::is_empty) {
        return None;
    }
    let readers_of =
        |id: &u32| inputs.iter().filter(|(_, read)| read.contains(id)).map(|(reader, _)| *reader).collect();
    let readers: BTreeMap<u32, BTreeSet<u32>> = known.iter().map(|id| (*id, readers_of(id))).collect();
    let rows_of = rows(&readers)?;
    let rows = rows_of.values().max()? + 1;
    let mut column_of: BTreeMap<u32, usize> = BTreeMap::new();
    let (mut nodes, mut columns) = (Vec::new(), 0);
    for row in 0..rows {
        let mut here: Vec<u32> =
            rows_of.iter().filter(|(_, at)| **at == row).map(|(stage, _)| *stage).collect();
        let mean = |stage: &u32| {
            let read: Vec<usize> = readers
                .get(stage)
                .into_iter()
                .flatten()
                .filter_map(|id| column_of.get(id).copied())
                .collect();
            // In thousandths, so that it can be compared.
            (!read.is_empty()).then(|| read.iter().sum::<usize>() * 1000 / read.len())
        };
        here.sort_by_key(|stage| (mean(stage), *stage));
        for (column, stage) in here.into_iter().enumerate() {
            column_of.insert(stage, column);
            columns = columns.max(column + 1);
            nodes.push(Node { stage, row: rows - 1 - row, column });
        }
    }
    let position: BTreeMap<u32, usize> =
        nodes.iter().enumerate().map(|(at, node)| (node.stage, at)).collect();
    let edges = inputs
        .iter()
        .flat_map(|(reader, read)| read.iter().map(move |id| (id, reader)))
        .filter_map(|(from, to)| Some((*position.get(from)?, *position.get(to)?)))
        .collect();
    Some(Graph { nodes, edges, rows, columns })
}

/// The longest way from a stage that reads nothing; `None` where stages read in a circle.
pub fn rows(inputs: &BTreeMap<u32, BTreeSet<u32>>) -> Option<BTreeMap<u32, usize>> {
    let mut rows: BTreeMap<u32, usize> = BTreeMap::new();
    // Each round places at least one, or none ever will be.
    while rows.len() < inputs.len() {
        let placed: Vec<(u32, usize)> = inputs
            .iter()
            .filter(|(stage, _)| !rows.contains_key(stage))
            .filter_map(|(stage, read)| {
                let behind = read.iter().map(|id| rows.get(id).map(|at| at + 1));
                behind.collect::<Option<Vec<_>>>().map(|all| (*stage, all.into_iter().max().unwrap_or(0)))
            })
            .collect();
        if placed.is_empty() {
            return None;
        }
        rows.extend(placed);
    }
    Some(rows)
}
