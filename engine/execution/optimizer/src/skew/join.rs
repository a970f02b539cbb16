//! A salted join. One side deals the rows of a hot key to its pieces, the other copies its rows of that key to all of them.

use super::keys::{HotKeys, Keyed, Origin, columns_of, is_flat, projected};
use super::{Prelude, SkewPlanner};
use crate::sides::{settled, shuffled_join};
use datafusion::common::NullEquality;
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, ExprSchemable, Filter, Join, JoinType, LogicalPlan};
use firesteel_operators::{Destination, Routing, UNSPLIT};
use std::collections::BTreeMap;
use std::sync::Arc;

type Routes = BTreeMap<Vec<u8>, Routing>;

/// What copies of the other side's rows do to the result.
#[derive(PartialEq)]
enum Copies {
    Harmless,
    /// A copy in a piece without rows is padded with NULLs. It can be dropped if the key surely has a match.
    Padded,
    Wrong,
}

fn copies(join: &Join, dealt_side: usize) -> Copies {
    use JoinType::*;
    match if dealt_side == 0 { join.join_type } else { join.join_type.swap() } {
        Inner | Left | LeftSemi | LeftAnti => Copies::Harmless,
        Right | Full if join.filter.is_none() => Copies::Padded,
        _ => Copies::Wrong,
    }
}

fn keys_of(join: &Join) -> [Vec<Expr>; 2] {
    join.on.iter().cloned().unzip().into()
}

impl SkewPlanner<'_> {
    pub(super) fn join_origins(self, join: &Join) -> [Option<Origin>; 2] {
        // Equal floats may have different bytes.
        let has_equal_bytes = |(left, right): &(Expr, Expr)| {
            let data_type = left.get_type(join.left.schema()).ok();
            data_type == right.get_type(join.right.schema()).ok()
                && data_type.is_some_and(|own| is_flat(&own) && !own.is_floating())
        };
        if !join.on.iter().all(has_equal_bytes)
            || matches!(join.join_type, JoinType::LeftMark | JoinType::RightMark)
        {
            return [None, None];
        }

        let [left, right] = keys_of(join);
        [self.origin(&join.left, left), self.origin(&join.right, right)]
    }

    pub(super) async fn split_join(
        self,
        node: &LogicalPlan,
        origins: &[Option<Origin>; 2],
        name: &str,
        prelude: &mut dyn Prelude,
    ) -> Result<Option<LogicalPlan>> {
        let Some((join, sides)) = shuffled_join(node) else { return Ok(None) };
        let mut routes = [Routes::new(), Routes::new()];
        for (side, origin) in origins.iter().enumerate() {
            let Some(origin) = origin else { continue };
            let hot = self.likely_hot_keys(origin, prelude).await?;
            self.route(join, side, hot, origin.is_repeatable, &mut routes);
        }
        if routes.iter().all(Routes::is_empty) {
            return Ok(None);
        }

        let [left_keys, right_keys] = keys_of(join);
        let [left_routes, right_routes] = routes.map(Vec::from_iter);
        let left = Keyed::new(&join.left, &left_keys, &[], &format!("{name}_left"))?;
        let right = Keyed::new(&join.right, &right_keys, &[], &format!("{name}_right"))?;
        let salted = Join::try_new(
            Arc::new(left.split(left_routes)?),
            Arc::new(right.split(right_routes)?),
            join.on.iter().cloned().chain([(left.piece(), right.piece())]).collect(),
            join.filter.clone(),
            join.join_type,
            join.join_constraint,
            join.null_equality,
            false,
        )?;

        let mut plan = settled(LogicalPlan::Join(salted), sides, "Skew:")?;
        for (side, (dealt, copied)) in [(&left, &right), (&right, &left)].into_iter().enumerate() {
            if copies(join, side) == Copies::Padded {
                let counts = dealt.piece().is_not_null().or(copied.is_copy().is_not_true());
                plan = LogicalPlan::Filter(Filter::try_new(counts, Arc::new(plan))?);
            }
        }
        projected(plan, columns_of(node)).map(Some)
    }

    /// `is_certain`: the sample's rows are some of those that the side will have.
    fn route(self, join: &Join, side: usize, hot: HotKeys, is_certain: bool, routes: &mut [Routes; 2]) {
        let may_copy = match copies(join, side) {
            Copies::Harmless => true,
            Copies::Padded => is_certain,
            Copies::Wrong => false,
        };

        for (value, key) in hot {
            let can_match = !key.has_null || join.null_equality == NullEquality::NullEqualsNull;
            if routes[side].contains_key(&value) || can_match && !may_copy {
                continue;
            }

            let pieces = UNSPLIT + 1..UNSPLIT + 1 + self.pieces_of(&key) as i32;
            if can_match {
                routes[1 - side]
                    .insert(value.clone(), Routing::All(Destination { pieces: pieces.clone(), owner: None }));
            }
            routes[side].insert(value, Routing::RoundRobin(pieces));
        }
    }
}
