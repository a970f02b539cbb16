//! Which sets of a region's relations can be joined, by what, and how many rows that gives.

use super::region::Region;
use super::{Set, is_within};
use crate::cost::{Outcome, Size};
use crate::estimate::{Estimate, Matching, Values, bytes_of, share_of_pairs};
use datafusion::error::Result;
use datafusion::logical_expr::utils::merge_schema;
use datafusion::logical_expr::{Expr, JoinType};

pub struct Graph {
    pub nodes: Vec<Node>,
    columns: Vec<GraphColumn>,
    /// Columns of different relations that are all equal, that of the largest table first: a run-time filter does most there.
    classes: Vec<Vec<usize>>,
    /// The conditions that the classes do not stand for.
    edges: Vec<Edge>,
}

pub struct Node {
    pub size: Size,
    /// For a relation that is not joined by inner joins.
    attached: Option<(JoinType, Set, Matching)>,
}

struct GraphColumn {
    relation: Set,
    values: Values,
    bytes: f64,
    /// It is read until all of these are joined.
    read_until: Set,
    is_output: bool,
}

struct Edge {
    condition: usize,
    needs: Set,
    key: Option<[(Values, Set); 2]>,
    share: f64,
}

/// What a condition of the region is to one join.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    Key { is_turned: bool },
    Filter,
}

impl Graph {
    pub fn new(
        region: &Region,
        estimates: &[Estimate],
        outputs: impl Iterator<Item = usize>,
    ) -> Result<Self> {
        let values: Vec<Values> = estimates.iter().flat_map(|estimate| &estimate.columns).copied().collect();
        let columns = region.columns.iter().zip(&values).map(|(column, values)| GraphColumn {
            relation: 1 << column.relation,
            values: *values,
            bytes: bytes_of(&column.data_type),
            read_until: 0,
            is_output: false,
        });
        let mut graph =
            Self { nodes: Vec::new(), columns: columns.collect(), classes: Vec::new(), edges: Vec::new() };
        outputs.for_each(|column| graph.columns[column].is_output = true);
        let schema =
            merge_schema(&region.relations.iter().map(|relation| &relation.plan).collect::<Vec<_>>());
        let of = |expr: &Expr| {
            let rows = region.read_by(expr).map(|column| values[column].table_rows).fold(1.0, f64::max);
            Values::of_expression(expr, &schema, &values, rows)
        };
        for (at, (relation, estimate)) in region.relations.iter().zip(estimates).enumerate() {
            let attached = relation.attached.as_ref().map(|join| {
                for expr in join.on.iter().flat_map(|(a, b)| [a, b]).chain(&join.filter) {
                    graph.keep(region, expr, join.needs | (1 << at));
                }
                let keys: Vec<_> = join.on.iter().map(|(a, b)| (of(a), of(b))).collect();
                (
                    join.join_type,
                    join.needs,
                    Matching::of(&keys, join.filter.as_ref().map_or(1.0, share_of_pairs)),
                )
            });
            graph.nodes.push(Node { size: estimate.size, attached });
        }
        for (at, condition) in region.conditions.iter().enumerate() {
            if !condition.key.as_ref().is_some_and(|[(a, _), (b, _)]| graph.equate(region, a, b)) {
                graph.keep(region, &condition.expr, condition.needs);
                let key =
                    condition.key.as_ref().map(|key| key.each_ref().map(|(side, set)| (of(side), *set)));
                let share = share_of_pairs(&condition.expr);
                graph.edges.push(Edge { condition: at, needs: condition.needs, key, share });
            }
        }
        for class in &mut graph.classes {
            class.sort_by(|a, b| values[*b].table_rows.total_cmp(&values[*a].table_rows));
        }
        Ok(graph)
    }

    fn keep(&mut self, region: &Region, expr: &Expr, until: Set) {
        region.read_by(expr).for_each(|column| self.columns[column].read_until |= until);
    }

    /// Puts two columns into one class, if joins by that class will make them equal.
    fn equate(&mut self, region: &Region, a: &Expr, b: &Expr) -> bool {
        let column = |expr: &Expr| {
            let at = expr.try_as_col().and_then(|_| region.read_by(expr).next())?;
            region.relations[region.columns[at].relation].attached.is_none().then_some(at)
        };
        let Some((a, b)) = column(a).zip(column(b)) else { return false };
        let class = |column| {
            self.classes.iter().find(|class| class.contains(&column)).cloned().unwrap_or(vec![column])
        };
        let (of_a, of_b) = (class(a), class(b));
        if of_a == of_b {
            return true;
        }
        // No join compares two columns of one relation.
        if self.relations(&of_a) & self.relations(&of_b) != 0
            || region.columns[a].data_type != region.columns[b].data_type
        {
            return false;
        }
        self.classes.retain(|class| *class != of_a && *class != of_b);
        self.classes.push([of_a, of_b].concat());
        true
    }

