//! Exact percentiles of many columns. A sort for each would carry all the others along, so they are unpivoted and sorted once.

use super::large_groups::only_where;
use crate::faults::Result;
use crate::lower::{has, is_aggregate, is_window, parts};
use crate::position::{count_among, index_among};
use crate::resolve::Resolver;
use crate::rows::{Key, Rows};
use crate::scope::{by_id, new_id};
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::logical_expr::{Expr, lit};
use firesteel_operators::{Expand, Slot};
use firesteel_spark_functions::{self as functions, GroupWindows, Typed};
use firesteel_spark_tree::{Condition, DataType};

const COLUMNS_MIN: usize = 8;

/// Notes what the percentiles ask for, before the plan has their columns.
struct Unpivoted {
    set: String,
    value: String,
    index: String,
    count: String,
    /// One for each set.
    sources: Vec<Expr>,
    last_set: usize,
    needed: Vec<Expr>,
    has_mode: bool,
}

/// Its place in the list, to which it is added if it is new.
fn place_in(list: &mut Vec<Expr>, expr: Expr) -> usize {
    list.iter().position(|known| *known == expr).unwrap_or_else(|| {
        list.push(expr);
        list.len() - 1
    })
}

impl Unpivoted {
    fn in_set(&self, set: usize) -> Expr {
        by_id(&self.set).eq(lit(set as i32))
    }
}

impl GroupWindows for Unpivoted {
    fn column(&mut self, value: Expr) -> std::result::Result<Typed, Condition> {
        self.last_set = place_in(&mut self.sources, value);
        Ok(Typed { expr: by_id(&self.value), data_type: DataType::Double, nullable: true })
    }

    fn index_and_count(&mut self, _: &Expr) -> std::result::Result<[Expr; 2], Condition> {
        Ok([by_id(&self.index), by_id(&self.count)])
    }

    fn frequency(&mut self, _: &Expr) -> std::result::Result<Expr, Condition> {
        self.has_mode = true;
        Ok(by_id(&self.count))
    }

    fn only_rows(&mut self, is_needed: Expr) -> Expr {
        place_in(&mut self.needed, is_needed.clone());
        self.in_set(self.last_set).and(is_needed)
    }
}

fn sees_positions(part: &Expr) -> bool {
    matches!(part, Expr::AggregateFunction(call) if functions::observes_order(&call.func))
        || is_window(part)
        || part.is_volatile_node()
        || functions::Position::of(part).is_some()
}

impl Resolver<'_> {
    /// Changes nothing for a few columns, beside a `mode`, or beside an aggregate that depends on the order of rows.
    pub(super) fn unpivot_percentiles(
        &self,
        rows: &mut Rows,
        exprs: &mut [&mut Expr],
        keys: &[Expr],
    ) -> Result<()> {
        let calls = parts(exprs.iter().map(|expr| &**expr), is_aggregate);
        if calls.len() < COLUMNS_MIN || calls.iter().any(|call| has(call, sees_positions)) {
            return Ok(());
        }

        let mut unpivoted = Unpivoted {
            set: new_id("set"),
            value: new_id("value"),
            index: new_id("index"),
            count: new_id("count"),
            sources: Vec::new(),
            last_set: 0,
            needed: Vec::new(),
            has_mode: false,
        };
        let mut ranked = Vec::new();
        for expr in exprs.iter() {
            // One that fails stays, and fails again in the plain way.
            let rank = |part: Expr| {
                let new = functions::with_ranked_values(
                    part.clone(),
                    rows.plan.schema(),
                    &mut unpivoted,
                    self.session,
                );
                Ok(Transformed::yes(new.unwrap_or(part)))
            };
            ranked.push(Expr::clone(expr).transform_up(rank)?.data);
        }
        if unpivoted.sources.len() < COLUMNS_MIN || unpivoted.has_mode {
            return Ok(());
        }

        // The first set keeps all of its rows, for the other aggregates.
        let is_first = unpivoted.in_set(0);
        for (expr, ranked) in exprs.iter_mut().zip(ranked) {
            let once = |part| {
                Ok(Transformed::yes(if calls.contains(&part) { only_where(part, &is_first) } else { part }))
            };
            **expr = ranked.transform_up(once)?.data;
        }

        let Unpivoted { set, value, index, count, sources, needed, .. } = unpivoted;
        let keys = [keys, &[by_id(&set)]].concat();
        let sets = sources.len() as i32;
        let slot = Slot { name: value.clone(), sources: (0..).zip(self.ids(rows, sources)?).collect() };
        let plan =
            Expand { sets, set_column: set, slots: vec![slot] }.above(std::mem::take(&mut rows.plan))?;

        let order = Key::of(&by_id(&value).sort(true, false));
        let (plan, indexes) = index_among(plan, keys.clone(), order.as_slice())?;
        let (plan, counts) = count_among(plan, keys, by_id(&value))?;
        rows.plan = plan;
        rows.extend(vec![(indexes, index), (counts, count)])?;
        rows.keep_where(needed.into_iter().fold(is_first, Expr::or))
    }
}
