//! Each algorithm against its definition.

use crate::cluster::{TestGraph, graphs};
use firesteel_graphs::algorithms::{self, Adjacency, Failure, Graph};
use firesteel_graphs::{MISSING, Sides, Step};
use proptest::prelude::*;
use std::cmp::Reverse;
use std::collections::VecDeque;

const SIDES: [Sides; 4] = [Sides::Sources, Sides::Targets, Sides::Both, Sides::Simple];
const RESET: f64 = 0.4;

/// The hops from each vertex to each other, by breadth-first search.
fn all_hops(graph: &TestGraph, sides: Sides) -> Vec<Vec<u32>> {
    let lists = graph.neighbours(sides);
    let mut all = vec![vec![MISSING; lists.len()]; lists.len()];
    for (start, hops) in all.iter_mut().enumerate() {
        let mut queue = VecDeque::from([(start, 0)]);
        while let Some((vertex, distance)) = queue.pop_front() {
            if hops[vertex] == MISSING {
                hops[vertex] = distance;
                queue.extend(lists[vertex].iter().map(|next| (*next, distance + 1)));
            }
        }
    }
    all
}

/// For each vertex, the smallest that is related to it.
fn smallest_related(graph: &TestGraph, is_related: &dyn Fn(usize, usize) -> bool) -> Vec<u32> {
    let smallest = |vertex| (0..=vertex).find(|other| is_related(vertex, *other)).unwrap() as u32;
    (0..graph.vertices as usize).map(smallest).collect()
}

fn power_iteration(graph: &TestGraph, sources: &[u32], iterations: u32) -> Vec<f64> {
    let targets = graph.neighbours(Sides::Targets);
    let is_start = |vertex| sources.is_empty() || sources.contains(&vertex);
    let start: Vec<f64> = (0..graph.vertices).map(|vertex| f64::from(is_start(vertex))).collect();

    let mut ranks = start.clone();
    for _ in 0..iterations {
        let mut next: Vec<f64> = start.iter().map(|rank| RESET * rank).collect();
        for (rank, list) in ranks.iter().zip(&targets) {
            for target in list {
                next[*target] += (1.0 - RESET) * rank / list.len() as f64;
            }
        }
        ranks = next;
    }

    let factor = start.iter().sum::<f64>() / ranks.iter().sum::<f64>();
    ranks.iter().map(|rank| rank * factor).collect()
}

#[track_caller]
fn assert_close(found: &[f64], expected: &[f64]) {
    assert_eq!(found.len(), expected.len());
    assert!(found.iter().zip(expected).all(|(a, b)| (a - b).abs() < 1e-8), "{found:?} is not {expected:?}");
}

fn assert_blocks_hold_the_edges(graph: &TestGraph, sides: Sides) {
    let blocks = graph.blocks(sides);
    let mut lists = vec![None; graph.vertices as usize];
    for row in &blocks.dataset.rows {
        let (offsets, neighbours) = row.words[2..].split_at(row.words[1] as usize + 1);
        for (vertex, ends) in (row.words[0] as usize..).zip(offsets.windows(2)) {
            let list = &neighbours[ends[0] as usize..ends[1] as usize];
            assert!(lists[vertex].replace(list).is_none(), "{vertex} is in two blocks");
        }
    }

    let mut counts = vec![0; lists.len()];
    for (found, expected) in lists.iter().zip(graph.neighbours(sides)) {
        let found: Vec<_> = found.unwrap_or_default().iter().map(|other| *other as usize).collect();
        assert_eq!(found, expected);
        expected.iter().for_each(|other| counts[*other] += 1);
    }
    assert_eq!(blocks.counts, counts);
}