    fn relations(&self, columns: &[usize]) -> Set {
        columns.iter().fold(0, |set, column| set | self.columns[*column].relation)
    }

    /// The column that stands for a class among these relations.
    fn member(&self, class: &[usize], set: Set) -> Option<usize> {
        class.iter().copied().find(|column| self.columns[*column].relation & set != 0)
    }

    /// The pairs of columns that a join of both sets has to find equal.
    pub fn equal_columns(&self, left: Set, right: Set) -> impl Iterator<Item = (usize, usize)> {
        self.classes.iter().filter_map(move |class| self.member(class, left).zip(self.member(class, right)))
    }

    /// The other conditions that become due with that join, by their positions in the region.
    pub fn conditions(&self, left: Set, right: Set) -> impl Iterator<Item = (usize, Role)> {
        self.due(left, right).map(|(edge, role)| (edge.condition, role))
    }

    fn due(&self, left: Set, right: Set) -> impl Iterator<Item = (&Edge, Role)> {
        let is_inner = self.attached(right).is_none();
        self.edges.iter().filter_map(move |edge| {
            let is_applied_in = |side: Set| side.count_ones() > 1 && is_within(edge.needs, side);
            if !is_within(edge.needs, left | right) || is_applied_in(left) || is_applied_in(right) {
                return None;
            }
            let role = match edge.key.filter(|_| is_inner) {
                Some([(_, a), (_, b)]) if is_within(a, left) && is_within(b, right) => {
                    Role::Key { is_turned: false }
                }
                Some([(_, a), (_, b)]) if is_within(b, left) && is_within(a, right) => {
                    Role::Key { is_turned: true }
                }
                _ => Role::Filter,
            };
            Some((edge, role))
        })
    }

    fn attached(&self, set: Set) -> Option<(JoinType, Set, Matching)> {
        self.nodes[set.trailing_zeros() as usize].attached.filter(|_| set.count_ones() == 1)
    }

    /// The columns that are still read when these relations have been joined.
    pub fn carried(&self, set: Set) -> impl Iterator<Item = usize> {
        let open = self.classes.iter().filter(|class| !is_within(self.relations(class), set));
        let keys: Vec<usize> = open.filter_map(|class| self.member(class, set)).collect();
        (0..self.columns.len()).filter(move |at| {
            let column = &self.columns[*at];
            column.relation & set != 0
                && (column.is_output || !is_within(column.read_until, set) || keys.contains(at))
        })
    }

    pub fn row_bytes(&self, set: Set) -> f64 {
        self.carried(set).map(|column| self.columns[column].bytes).sum::<f64>().max(1.0)
    }

    /// The join of two sets with so many rows, but for its `row_bytes`. `None` if it cannot be made, or would have no key.
    pub fn join(&self, (left, left_rows): (Set, f64), (right, right_rows): (Set, f64)) -> Option<Outcome> {
        if self.attached(left).is_some() {
            return None;
        }
        let values = |(a, b): (usize, usize)| (self.columns[a].values, self.columns[b].values);
        let mut keys: Vec<_> = self.equal_columns(left, right).map(values).collect();
        let mut share = 1.0;
        for (edge, role) in self.due(left, right) {
            match (role, edge.key) {
                (Role::Key { is_turned }, Some([(a, _), (b, _)])) => {
                    keys.push(if is_turned { (b, a) } else { (a, b) })
                }
                _ => share *= edge.share,
            }
        }
        let (join_type, matching) = match self.attached(right) {
            Some((join_type, needs, matching)) => is_within(needs, left).then_some((join_type, matching))?,
            None => (!keys.is_empty()).then(|| (JoinType::Inner, Matching::of(&keys, 1.0)))?,
        };
        let rows = (matching.rows(join_type, left_rows, right_rows) * share).max(1.0);
        Some(Outcome { join_type, pairs: Some(matching.pairs(left_rows, right_rows)), rows, row_bytes: 0.0 })
    }
}
