//! A window whose hot partitions are cut into [pieces](super::pieces), each a partition of its own.

use super::calls::Call;
use super::keys::{Keyed, Origin, columns_of, is_flat, projected};
use super::pieces::{Reach, SortedSample};
use super::totals::{Layout, Totals};
use super::{Prelude, SkewPlanner};
use crate::expressions::is_movable;
use crate::shared::Shared;
use datafusion::common::Column;
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::logical_expr::expr::WindowFunction;
use datafusion::logical_expr::utils::split_conjunction;
use datafusion::logical_expr::{
    BinaryExpr, Expr, ExprSchemable, Filter, LogicalPlan, Operator, SortExpr, Window, ident,
};
use firesteel_operators::Sample;
use std::collections::HashSet;
use std::sync::Arc;

const SAMPLE_ROWS_PER_PIECE: usize = 256;

/// The columns that a filter bounds from above.
pub fn limited_columns(plan: &LogicalPlan) -> Result<HashSet<Column>> {
    let mut columns = HashSet::new();
    plan.apply(|node| {
        let LogicalPlan::Filter(filter) = node else { return Ok(TreeNodeRecursion::Continue) };
        for condition in split_conjunction(&filter.predicate) {
            if let Expr::BinaryExpr(BinaryExpr {
                left,
                op: Operator::Eq | Operator::Lt | Operator::LtEq,
                right,
            }) = condition
                && right.as_literal().is_some()
            {
                columns.extend(left.column_refs().into_iter().cloned());
            }
        }
        Ok(TreeNodeRecursion::Continue)
    })?;
    Ok(columns)
}

struct Spec {
    calls: Vec<Call>,
    keys: Vec<Expr>,
    /// Empty if no function needs it.
    order: Vec<SortExpr>,
    reach: [Reach; 2],
}

impl SkewPlanner<'_> {
    fn spec(self, window: &Window) -> Option<Spec> {
        let input = window.input.schema();
        let mut reach = Default::default();
        let call = |call: &Expr| match call.clone().unalias_nested().data {
            Expr::WindowFunction(function) if is_movable(call) => Call::of(*function, input, &mut reach),
            _ => None,
        };
        let calls: Vec<_> = window.window_expr.iter().map(call).collect::<Option<_>>()?;

        let keys = calls.first()?.function.params.partition_by.clone();
        let order = calls
            .iter()
            .find(|call| call.needs_order())
            .map(|call| call.function.params.order_by.clone())
            .unwrap_or_default();
        let agrees = |call: &Call| {
            let params = &call.function.params;
            params.partition_by == keys
                && (!call.needs_order() || params.order_by == order && !order.is_empty())
        };
        let is_comparable = |key: &Expr| key.get_type(input).is_ok_and(|own| is_flat(&own));
        let fits = calls.iter().all(agrees)
            && keys.iter().chain(order.iter().map(|key| &key.expr)).all(is_comparable);
        fits.then_some(Spec { calls, keys, order, reach })
    }

    pub(super) fn window_origin(self, window: &Window, limited: &HashSet<Column>) -> Option<Origin> {
        let Spec { calls, keys, .. } = self.spec(window)?;

        // A group limit drops most rows of a hot key before the shuffle.
        let is_rank =
            matches!(&calls[..], [call] if matches!(call.function.fun.name(), "row_number" | "rank"));
        if is_rank && !keys.is_empty() && limited.contains(window.schema.columns().last()?) {
            return None;
        }
        self.origin(&window.input, keys)
    }

    pub(super) async fn split_window(
        self,
        window: &Window,
        origin: &Origin,
        name: &str,
        prelude: &mut dyn Prelude,
    ) -> Result<Option<LogicalPlan>> {
        let Some(spec) = self.spec(window) else { return Ok(None) };
        let likely = self.likely_hot_keys(origin, prelude).await?;
        if likely.is_empty() || window.input.schema().fields().is_empty() {
            return Ok(None);
        }

        // The sample, the totals and the window must all see the same rows.
        let mut window = window.clone();
        let mut rows = origin.rows;
        if !origin.is_repeatable {
            let (part, scan) = Shared::with_scan(Arc::unwrap_or_clone(window.input), name.to_owned())?;
            rows = prelude.keep(&part).await? as f64;
            window.input = Arc::new(scan);
        }

        let input = Keyed::new(&window.input, &spec.keys, &spec.order, name)?;
        let share_min = self.hot_share(rows * origin.row_bytes);
        let mut layout = Layout::default();
        if spec.order.is_empty() {
            for (value, key) in likely.into_iter().filter(|(_, key)| key.share >= share_min) {
                layout.add_unordered(value, self.pieces_of(&key));
            }
        } else if share_min <= 1.0 {
            let one_in = (rows as usize).div_ceil(self.pieces_of_all() * SAMPLE_ROWS_PER_PIECE);
            if let Some(sample) = prelude.collect(input.sample(Sample::OneIn(one_in))?).await {
                for (value, key) in input.hot_keys(&sample, share_min)? {
                    let pieces = SortedSample::new(&sample, &key.rows, &input.step.order)?
                        .pieces(self.pieces_of(&key), &spec.reach);
                    if pieces.len() > 1 {
                        layout.add_ordered(value, &pieces);
                    }
                }
            }
        }

        let split = in_pieces(&window, &spec, &input, &layout, prelude).await?;
        Ok(Some(split.unwrap_or(LogicalPlan::Window(window))))
    }
}

async fn in_pieces(
    window: &Window,
    spec: &Spec,
    input: &Keyed,
    layout: &Layout,
    prelude: &mut dyn Prelude,
) -> Result<Option<LogicalPlan>> {
    if layout.is_empty() {
        return Ok(None);
    }

    let mut known = HashSet::new();
    let wanted: Vec<_> =
        spec.calls.iter().flat_map(Call::totals).filter(|total| known.insert(total.clone())).collect();
    let order: Vec<_> = spec.order.iter().map(|key| key.expr.clone()).collect();
    let totals = Totals::compute(&wanted, input, &order, layout, prelude).await?;
    let Some(totals) = totals.filter(|totals| !spec.calls.iter().any(|call| call.is_ambiguous(totals)))
    else {
        return Ok(None);
    };

    let name_of = |at: usize| format!("{}_value_{at}", input.step.piece_column);
    let mut functions: Vec<WindowFunction> = Vec::new();
    let mut local = |function: &WindowFunction| {
        let at = functions.iter().position(|known| known == function).unwrap_or_else(|| {
            functions.push(function.clone());
            functions.len() - 1
        });
        ident(name_of(at))
    };
    let mut columns: Vec<_> = columns_of(&window.input).collect();
    for (call, column) in spec.calls.iter().zip(window.schema.columns().split_off(columns.len())) {
        // A total may overflow where no frame does.
        let Ok(value) = call.value(&totals, &mut local) else { return Ok(None) };
        columns.push(value.alias_qualified(column.relation, column.name));
    }

    let mut plan = input.split(layout.to_pieces())?;
    if !functions.is_empty() {
        let within_piece = |(at, mut function): (usize, WindowFunction)| {
            function.params.partition_by.push(input.piece());
            Expr::from(function).alias(name_of(at))
        };
        let pieces =
            Window::try_new(functions.into_iter().enumerate().map(within_piece).collect(), Arc::new(plan))?;
        plan = LogicalPlan::Filter(Filter::try_new(!input.is_copy(), Arc::new(LogicalPlan::Window(pieces)))?);
    }
    projected(plan, columns).map(Some)
}
