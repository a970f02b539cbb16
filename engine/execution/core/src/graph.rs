//! From a specification to a graph in which every stage knows its neighbours.

use crate::spec::MAX_TASKS;
use crate::{InputKind, JobSpec, StageId, WorkerKey};
use std::collections::{BTreeMap, BTreeSet};

/// One end of an edge, seen from the other.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Edge {
    /// Index of the stage at the far end.
    pub stage: usize,
    pub kind: InputKind,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Node {
    pub id: StageId,
    pub tasks: u32,
    pub asks: bool,
    pub has_effects: bool,
    pub repeatable: bool,
    pub near: Vec<Option<WorkerKey>>,
    pub result: bool,
    pub inputs: Vec<Edge>,
    /// Stages that must have ended once before this one starts.
    pub after: Vec<usize>,
    pub consumers: Vec<Edge>,
}

/// Producers before consumers.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Graph(pub Vec<Node>);

impl Graph {
    /// Says in words what is wrong with a specification that cannot be run to its end.
    pub fn of(spec: &JobSpec) -> Result<Self, String> {
        let mut place = BTreeMap::new();
        for (n, stage) in spec.stages.iter().enumerate() {
            if place.insert(stage.id, n).is_some() {
                return Err(format!("{} is there twice", stage.id));
            }
            if stage.tasks == 0 {
                return Err(format!("{} has no tasks", stage.id));
            }
            if stage.tasks > MAX_TASKS {
                return Err(format!("{} has {} tasks, more than {MAX_TASKS}", stage.id, stage.tasks));
            }
            if !stage.near.is_empty() && stage.near.len() != stage.tasks as usize {
                return Err(format!(
                    "{} has {} tasks and {} places",
                    stage.id,
                    stage.tasks,
                    stage.near.len()
                ));
            }
        }
        let find = |id: StageId, by: &str, does: &str| {
            place.get(&id).copied().ok_or_else(|| format!("{by} {does} {id}, which is not there"))
        };
        let mut inputs = vec![Vec::new(); spec.stages.len()];
        let mut after = vec![Vec::new(); spec.stages.len()];
        for (n, stage) in spec.stages.iter().enumerate() {
            let by = stage.id.to_string();
            for input in &stage.inputs {
                inputs[n].push(Edge { stage: find(input.stage, &by, "reads")?, kind: input.kind });
            }
            for &earlier in &stage.after {
                after[n].push(find(earlier, &by, "waits for")?);
            }
        }
        let mut result = vec![false; spec.stages.len()];
        for &id in &spec.results {
            result[find(id, "the driver", "reads")?] = true;
        }
        if spec.results.is_empty() {
            return Err("the driver reads no stage".to_owned());
        }

        let order = order(&inputs, &after).map_err(|n| format!("{} depends on itself", spec.stages[n].id))?;
        let mut graph = Self::sorted(spec, &inputs, &after, &result, &order);
        for node in &mut graph.0 {
            if !node.result && node.consumers.is_empty() {
                return Err(format!("nobody reads {}", node.id));
            }
            if node.result && node.asks {
                return Err(format!("{} is a result, so that it cannot have more tasks", node.id));
            }
            node.consumers.sort_by_key(|edge| edge.stage);
        }
        Ok(graph)
    }

    fn sorted(
        spec: &JobSpec,
        inputs: &[Vec<Edge>],
        after: &[Vec<usize>],
        result: &[bool],
        order: &[usize],
    ) -> Self {
        let mut new_index = vec![0; order.len()];
        for (new, &old) in order.iter().enumerate() {
            new_index[old] = new;
        }
        let mut nodes: Vec<Node> = Vec::new();
        for (new, &old) in order.iter().enumerate() {
            let stage = &spec.stages[old];
            let inputs: Vec<Edge> =
                inputs[old].iter().map(|edge| Edge { stage: new_index[edge.stage], ..*edge }).collect();
            for edge in &inputs {
                nodes[edge.stage].consumers.push(Edge { stage: new, ..*edge });
            }
            nodes.push(Node {
                id: stage.id,
                tasks: stage.tasks,
                asks: stage.asks,
                has_effects: stage.has_effects,
                repeatable: stage.repeatable,
                near: stage.near.clone(),
                result: result[old],
                inputs,
                after: after[old].iter().map(|&stage| new_index[stage]).collect(),
                consumers: Vec::new(),
            });
        }
        Self(nodes)
    }
}