proptest! {
    #[test]
    fn a_vertex_has_all_its_neighbours_sorted_in_one_block(graph in graphs()) {
        for sides in SIDES {
            assert_blocks_hold_the_edges(&graph, sides);
        }
    }

    #[test]
    fn a_component_is_named_by_its_smallest_vertex(graph in graphs()) {
        let hops = all_hops(&graph, Sides::Both);
        let expected = smallest_related(&graph, &|from, to| hops[from][to] != MISSING);

        assert_eq!(algorithms::components(&graph.edge_rows(), graph.vertices).unwrap(), expected);
    }

    #[test]
    fn the_smallest_label_travels_one_hop_in_an_iteration(graph in graphs()) {
        let hops = all_hops(&graph, Sides::Both);
        let blocks = graph.blocks(Sides::Both);

        for limit in 0..4 {
            let expected = smallest_related(&graph, &|from, to| hops[from][to] <= limit);
            assert_eq!(algorithms::smallest_within(blocks.adjacency(), limit).unwrap(), expected);
        }
    }

    #[test]
    fn vertices_of_a_strong_component_reach_each_other(graph in graphs()) {
        let hops = all_hops(&graph, Sides::Targets);
        let expected = smallest_related(&graph, &|a, b| hops[a][b] != MISSING && hops[b][a] != MISSING);
        let sources = graph.blocks(Sides::Sources);
        let targets = graph.blocks(Sides::Targets);

        let found = algorithms::strong_components(sources.adjacency(), targets.adjacency(), 100);
        assert_eq!(found.unwrap(), expected);
    }

    #[test]
    fn distances_are_those_of_a_breadth_first_search(graph in graphs()) {
        let landmarks = [graph.vertices - 1, MISSING, 0, 0];
        for sides in [Sides::Targets, Sides::Both] {
            let mut expected = Vec::new();
            for hops in all_hops(&graph, sides) {
                expected.extend(landmarks.map(|to| hops.get(to as usize).copied().unwrap_or(MISSING)));
            }

            assert_eq!(algorithms::distances(graph.blocks(sides).adjacency(), &landmarks).unwrap(), expected);
        }
    }

    #[test]
    fn a_vertex_takes_the_smallest_of_the_most_frequent_labels(graph in graphs()) {
        let lists = graph.neighbours(Sides::Both);
        let blocks = graph.blocks(Sides::Both);
        let mut labels: Vec<u32> = (0..graph.vertices).collect();

        for iterations in 0..5 {
            assert_eq!(algorithms::label_propagation(blocks.adjacency(), iterations).unwrap(), labels);

            let before = labels.clone();
            for (label, list) in labels.iter_mut().zip(&lists) {
                let votes = list.iter().map(|other| before[*other]);
                let count = |label: u32| votes.clone().filter(|vote| *vote == label).count();
                *label = votes.clone().max_by_key(|vote| (count(*vote), Reverse(*vote))).unwrap_or(*label);
            }
        }
    }

    #[test]
    fn cores_are_those_of_peeling(graph in graphs()) {
        for sides in [Sides::Both, Sides::Simple] {
            let mut lists = graph.neighbours(sides);
            let mut left: Vec<usize> = (0..lists.len()).collect();
            let mut expected = vec![0; lists.len()];
            let mut core = 0;
            while let Some(&vertex) = left.iter().min_by_key(|vertex| lists[**vertex].len()) {
                core = core.max(lists[vertex].len() as u32);
                expected[vertex] = core;
                for list in lists.iter_mut().chain([&mut left]) {
                    list.retain(|other| *other != vertex);
                }
            }

            assert_eq!(algorithms::cores(graph.blocks(sides).adjacency()).unwrap(), expected);
        }
    }

    #[test]
    fn an_independent_set_is_maximal_and_the_same_on_any_tasks(graph in graphs(), seed in any::<u64>()) {
        let choose = |graph: &TestGraph| {
            algorithms::independent_set(graph.blocks(Sides::Simple).adjacency(), seed).unwrap()
        };
        let chosen = choose(&graph);

        for (vertex, list) in graph.neighbours(Sides::Simple).iter().enumerate() {
            assert_ne!(chosen[vertex], list.iter().any(|other| chosen[*other]));
        }
        assert_eq!(chosen, choose(&TestGraph::new(graph.vertices, graph.edges)));
    }

    #[test]
    fn an_edge_is_a_side_of_a_triangle_for_each_common_neighbour(graph in graphs()) {
        // A permutation, as 41 is a prime above the number of vertices.
        let ranks: Vec<u32> = (0..graph.vertices).map(|vertex| vertex * 41 % graph.vertices).collect();
        let lists = graph.neighbours(Sides::Simple);
        let mut expected = [vec![0; lists.len()], vec![0; lists.len()]];
        for (vertex, list) in lists.iter().enumerate() {
            for other in list {
                let common = list.iter().filter(|third| lists[*other].contains(third)).count();
                expected[usize::from(ranks[*other] < ranks[vertex])][vertex] += common as i64;
            }
        }

        let found = algorithms::triangle_sides(graph.blocks(Sides::Simple).adjacency(), ranks);
        assert_eq!(found.unwrap(), expected);
    }

    #[test]
    fn page_rank_is_a_power_iteration(graph in graphs()) {
        let blocks = graph.blocks(Sides::Sources);
        for sources in [&[][..], &[graph.vertices / 2]] {
            for iterations in [0, 1, 5] {
                let found = algorithms::page_rank(blocks.adjacency(), RESET, sources, iterations);
                assert_close(&found.unwrap(), &power_iteration(&graph, sources, iterations));
            }

            let limit = algorithms::page_rank_until(blocks.adjacency(), RESET, sources, 1e-13);
            assert_close(&limit.unwrap(), &power_iteration(&graph, sources, 60));
        }
    }

    #[test]
    fn parallel_page_rank_has_the_same_limit_where_ranks_keep_changing(mut graph in graphs()) {
        graph.edges.extend((0..graph.vertices).map(|vertex| [vertex, vertex]));
        let blocks = graph.blocks(Sides::Sources);
        let sources = [0, graph.vertices / 2];
        let found = algorithms::parallel_page_rank(blocks.adjacency(), RESET, &sources, 100).unwrap();

        for (lane, source) in sources.into_iter().enumerate() {
            let ranks: Vec<f64> = found.iter().copied().skip(lane).step_by(2).collect();
            assert_close(&ranks, &power_iteration(&graph, &[source], 60));
        }
    }

    #[test]
    fn ranks_have_the_same_bits_however_edges_are_spread(graph in graphs()) {
        let ranks = |graph: &TestGraph| {
            algorithms::page_rank(graph.blocks(Sides::Sources).adjacency(), 0.15, &[], 5).unwrap()
        };
        let reversed = TestGraph::new(graph.vertices, graph.edges.iter().rev().copied().collect());

        assert_eq!(ranks(&graph), ranks(&reversed));
    }
}

