//! Parts of expressions that need an operator: generators, numbers of rows and partitions, windows.

use crate::faults::Result;
use crate::resolve::Resolver;
use crate::rows::{Key, Rows};
use crate::scope::{by_id, new_id};
use arrow::datatypes::DataType as Arrow;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::common::{Column as PlanColumn, NullHandling, UnnestOptions};
use datafusion::functions_window::row_number::row_number_udwf;
use datafusion::logical_expr::expr::{Sort, Unnest, WindowFunction, WindowFunctionParams};
use datafusion::logical_expr::{
    Expr, LogicalPlan, LogicalPlanBuilder, Window, WindowFrame, WindowFrameUnits, WindowFunctionDefinition,
    cast, lit,
};
use firesteel_spark_functions::{Position, inside_window, observes_order, with_list_views};
use std::collections::HashSet;
use std::sync::Arc;

pub fn has(expr: &Expr, is_it: impl Fn(&Expr) -> bool) -> bool {
    expr.exists(|part| Ok(is_it(part))).unwrap_or(false)
}

pub fn has_subquery(expr: &Expr) -> bool {
    has(expr, |part| matches!(part, Expr::ScalarSubquery(_) | Expr::Exists(_) | Expr::InSubquery(_)))
}

pub fn is_aggregate(expr: &Expr) -> bool {
    matches!(expr, Expr::AggregateFunction(_))
}

pub fn is_window(expr: &Expr) -> bool {
    matches!(expr, Expr::WindowFunction(_))
}

/// The outermost parts of a kind, each once.
pub fn parts<'e>(exprs: impl IntoIterator<Item = &'e Expr>, is_it: impl Fn(&Expr) -> bool) -> Vec<Expr> {
    let (mut found, mut seen) = (Vec::new(), HashSet::new());
    for expr in exprs {
        // The visitor itself never fails.
        let _ = expr.apply(|part| {
            if !is_it(part) {
                return Ok(TreeNodeRecursion::Continue);
            }
            if seen.insert(part) {
                found.push(part.clone());
            }
            Ok(TreeNodeRecursion::Jump)
        });
    }
    found
}

/// Puts the second of each pair where the first stands.
pub fn replaced(exprs: Vec<Expr>, pairs: &[(Expr, Expr)]) -> Result<Vec<Expr>> {
    let replace = |part: Expr| {
        Ok(match pairs.iter().find(|(old, _)| *old == part) {
            Some((_, new)) => Transformed::new(new.clone(), true, TreeNodeRecursion::Jump),
            None => Transformed::no(part),
        })
    };
    exprs.into_iter().map(|expr| Ok(expr.transform_down(replace)?.data)).collect()
}

/// `row_number()` as a BIGINT from 0.
pub fn place_among(partition_by: Vec<Expr>, order_by: Vec<Sort>) -> Expr {
    let mut number = WindowFunction::new(row_number_udwf(), Vec::new());
    number.params.window_frame = WindowFrame::new(Some(true));
    (number.params.partition_by, number.params.order_by) = (partition_by, order_by);
    cast(Expr::WindowFunction(Box::new(number)), Arrow::Int64) - lit(1i64)
}