/// Stages in an order in which each follows all that it reads or waits for; the first possible one first (Kahn). `Err`: a
/// stage that never comes, because of a cycle.
fn order(inputs: &[Vec<Edge>], after: &[Vec<usize>]) -> Result<Vec<usize>, usize> {
    let mut later = vec![Vec::new(); inputs.len()];
    let mut missing = vec![0usize; inputs.len()];
    for (n, (edges, after)) in inputs.iter().zip(after).enumerate() {
        for earlier in edges.iter().map(|edge| edge.stage).chain(after.iter().copied()) {
            later[earlier].push(n);
            missing[n] += 1;
        }
    }
    let mut ready: BTreeSet<usize> = (0..inputs.len()).filter(|&n| missing[n] == 0).collect();
    let mut order = Vec::with_capacity(inputs.len());
    while let Some(n) = ready.pop_first() {
        order.push(n);
        for &next in &later[n] {
            missing[next] -= 1;
            if missing[next] == 0 {
                ready.insert(next);
            }
        }
    }
    match missing.iter().position(|&missing| missing > 0) {
        Some(n) => Err(n),
        None => Ok(order),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Input, JobId, StageSpec};

    fn spec(edges: &[(u32, u32)], stages: u32, results: &[u32]) -> JobSpec {
        let stage = |id: u32| StageSpec {
            id: StageId(id),
            tasks: 2,
            inputs: edges
                .iter()
                .filter(|edge| edge.1 == id)
                .map(|&(from, _)| Input { stage: StageId(from), kind: InputKind::Shuffle })
                .collect(),
            after: Vec::new(),
            asks: false,
            repeatable: true,
            has_effects: false,
            near: Vec::new(),
        };
        JobSpec {
            id: JobId(1),
            pool: String::new(),
            stages: (0..stages).map(stage).collect(),
            results: results.iter().map(|&id| StageId(id)).collect(),
        }
    }

    #[test]
    fn producers_come_first() {
        let Graph(nodes) = Graph::of(&spec(&[(2, 0), (1, 2), (3, 2)], 4, &[0])).unwrap();
        assert_eq!(nodes.iter().map(|node| node.id.0).collect::<Vec<_>>(), [1, 3, 2, 0]);
        assert_eq!(nodes[2].inputs.iter().map(|edge| edge.stage).collect::<Vec<_>>(), [0, 1]);
        assert_eq!(nodes[0].consumers.iter().map(|edge| edge.stage).collect::<Vec<_>>(), [2]);
    }

    #[test]
    fn what_could_never_end_is_refused() {
        for (edges, stages, results, why) in [
            (vec![(0, 1), (1, 0)], 2, vec![1], "depends on itself"),
            (vec![(0, 0)], 1, vec![0], "depends on itself"),
            (vec![], 1, vec![], "reads no stage"),
            (vec![], 2, vec![0], "nobody reads stage 1"),
            (vec![], 1, vec![7], "which is not there"),
            (vec![(9, 0)], 1, vec![0], "which is not there"),
        ] {
            let error = Graph::of(&spec(&edges, stages, &results)).unwrap_err();
            assert!(error.contains(why), "{edges:?}: {error}");
        }
    }

    #[test]
    fn a_stage_may_wait_for_one_that_it_does_not_read() {
        let mut job = spec(&[(0, 2), (1, 2)], 3, &[2]);
        job.stages[0].after = vec![StageId(1)];
        let Graph(nodes) = Graph::of(&job).unwrap();
        assert_eq!(nodes.iter().map(|node| node.id.0).collect::<Vec<_>>(), [1, 0, 2]);
        assert_eq!(nodes[1].after, [0]);
        assert_eq!(nodes[0].consumers.len(), 1);

        job.stages[1].after = vec![StageId(2)];
        assert!(Graph::of(&job).unwrap_err().contains("depends on itself"));
        job.stages[1].after = vec![StageId(7)];
        assert!(Graph::of(&job).unwrap_err().contains("stage 1 waits for stage 7, which is not there"));
    }
}
