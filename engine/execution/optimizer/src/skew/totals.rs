//! What a piece of a window partition needs to know of the rows that it does not see.
//!
//! The cuts of all pieces divide the hot partitions into *segments*. A query aggregates these, and the driver folds its few rows.

use super::Prelude;
use super::keys::Keyed;
use super::pieces::{Cut, Piece};
use datafusion::arrow::array::AsArray;
use datafusion::arrow::datatypes::{DataType, Int32Type};
use datafusion::common::ScalarValue;
use datafusion::error::Result;
use datafusion::logical_expr::{Case, Expr, LogicalPlanBuilder, lit};
use firesteel_operators::{Destination, Routing, UNSPLIT};
use std::collections::{BTreeSet, HashMap};
use std::ops::Range;

/// Pieces, segments and hot partitions are numbered from 1 in plans, and from 0 here.
fn number(index: usize) -> i32 {
    UNSPLIT + 1 + index as i32
}

struct HotPartition {
    key: Vec<u8>,
    routing: Routing,
    segments: Range<usize>,
    /// The segments that each piece sees.
    pieces: Vec<Range<usize>>,
}

/// Keys are added in their order.
#[derive(Default)]
pub struct Layout(Vec<HotPartition>);

impl Layout {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    fn piece_count(&self) -> usize {
        self.0.iter().map(|partition| partition.pieces.len()).sum()
    }

    fn segment_count(&self) -> usize {
        self.0.last().map_or(0, |partition| partition.segments.end)
    }

    pub fn add_unordered(&mut self, key: Vec<u8>, pieces: usize) {
        let first = self.piece_count();
        let routing = Routing::RoundRobin(number(first)..number(first + pieces));
        self.0.push(HotPartition { key, routing, segments: 0..0, pieces: vec![0..0; pieces] });
    }

    pub fn add_ordered(&mut self, key: Vec<u8>, pieces: &[Piece]) {
        let cuts: BTreeSet<_> =
            pieces.iter().flat_map(|piece| [&piece.seen.start, &piece.own.start, &piece.seen.end]).collect();
        let cuts = Vec::from_iter(cuts);
        let first_piece = self.piece_count();
        let first_segment = self.segment_count();

        let routes = cuts.iter().filter_map(|&cut| {
            let Cut::Before(least) = cut else { return None };
            let passed = |edge: fn(&Piece) -> &Cut| {
                number(first_piece + pieces.partition_point(|piece| edge(piece) <= cut))
            };
            let readers = passed(|piece| &piece.seen.end)..passed(|piece| &piece.seen.start);
            Some((
                least.clone(),
                Destination { pieces: readers, owner: Some(passed(|piece| &piece.own.end)) },
            ))
        });
        let segment = |cut: &Cut| first_segment + cuts.partition_point(|own| *own < cut);

        self.0.push(HotPartition {
            key,
            routing: Routing::ByOrder(routes.collect()),
            segments: first_segment..segment(&Cut::End),
            pieces: pieces.iter().map(|piece| segment(&piece.seen.start)..segment(&piece.seen.end)).collect(),
        });
    }

    pub fn to_pieces(&self) -> Vec<(Vec<u8>, Routing)> {
        self.0.iter().map(|partition| (partition.key.clone(), partition.routing.clone())).collect()
    }

