use firesteel_master::web::figures::graph::*;
use firesteel_proto::v1::{JobProgress, StageProgress};
use std::collections::{BTreeMap, BTreeSet};

fn job(stages: &[(u32, &[u32])]) -> JobProgress {
    let stage = |(id, inputs): &(u32, &[u32])| StageProgress {
        id: *id,
        inputs: inputs.to_vec(),
        ..Default::default()
    };
    JobProgress { stages: stages.iter().map(stage).collect(), ..Default::default() }
}

fn places(graph: &Graph) -> BTreeMap<u32, (usize, usize)> {
    graph.nodes.iter().map(|n| (n.stage, (n.row, n.column))).collect()
}

#[test]
fn each_stage_is_below_what_it_reads() {
    let graph = layout(&job(&[(1, &[]), (2, &[]), (3, &[1, 2]), (4, &[]), (5, &[3, 4])])).unwrap();
    let places = places(&graph);
    assert_eq!((graph.rows, graph.columns), (3, 2));
    for (from, to) in &graph.edges {
        assert_eq!(graph.nodes[*from].row + 1, graph.nodes[*to].row);
    }
    assert_eq!(graph.edges.len(), 4);
    assert_eq!((places[&3].0, places[&5].0), (1, 2));
    let distinct: BTreeSet<_> = places.values().collect();
    assert_eq!(distinct.len(), 5, "no two in one place");
}

#[test]
fn readers_stand_beside_what_they_read() {
    let graph = layout(&job(&[(1, &[]), (2, &[]), (3, &[2]), (4, &[1])])).unwrap();
    let places = places(&graph);
    assert!((places[&4].1, places[&3].1) == (places[&1].1, places[&2].1), "the lines do not cross");
}

#[test]
fn nonsense_is_not_drawn() {
    assert_eq!(layout(&job(&[(1, &[]), (2, &[])])), None, "nobody has told who reads what");
    assert_eq!(layout(&job(&[(1, &[2]), (2, &[1])])), None, "a circle");
    assert_eq!(layout(&job(&[(1, &[]), (1, &[1])])), None, "twice the same");
    assert_eq!(layout(&job(&[])), None);
    let odd = layout(&job(&[(1, &[1, 99]), (2, &[1])])).unwrap();
    let edges: Vec<_> =
        odd.edges.iter().map(|&(from, to)| (odd.nodes[from].stage, odd.nodes[to].stage)).collect();
    assert_eq!(edges, [(1, 2)]);
    let many: Vec<(u32, &[u32])> = (0..200).map(|n| (n, &[0u32][..])).collect();
    assert_eq!(layout(&job(&many)), None);
}