impl Resolver<'_> {
    /// The same values as expressions that a projection or a filter above `rows` can evaluate.
    pub fn lower(&self, rows: &mut Rows, mut exprs: Vec<Expr>) -> Result<Vec<Expr>> {
        // One by one: a later generator may read what an earlier one gives.
        while let Some(Expr::Unnest(list)) = parts(&exprs, is_first_generator).into_iter().next() {
            let element = self.generate(rows, &list)?;
            exprs = replaced(exprs, &[(Expr::Unnest(list), element)])?;
        }
        for part in parts(&exprs, |part| Position::of(part).is_some()) {
            if Position::of(&part) == Some(Position::Row) {
                self.check_not_streaming(rows, "monotonically_increasing_id")?;
            }
            let value = match Position::of(&part) {
                Some(Position::Partition) => self.partition_id(rows)?,
                Some(Position::Draw) if !rows.draws_as_spark() => rows.identity(&self.session.conf)?,
                _ => self.row_id(rows)?,
            };
            exprs = replaced(exprs, &[(part, value)])?;
        }
        for expr in exprs.iter_mut().filter(|expr| has(expr, is_window)) {
            let fused = |part| Ok(inside_window(&part).map_or(Transformed::no(part), Transformed::yes));
            *expr = std::mem::take(expr).transform_up(fused)?.data;
        }
        let windows = parts(&exprs, is_window);
        if !windows.is_empty() {
            self.check_not_streaming(rows, "a window function with OVER")?;
            let pairs = self.windows(rows, windows)?;
            exprs = replaced(exprs, &pairs)?;
        }
        let mut exprs = self.lower_python(rows, exprs)?;
        for expr in exprs.iter_mut().filter(|expr| has(expr, |part| matches!(part, Expr::Lambda(_)))) {
            *expr = with_list_views(std::mem::take(expr))?;
        }
        rows.fence_for(&exprs)?;
        Ok(exprs)
    }

    /// The ids of columns with these values.
    pub fn ids(&self, rows: &mut Rows, exprs: Vec<Expr>) -> Result<Vec<String>> {
        let mut added: Vec<(Expr, String)> = Vec::new();
        let id = |expr: Expr| {
            if let Expr::Column(column) = expr {
                return column.name;
            }
            if let Some((_, id)) = added.iter().find(|(known, _)| *known == expr) {
                return id.clone();
            }
            let id = new_id("");
            added.push((expr, id.clone()));
            id
        };
        let ids = self.lower(rows, exprs)?.into_iter().map(id).collect();
        rows.extend(added)?;
        Ok(ids)
    }

    pub fn id(&self, rows: &mut Rows, expr: Expr) -> Result<String> {
        Ok(self.ids(rows, vec![expr])?.concat())
    }

    pub fn filter(&self, rows: &mut Rows, condition: Expr) -> Result<()> {
        crate::relation::drop_nulls_early(rows, &condition)?;
        let condition = crate::relation::with_conditions_marked(condition)?;
        self.lower(rows, vec![condition])?.into_iter().try_for_each(|condition| rows.keep_where(condition))
    }

    fn generate(&self, rows: &mut Rows, list: &Unnest) -> Result<Expr> {
        let id = new_id("element");
        let lists = self.lower(rows, vec![list.expr.as_ref().clone().unalias()])?;
        rows.extend(lists.into_iter().map(|list| (list, id.clone())).collect())?;
        let null_handling =
            if list.outer { NullHandling::PreserveAndExpandEmpty } else { NullHandling::Drop };
        let options = UnnestOptions { null_handling, recursions: Vec::new() };
        rows.step(|plan| {
            LogicalPlanBuilder::from(plan)
                .unnest_column_with_options(PlanColumn::new_unqualified(&id), options)?
                .build()
        })?;
        Ok(by_id(&id))
    }

    /// Plans one operator for each way to partition and sort; returns the column of each window.
    fn windows(&self, rows: &mut Rows, windows: Vec<Expr>) -> Result<Vec<(Expr, Expr)>> {
        let mut inputs = Vec::new();
        for window in &windows {
            window.apply_children(|part| {
                inputs.extend((!matches!(part, Expr::Literal(..) | Expr::Column(_))).then(|| part.clone()));
                Ok(TreeNodeRecursion::Continue)
            })?;
        }
        let columns = self.ids(rows, inputs.clone())?;
        let inputs: Vec<_> = inputs.into_iter().zip(columns.iter().map(|id| by_id(id))).collect();
        let (mut pairs, mut operators) = (Vec::new(), Vec::<((Vec<Expr>, Vec<Sort>), Vec<Expr>)>::new());
        let ties = match windows.iter().any(observes_ties) {
            true => rows.total_order(&rows.visible(), &self.session.conf)?,
            false => rows.order.clone(),
        };
        for window in windows {
            let mut over_columns = window.clone().map_children(|part| {
                let column = inputs.iter().find(|(input, _)| *input == part);
                Ok(Transformed::yes(column.map_or(part, |(_, column)| column.clone())))
            })?;
            let Expr::WindowFunction(function) = &mut over_columns.data else { continue };
            if observes_ties(&window) {
                break_ties(&mut function.params, &ties);
            }
            let id = new_id(function.fun.name());
            let way = (function.params.partition_by.clone(), function.params.order_by.clone());
            match operators.iter_mut().find(|(known, _)| *known == way) {
                Some((_, functions)) => functions.push(over_columns.data.alias(&id)),
                None => {
                    // Rows that are sorted by more keys need no second sort by fewer. It passes no other window, whose order would then be the last.
                    let coarser = operators.iter().rev().take_while(|((keys, order), _)| {
                        *keys == way.0 && !order.is_empty() && way.1.starts_with(order)
                    });
                    let place = operators.len() - coarser.count();
                    operators.insert(place, (way, vec![over_columns.data.alias(&id)]));
                }
            }
            pairs.push((window, by_id(&id)));
        }
        for ((partition_by, order_by), functions) in operators {
            rows.step(|plan| Window::try_new(functions, Arc::new(plan)).map(LogicalPlan::Window))?;
            self.after_window(rows, partition_by, order_by)?;
        }
        Ok(pairs)
    }
}

/// Whether the window's value depends on the order of rows that its own order leaves open.
fn observes_ties(window: &Expr) -> bool {
    let Expr::WindowFunction(function) = window else { return false };
    let frame = &function.params.window_frame;
    let is_whole = frame.start_bound.is_unbounded() && frame.end_bound.is_unbounded();
    match function.fun.name() {
        "row_number" | "ntile" | "lag" | "lead" => true,
        "rank" | "dense_rank" | "percent_rank" | "cume_dist" => false,
        "first_value" | "last_value" | "nth_value" if is_whole => true,
        _ if is_whole => {
            matches!(&function.fun, WindowFunctionDefinition::AggregateUDF(of) if observes_order(of))
        }
        // More keys would part the peers of a RANGE frame.
        _ => frame.units == WindowFrameUnits::Rows,
    }
}

fn break_ties(window: &mut WindowFunctionParams, ties: &[Key]) {
    window.order_by.retain(|key| !matches!(key.expr, Expr::Literal(..)));
    let known: Vec<Expr> =
        window.order_by.iter().map(|key| key.expr.clone()).chain(window.partition_by.clone()).collect();
    window.order_by.extend(ties.iter().map(Key::sort).filter(|key| !known.contains(&key.expr)));
    if window.window_frame.units != WindowFrameUnits::Rows {
        // Either the frame is the whole partition, or the function has none.
        window.window_frame = WindowFrame::new(None);
    }
}

fn is_first_generator(expr: &Expr) -> bool {
    matches!(expr, Expr::Unnest(list) if !has(&list.expr, |part| matches!(part, Expr::Unnest(_))))
}
