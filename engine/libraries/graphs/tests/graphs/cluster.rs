//! Tasks and exchanges on one thread, and random graphs for them.

use firesteel_graphs::algorithms::{Adjacency, Failure, Graph, count};
use firesteel_graphs::{Address, Packets, Sides, Step};
use proptest::collection::vec;
use proptest::prelude::*;

#[derive(Clone)]
pub struct Row {
    pub to: Address,
    pub words: Vec<u32>,
}

pub fn rows_of(packets: &Packets) -> Vec<Row> {
    let mut rest = packets.words.as_slice();
    let mut rows = Vec::new();
    for (index, length) in packets.lengths.iter().enumerate() {
        let to = Address { bucket: packets.buckets[index], turn: packets.turns[index] };
        rows.push(Row { to, words: rest.split_off(..*length).unwrap().to_vec() });
    }

    assert!(rest.is_empty());
    rows
}

/// Rows that each step spreads over tasks anew.
pub struct Dataset {
    pub rows: Vec<Row>,
    placement: Vec<usize>,
}

const TASKS: usize = 4;

impl Dataset {
    fn run(&self, steps: &[Step]) -> Vec<Row> {
        steps.iter().fold(self.rows.clone(), |rows, step| self.run_step(step, rows))
    }

    fn run_step(&self, step: &Step, mut rows: Vec<Row>) -> Vec<Row> {
        if step.needs_exchange() {
            rows.sort_by_key(|row| (row.to.bucket, row.to.turn));
        }

        let mut kernels: Vec<_> = (0..TASKS).map(|_| (step.kernel(), Packets::default())).collect();
        for (index, row) in rows.iter().enumerate() {
            let key = if step.needs_exchange() { row.to.bucket as usize } else { index };
            let (kernel, out) = &mut kernels[self.placement[key % self.placement.len()]];
            kernel.take(row.to, &row.words, out);
        }

        let mut output = Vec::new();
        for (mut kernel, mut out) in kernels {
            kernel.finish(&mut out);
            output.extend(rows_of(&out));
        }
        output
    }
}

impl Graph for Dataset {
    fn pass(&self, steps: Vec<Step>, each: &mut dyn FnMut(&[u32])) -> Result<(), Failure> {
        self.run(&steps).iter().for_each(|row| each(&row.words));
        Ok(())
    }
}

pub struct Blocks {
    pub dataset: Dataset,
    pub counts: Vec<u32>,
}

impl Blocks {
    pub fn adjacency(&self) -> Adjacency<'_> {
        Adjacency { blocks: &self.dataset, counts: &self.counts }
    }
}

#[derive(Debug, Clone)]
pub struct TestGraph {
    pub vertices: u32,
    pub edges: Vec<[u32; 2]>,
    pub edges_per_row: usize,
    /// The task of each row or bucket, repeated as needed.
    pub placement: Vec<usize>,
}

impl TestGraph {
    pub fn new(vertices: u32, edges: Vec<[u32; 2]>) -> Self {
        Self { vertices, edges, edges_per_row: 1000, placement: vec![0] }
    }

    pub fn edge_rows(&self) -> Dataset {
        let row = |edges: &[[u32; 2]]| Row { to: Address::default(), words: edges.concat() };
        let rows = self.edges.chunks(self.edges_per_row).map(row).collect();
        Dataset { rows, placement: self.placement.clone() }
    }

    pub fn blocks(&self, sides: Sides) -> Blocks {
        let vertices = self.vertices;
        let mut dataset = self.edge_rows();
        dataset.rows = dataset.run(&[Step::Scatter { vertices, sides }, Step::Build { vertices, sides }]);

        let counts = count(&dataset, vertices).unwrap();
        Blocks { dataset, counts }
    }

    /// The model's adjacency lists, each ascending.
    pub fn neighbours(&self, sides: Sides) -> Vec<Vec<usize>> {
        let mut lists = vec![Vec::new(); self.vertices as usize];
        for [source, target] in self.edges.iter().map(|edge| edge.map(|end| end as usize)) {
            if sides != Sides::Sources {
                lists[source].push(target);
            }
            if sides != Sides::Targets {
                lists[target].push(source);
            }
        }

        for (vertex, list) in lists.iter_mut().enumerate() {
            list.sort_unstable();
            if sides == Sides::Simple {
                list.dedup();
                list.retain(|other| *other != vertex);
            }
        }
        lists
    }
}

/// So few vertices make loops and double edges common, and still fill several buckets.
pub fn graphs() -> BoxedStrategy<TestGraph> {
    let edges = prop_oneof![1 => Just(Vec::new()), 15 => vec([0..1000u32, 0..1000], 0..90)];
    let parts = (1..40u32, edges, 1..30usize, vec(0..TASKS, 1..8));
    parts
        .prop_map(|(vertices, edges, edges_per_row, placement)| {
            let edges = edges.iter().map(|edge| edge.map(|end| end % vertices)).collect();
            TestGraph { vertices, edges, edges_per_row, placement }
        })
        .boxed()
}
