//! The cheapest tree of joins, bushy and without products: by dynamic programming over subsets (Vance and Maier, 1996). Of many relations,
//! the pairs with the fewest rows are joined first, until few are left (greedy operator ordering; Fegaras, 1998).

use super::Set;
use super::graph::Graph;
use super::region::Region;
use crate::cost::{Costs, Outcome, Size};
use datafusion::logical_expr::JoinType;
use std::rc::Rc;

/// The search tries 3ⁿ/2 pairs of sets.
const EXHAUSTIVE_MAX: usize = 10;

pub struct Tree {
    pub set: Set,
    size: Size,
    /// `None` for one relation.
    pub inputs: Option<[Rc<Tree>; 2]>,
}

impl Tree {
    pub fn moves_semi_join(&self, region: &Region) -> bool {
        let Some([left, right]) = &self.inputs else { return false };
        let attached = region.relations[right.set.trailing_zeros() as usize].attached.as_ref();
        let is_moved = attached.is_some_and(|join| join.join_type != JoinType::Left && join.had != left.set);
        (is_moved && right.inputs.is_none()) || left.moves_semi_join(region) || right.moves_semi_join(region)
    }
}

/// A join that can be made.
struct Pair<'a> {
    left: &'a Rc<Tree>,
    right: &'a Rc<Tree>,
    outcome: Outcome,
}

impl<'a> Pair<'a> {
    fn of(graph: &Graph, a: &'a Rc<Tree>, b: &'a Rc<Tree>) -> Option<Self> {
        [(a, b), (b, a)].into_iter().find_map(|(left, right)| {
            let outcome = graph.join((left.set, left.size.rows), (right.set, right.size.rows))?;
            Some(Self { left, right, outcome })
        })
    }

    fn tree(&self, rows: f64, row_bytes: f64, costs: Costs) -> Tree {
        let (size, sides) =
            costs.join(self.left.size, self.right.size, Outcome { rows, row_bytes, ..self.outcome });
        let mut inputs = [Rc::clone(self.left), Rc::clone(self.right)];
        if self.outcome.join_type == JoinType::Inner && !sides.builds_left {
            inputs.reverse();
        }
        Tree { set: self.left.set | self.right.set, size, inputs: Some(inputs) }
    }
}

pub fn cheapest(graph: &Graph, costs: Costs) -> Option<Rc<Tree>> {
    let leaves =
        graph.nodes.iter().enumerate().map(|(at, node)| Tree { set: 1 << at, size: node.size, inputs: None });
    let mut parts: Vec<_> = leaves.map(Rc::new).collect();
    while parts.len() > EXHAUSTIVE_MAX {
        let pairs = parts.iter().enumerate().flat_map(|(at, a)| parts[..at].iter().map(move |b| (a, b)));
        let pairs = pairs.filter_map(|(a, b)| Pair::of(graph, b, a));
        let pair = pairs.min_by(|a, b| a.outcome.rows.total_cmp(&b.outcome.rows))?;
        let joined = pair.tree(pair.outcome.rows, graph.row_bytes(pair.left.set | pair.right.set), costs);
        parts.retain(|part| part.set & joined.set == 0);
        parts.push(Rc::new(joined));
    }
    exhaustive(graph, parts, costs)
}

fn exhaustive(graph: &Graph, parts: Vec<Rc<Tree>>, costs: Costs) -> Option<Rc<Tree>> {
    // By subsets of the parts.
    let mut best: Vec<Option<Rc<Tree>>> = vec![None; 1 << parts.len()];
    for (at, part) in parts.into_iter().enumerate() {
        best[1 << at] = Some(part);
    }
    for subset in (1..best.len()).filter(|subset| !subset.is_power_of_two()) {
        let halves =
            std::iter::successors(Some(subset), |half| Some((half - 1) & subset).filter(|half| *half > 0));
        let pairs: Vec<Pair> = halves
            .filter(|half| *half < subset ^ half)
            .filter_map(|half| Pair::of(graph, best[half].as_ref()?, best[subset ^ half].as_ref()?))
            .collect();
        let Some(first) = pairs.first() else { continue };
        let row_bytes = graph.row_bytes(first.left.set | first.right.set);
        // One estimate for all ways to a set: the search would prefer the way whose estimate is too low.
        let rows = pairs.iter().map(|pair| pair.outcome.rows).fold(1.0, f64::max);
        let trees = pairs.iter().map(|pair| pair.tree(rows, row_bytes, costs));
        best[subset] = trees.min_by(|a, b| a.size.cost.total_cmp(&b.size.cost)).map(Rc::new);
    }
    best.pop()?
}