    fn to_groups(&self, scope: Scope) -> Vec<(Vec<u8>, Routing)> {
        let routing = |at: usize, partition: &HotPartition| match &partition.routing {
            Routing::ByOrder(routes) if scope != Scope::Partition => {
                let segments = partition.segments.clone().map(|segment| Destination::only(number(segment)));
                Routing::ByOrder(routes.iter().map(|(least, _)| least.clone()).zip(segments).collect())
            }
            _ => Routing::All(Destination::only(number(at))),
        };
        self.0
            .iter()
            .enumerate()
            .map(|(at, partition)| (partition.key.clone(), routing(at, partition)))
            .collect()
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Scope {
    Partition,
    Segment,
    /// Over one row for each group of peers.
    PeersOfSegment,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Total {
    pub aggregate: Expr,
    pub scope: Scope,
}

/// How the values of earlier and later rows give that of both.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Merge {
    Add,
    Least,
    Greatest,
    First { ignores_nulls: bool },
    Last { ignores_nulls: bool },
}

/// `None` where there are no rows.
pub type Value = Option<ScalarValue>;

impl Merge {
    pub fn ignores_nulls(self) -> bool {
        !matches!(self, Self::First { ignores_nulls: false } | Self::Last { ignores_nulls: false })
    }

    fn of_values(self, earlier: Value, later: Value) -> Result<Value> {
        let counts = |value: &ScalarValue| !self.ignores_nulls() || !value.is_null();
        let (earlier, later) = match (earlier.filter(counts), later.filter(counts)) {
            (Some(earlier), Some(later)) => (earlier, later),
            (earlier, later) => return Ok(earlier.or(later)),
        };

        Ok(Some(match self {
            Self::Add => earlier.add_checked(later)?.cast_to(&earlier.data_type())?,
            Self::Least if later < earlier => later,
            Self::Greatest if later > earlier => later,
            Self::Least | Self::Greatest | Self::First { .. } => earlier,
            Self::Last { .. } => later,
        }))
    }
}

/// For each piece, a total of a part of its partition.
#[derive(Default)]
pub struct Folded {
    /// Of the rows before those that it sees.
    pub before: Vec<Value>,
    /// Of those, and the ones that it sees.
    pub through: Vec<Value>,
    pub after: Vec<Value>,
    pub all: Vec<Value>,
}

pub struct Totals<'a> {
    layout: &'a Layout,
    pub piece: Expr,
    /// By segment, or by partition.
    pub values: HashMap<Total, Vec<Value>>,
}

impl<'a> Totals<'a> {
    /// `None` if a query gives no rows.
    pub async fn compute(
        wanted: &[Total],
        input: &Keyed,
        order: &[Expr],
        layout: &'a Layout,
        prelude: &mut dyn Prelude,
    ) -> Result<Option<Self>> {
        let mut values = HashMap::new();
        for scope in [Scope::Partition, Scope::Segment, Scope::PeersOfSegment] {
            let wanted: Vec<_> = wanted.iter().filter(|total| total.scope == scope).collect();
            if wanted.is_empty() {
                continue;
            }

            let mut plan = LogicalPlanBuilder::from(input.split(layout.to_groups(scope))?)
                .filter(input.piece().not_eq(lit(UNSPLIT)))?;
            if scope == Scope::PeersOfSegment {
                plan = plan.aggregate(order.iter().cloned().chain([input.piece()]), Vec::<Expr>::new())?;
            }
            let aggregates = wanted
                .iter()
                .enumerate()
                .map(|(at, total)| total.aggregate.clone().alias(format!("total_{at}")));
            let plan = plan.aggregate([input.piece()], aggregates)?.build()?;
            let Some(rows) = prelude.collect(plan).await else { return Ok(None) };

            for (total, column) in wanted.into_iter().zip(&rows.columns()[1..]) {
                let mut found = vec![None; layout.segment_count().max(layout.0.len())];
                for (row, group) in rows.column(0).as_primitive::<Int32Type>().values().iter().enumerate() {
                    found[(group - number(0)) as usize] = Some(ScalarValue::try_from_array(column, row)?);
                }
                values.insert(total.clone(), found);
            }
        }
        Ok(Some(Self { layout, piece: input.piece(), values }))
    }

    /// For each piece.
    pub fn of_partitions(&self, total: &Total) -> Vec<Value> {
        let partitions = self.layout.0.iter().zip(&self.values[total]);
        partitions.flat_map(|(partition, value)| vec![value.clone(); partition.pieces.len()]).collect()
    }

    pub fn folded(&self, total: &Total, merge: Merge) -> Result<Folded> {
        let mut folded = Folded::default();
        for HotPartition { segments, pieces, .. } in &self.layout.0 {
            let values = &self.values[total][segments.clone()];
            let mut prefixes = vec![None; values.len() + 1];
            let mut suffixes = prefixes.clone();
            for (at, value) in values.iter().enumerate() {
                prefixes[at + 1] = merge.of_values(prefixes[at].clone(), value.clone())?;
            }
            for (at, value) in values.iter().enumerate().rev() {
                suffixes[at] = merge.of_values(value.clone(), suffixes[at + 1].clone())?;
            }

            for seen in pieces {
                folded.before.push(prefixes[seen.start - segments.start].clone());
                folded.through.push(prefixes[seen.end - segments.start].clone());
                folded.after.push(suffixes[seen.end - segments.start].clone());
                folded.all.push(suffixes[0].clone());
            }
        }
        Ok(folded)
    }

    /// The value of a row's piece. DataFusion looks such a `CASE` up in a table.
    pub fn lookup(&self, values: &[Value], otherwise: ScalarValue) -> Result<Expr> {
        let data_type: DataType = otherwise.data_type();
        let mut branches = Vec::new();
        for (at, value) in values.iter().enumerate() {
            let value = value.as_ref().unwrap_or(&otherwise).cast_to(&data_type)?;
            branches.push((Box::new(lit(number(at))), Box::new(lit(value))));
        }
        Ok(Expr::Case(Case::new(
            Some(Box::new(self.piece.clone())),
            branches,
            Some(Box::new(lit(otherwise))),
        )))
    }
}