/// The ranks are those of GraphX in Spark 4.1, where they stop short of the path's end.
#[test]
fn parallel_page_rank_along_a_path_is_that_of_graphx() {
    let path = TestGraph::new(7, (0..6).map(|vertex| [vertex, vertex + 1]).collect());
    let blocks = path.blocks(Sides::Sources);
    let ranks = |sources| algorithms::parallel_page_rank(blocks.adjacency(), RESET, sources, 20).unwrap();

    assert_close(&ranks(&[0]), &[0.510_204_082, 0.306_122_449, 0.183_673_469, 0.0, 0.0, 0.0, 0.0]);
    assert_close(&ranks(&[0, 1])[8..], &[0.056_210_965, 0.099_264_706, 0.0, 0.0, 0.0, 0.0]);
}

/// The hub's list alone fills a row, and counts and changes need several rows.
#[test]
fn a_wheel_is_larger_than_any_row() {
    const RIM: u32 = 70_000;
    let edges = (1..=RIM).flat_map(|vertex| [[0, vertex], [vertex, vertex % RIM + 1]]).collect();
    let graph = TestGraph { placement: vec![2, 0, 0], ..TestGraph::new(RIM + 1, edges) };
    let blocks = graph.blocks(Sides::Simple);

    assert_blocks_hold_the_edges(&graph, Sides::Both);
    assert!(algorithms::components(&graph.edge_rows(), RIM + 1).unwrap() == vec![0; RIM as usize + 1]);
    assert!(algorithms::cores(blocks.adjacency()).unwrap() == vec![3; RIM as usize + 1]);

    let [rising, falling] = algorithms::triangle_sides(blocks.adjacency(), (0..=RIM).collect()).unwrap();
    assert_eq!([rising[0], falling[0]], [2 * i64::from(RIM), 0]);
    assert!(rising.iter().zip(falling).skip(1).all(|(up, down)| up + down == 4));
}

#[test]
fn distances_settle_when_a_task_has_too_many_edges_to_sweep_again() {
    let graph = TestGraph::new(5, [[0, 1], [1, 2], [2, 3], [3, 4]].repeat(300_000));
    let found = algorithms::distances(graph.blocks(Sides::Targets).adjacency(), &[4]);

    assert_eq!(found.unwrap(), [4, 3, 2, 1, 0]);
}

/// The length of each algorithm's result.
fn run_all(graph: Adjacency<'_>) -> Vec<Result<usize, Failure>> {
    let vertices = graph.counts.len() as u32;
    vec![
        algorithms::components(graph.blocks, vertices).map(|all| all.len()),
        algorithms::strong_components(graph, graph, 5).map(|all| all.len()),
        algorithms::page_rank(graph, RESET, &[], 2).map(|all| all.len()),
        algorithms::page_rank_until(graph, RESET, &[], 0.01).map(|all| all.len()),
        algorithms::parallel_page_rank(graph, RESET, &[MISSING], 2).map(|all| all.len()),
        algorithms::label_propagation(graph, 2).map(|all| all.len()),
        algorithms::distances(graph, &[MISSING]).map(|all| all.len()),
        algorithms::cores(graph).map(|all| all.len()),
        algorithms::independent_set(graph, 1).map(|all| all.len()),
        algorithms::triangle_sides(graph, (0..vertices).collect()).map(|all| all[0].len()),
    ]
}

#[test]
fn a_graph_without_vertices_has_empty_results() {
    for length in run_all(TestGraph::new(0, Vec::new()).blocks(Sides::Simple).adjacency()) {
        assert_eq!(length.unwrap(), 0);
    }
}

#[test]
fn a_failed_pass_fails_its_algorithm() {
    struct Cancelled;

    impl Graph for Cancelled {
        fn pass(&self, _: Vec<Step>, _: &mut dyn FnMut(&[u32])) -> Result<(), Failure> {
            Err("cancelled".into())
        }
    }

    for length in run_all(Adjacency { blocks: &Cancelled, counts: &[1, 1] }) {
        assert_eq!(length.unwrap_err().to_string(), "cancelled");
    }
}
