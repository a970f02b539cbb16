//! Groups and their aggregates.

use super::grouping_sets::{self, ExpandedSets, canonical};
use super::large_groups::{keeps_values, needs_expand};
use super::select::at_place;
use crate::expression::{Names, Value};
use crate::faults::{Fault, Result};
use crate::lower::{has, is_aggregate, is_window, parts, replaced};
use crate::position::follows_shuffle;
use crate::resolve::Resolver;
use crate::rows::{Key, Rows, project};
use crate::scope::{Scope, by_id, new_id, same_name};
use crate::size::rows_max;
use arrow::datatypes::DataType;
use datafusion::common::ScalarValue;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::logical_expr::expr::{AggregateFunction, Sort};
use datafusion::logical_expr::{Aggregate, Expr, ExprSchemable, GroupingSet, LogicalPlan, cast, lit};
use firesteel_spark_functions::{
    Order, Typed, added_in_order, collation_refused, equality_key, without_collation,
};
use firesteel_spark_tree::{Expression, GroupKind};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

/// A cube of more keys has more sets than any executor holds.
const CUBE_KEYS_MAX: usize = 12;
/// Values that are added in their order are all in memory.
const ORDERED_VALUES_MAX: usize = 1 << 20;

#[derive(Default)]
pub struct Groups {
    pub keys: Vec<Value>,
    /// `ROLLUP`, `CUBE`, `GROUPING SETS`: the places of each set's keys.
    sets: Option<Vec<Vec<usize>>>,
}

impl Resolver<'_> {
    pub(super) fn key(&mut self, key: &Expression, items: &[Value], names: Names<'_>) -> Result<Value> {
        if let Some(place) = self.ordinal(key, "spark.sql.groupByOrdinal") {
            let item = at_place(place, items, "GROUP")?;
            if has(&item.typed.expr, is_aggregate) {
                let message = format!("GROUP BY {place} names an aggregate: {}", item.text);
                return Err(Fault::new("GROUP_BY_POS_AGGREGATE", "42903", message));
            }
            return Ok(item);
        }
        if !self.session.conf.flag("spark.sql.groupByAliases", true) {
            return self.value(key, names);
        }
        // Of several aliases with one name the first counts.
        let mut aliases: Vec<Value> = Vec::new();
        for item in items {
            if !aliases.iter().any(|known| same_name(known.name(), item.name(), self.session)) {
                aliases.push(item.clone());
            }
        }
        self.value(key, Names { aliases: &aliases, ..names })
    }

    pub(super) fn groups(
        &mut self,
        kind: &GroupKind,
        mut keys: Vec<Value>,
        items: &[Value],
        names: Names<'_>,
    ) -> Result<Groups> {
        let count = keys.len();
        let sets = match kind {
            GroupKind::GroupBy | GroupKind::Piped => None,
            GroupKind::All if !self.is_all(&Expression::column("all"), items, names) => {
                keys = vec![self.key(&Expression::column("all"), items, names)?];
                None
            }
            GroupKind::All => {
                let is_key =
                    |item: &&Value| !has(&item.typed.expr, |part| is_aggregate(part) || is_window(part));
                keys = items.iter().filter(is_key).cloned().collect();
                let is_loose = |part: &Expr| is_aggregate(part) || matches!(part, Expr::Column(_));
                let outermost = parts(items.iter().map(|item| &item.typed.expr), is_loose);
                if keys.is_empty()
                    && !outermost.iter().all(is_aggregate)
                    && outermost.iter().any(is_aggregate)
                {
                    let message =
                        "GROUP BY ALL finds no key, and a column stands beside an aggregate; name the keys";
                    return Err(Fault::new("UNRESOLVED_ALL_IN_GROUP_BY", "42803", message));
                }
                None
            }
            GroupKind::Rollup => Some((0..=count).rev().map(|end| (0..end).collect()).collect()),
            GroupKind::Cube if count > CUBE_KEYS_MAX => {
                let message = format!(
                    "a cube has {CUBE_KEYS_MAX} keys at most, not {count}; GROUPING SETS names those that are needed"
                );
                return Err(Fault::new("GROUPING_SIZE_LIMIT_EXCEEDED", "54000", message));
            }
            GroupKind::Cube => {
                let set =
                    |left_out: usize| (0..count).filter(|at| left_out >> (count - 1 - at) & 1 == 0).collect();
                Some((0..1 << count).map(set).collect())
            }
            GroupKind::GroupingSets(sets) => {
                let mut place = |key: &Expression| -> Result<usize> {
                    let key = self.key(key, items, names)?;
                    Ok(keys.iter().position(|known| known.typed == key.typed).unwrap_or_else(|| {
                        keys.push(key);
                        keys.len() - 1
                    }))
                };
                Some(sets.iter().map(|set| set.iter().map(&mut place).collect()).collect::<Result<_>>()?)
            }
        };
        if let Some(key) = keys.iter().find(|key| has(&key.typed.expr, is_aggregate)) {
            return Err(Fault::new(
                "GROUP_BY_AGGREGATE",
                "42903",
                format!("GROUP BY has an aggregate: {}", key.text),
            ));
        }
        let Some(mut sets): Option<Vec<Vec<usize>>> = sets else { return Ok(Groups { keys, sets: None }) };
        // A key that is written twice has one bit in `grouping_id()`, and is NULL only where no set has it.
        let (mut distinct, mut forms, mut places) = (Vec::new(), Vec::new(), Vec::new());
        for key in keys {
            let form = canonical(&key.typed.expr);
            places.push(forms.iter().position(|known| *known == form).unwrap_or(forms.len()));
            if !forms.contains(&form) {
                forms.push(form);
                distinct.push(key);
            }
        }
        sets.iter_mut().flatten().for_each(|at| *at = places[*at]);
        Ok(Groups { keys: distinct, sets: Some(sets) })
    }

    /// The keys, and then the aggregates.
    pub(crate) fn aggregate(&self, rows: Rows, keys: Vec<Value>, aggregates: Vec<Value>) -> Result<Rows> {
        let mut items: Vec<Value> = keys.iter().cloned().chain(aggregates).collect();
        let rows = self.group(rows, &Groups { keys, sets: None }, &mut items, Vec::new())?;
        self.project(rows, items)
    }

    /// Groups by the keys of the collations. Each group shows the first of its strings.
    fn group_by_collations(
        &self,
        rows: Rows,
        groups: &Groups,
        items: &mut [Value],
        mut others: Vec<&mut Expr>,
    ) -> Result<Rows> {
        if groups.sets.is_some() {
            return Err(collation_refused("a rollup, a cube or GROUPING SETS").into());
        }

        let mut keys = groups.keys.clone();
        let mut shown = HashMap::new();
        for key in keys.iter_mut().filter(|key| key.typed.data_type.collation().is_some()) {
            shown.insert(key.typed.expr.clone(), self.total("first", [key.typed.clone()])?.expr);
            key.typed = without_collation(Typed { expr: equality_key(&key.typed), ..key.typed.clone() });
            key.column = None;
        }

        // Such an item is no longer the input's column, but an aggregate of it.
        for item in items.iter_mut().filter(|item| shown.contains_key(&item.typed.expr)) {
            item.column = None;
        }

        let exprs = items
            .iter_mut()
            .map(|item| &mut item.typed.expr)
            .chain(others.iter_mut().map(|expr| &mut **expr));
        for expr in exprs {
            let with_firsts = std::mem::take(expr).transform_down(|part| {
                Ok(match shown.get(&part) {
                    Some(first) => Transformed::new(first.clone(), true, TreeNodeRecursion::Jump),
                    None if is_aggregate(&part) => Transformed::new(part, false, TreeNodeRecursion::Jump),
                    None => Transformed::no(part),
                })
            })?;
            *expr = with_firsts.data;
        }
        self.group(rows, &Groups { keys, sets: None }, items, others)
    }

    /// One row for each group. `items` and `others` become expressions over it.
    pub(super) fn group(
        &self,
        mut rows: Rows,
        groups: &Groups,
        items: &mut [Value],
        others: Vec<&mut Expr>,
    ) -> Result<Rows> {
        if groups.keys.iter().any(|key| key.typed.data_type.collation().is_some()) {
            return self.group_by_collations(rows, groups, items, others);
        }

        let keys: Vec<Expr> = groups.keys.iter().map(|key| key.typed.expr.clone()).collect();
        let equal = rows.equality_keys(&groups.keys)?;
        let query = self.running(&rows);
        if groups.sets.is_some() {
            self.check_not_streaming(&rows, "a rollup, a cube or GROUPING SETS")?;
        }
        // A stream's sessions grow from batch to batch, in its state.
        let merged = if query.is_some() {
            equal
        } else {
            firesteel_spark_functions::with_sessions(equal, self.session)?
        };
        let ids = self.ids(&mut rows, merged)?;
        let key_columns: Vec<Expr> = ids.iter().map(|id| by_id(id)).collect();
        // A constant is one anyway, and functions have constants of their own in front.
        let (constants, mut pairs): (Vec<_>, Vec<_>) = keys
            .iter()
            .cloned()
            .zip(key_columns.clone())
            .partition(|(key, _)| matches!(key, Expr::Literal(..)));

        let mut exprs: Vec<&mut Expr> =
            items.iter_mut().map(|item| &mut item.typed.expr).chain(others).collect();
        let (sets, set_id) = (groups.sets.as_deref(), new_id("set"));
        for expr in &mut exprs {
            match constants.iter().find(|(constant, _)| sets.is_some() && constant == &**expr) {
                Some((_, column)) => **expr = column.clone(),
                None => **expr = grouping_sets::with_bits(std::mem::take(*expr), &keys, &set_id, sets)?,
            }
        }

        let is_large = self.is_large(&rows);
        let expanded = match sets {
            Some(sets) if is_large && keeps_values(&exprs, &rows) => {
                ExpandedSets::of(&mut rows, &ids, sets, &set_id)?
            }
            _ => None,
        };
        let sets = sets.filter(|_| expanded.is_none());
        let group_by = expanded.as_ref().map_or(&key_columns, |expanded| &expanded.keys);

        let is_large = is_large && sets.is_none();
        self.bound_states(&mut rows, &mut exprs, is_large.then_some(group_by))?;

        // Without input Spark has no row for the empty set, unless that is all that is asked for.
        let drops_empty =
            sets.is_some_and(|sets| sets.iter().any(Vec::is_empty) && (sets.len() > 1 || !keys.is_empty()));
        let count = drops_empty
            .then(|| self.total("count", [crate::expression::int(1)]))
            .transpose()?
            .map(|count| count.expr);
        let written = parts(exprs.iter().map(|expr| &**expr).chain(&count), is_aggregate);
        let mut calls = self.aggregate_calls(&mut rows, &written, &pairs)?;
        if keys.is_empty()
            && rows.takes_any_step()
            && follows_shuffle(&rows.plan, &self.session.conf)
            && rows_max(&rows.plan).is_some_and(|count| count * calls.len() <= ORDERED_VALUES_MAX)
        {
            for call in &mut calls {
                *call = added_in_order(std::mem::take(call), rows.plan.schema(), self.session)?;
            }
        }
        let functions: Vec<Expr> = calls.iter().flat_map(|call| parts([call], is_aggregate)).collect();
        let (plan, columns) = match query {
            Some(query) => self.stream_aggregate(query, &mut rows, (&groups.keys, &ids), functions)?,
            None if is_large && needs_expand(&functions, group_by, &rows) => {
                self.expanded(&mut rows, group_by, functions)?
            }
            None => {
                let sets = sets.map(|sets| (sets, set_id.as_str()));
                aggregated(std::mem::take(&mut rows.plan), group_by, sets, functions)?
            }
        };
        for ((written, call), column) in written.into_iter().zip(calls).zip(columns) {
            let value = call.transform_down(|part| match is_aggregate(&part) {
                true => Ok(Transformed::yes(column.clone())),
                false => Ok(Transformed::no(part)),
            })?;
            pairs.push((written, value.data));
        }
        let mut grouped = Rows::new(plan, groups.keys.iter().filter_map(|key| key.column.clone()).collect());
        if let Some(expanded) = expanded {
            grouped.extend(expanded.outputs)?;
        }
        grouped.is_one_partition = rows.has_one_partition();
        grouped.stream = rows.stream.map(|stream| crate::Stream { is_aggregated: true, ..stream });
        for count in replaced(Vec::from_iter(count), &pairs)? {
            grouped.keep_where(count.gt(lit(0_i64)))?;
        }
        let columns: HashMap<&Expr, &Expr> =
            pairs.iter().rev().map(|(written, column)| (written, column)).collect();
        for expr in &mut exprs {
            **expr = match over_known(expr, &columns) {
                Some(over) => over,
                None => {
                    over_groups(std::mem::take(*expr), &pairs, &mut grouped, &rows.scope, ids.is_empty())?
                }
            };
        }
        // Totals have NULL for keys.
        for item in items
            .iter_mut()
            .filter(|item| groups.sets.is_some() && has(&item.typed.expr, |part| key_columns.contains(part)))
        {
            item.typed.nullable = true;
            item.column.iter_mut().for_each(|column| Arc::make_mut(column).nullable = true);
        }
        grouped.scope.frames = rows.scope.frames;
        Ok(grouped)
    }

    fn in_order(&self, call: AggregateFunction, order: Vec<Sort>, rows: &Rows) -> Result<Expr> {
        let typed = |expr: Expr| -> Result<Typed> {
            let data_type = firesteel_spark_functions::spark_type(&expr.get_type(rows.plan.schema())?)?;
            Ok(Typed { expr, data_type, nullable: true })
        };
        let key = |key: Sort| {
            Ok(Order { value: typed(key.expr)?, descending: !key.asc, nulls_first: key.nulls_first })
        };
        let value = typed(call.params.args.first().cloned().unwrap_or_default())?;
        let order = order.into_iter().map(key).collect::<Result<_>>()?;
        Ok(firesteel_spark_functions::with_row_order(call, value, order, self.session)?)
    }

    /// For each call an expression with one aggregate as the operator takes it.
    fn aggregate_calls(&self, rows: &mut Rows, written: &[Expr], keys: &[(Expr, Expr)]) -> Result<Vec<Expr>> {
        let mut arguments = Vec::new();
        for call in written {
            call.apply_children(|argument| {
                arguments.push(argument.clone());
                Ok(TreeNodeRecursion::Continue)
            })?;
        }
        let arguments = self.lower(rows, replaced(arguments, keys)?)?;
        let order = match written.iter().any(observes_order) && self.running(rows).is_none() {
            true => {
                let seen = arguments.iter().flat_map(Expr::column_refs).map(|column| column.name.clone());
                let mut seen: Vec<String> = seen.collect();
                seen.sort();
                seen.dedup();
                rows.total_order(&seen, &self.session.conf)?
            }
            false => Vec::new(),
        };
        let mut arguments = arguments.into_iter();
        let call = |call: &Expr| {
            let call =
                call.clone().map_children(|old| Ok(Transformed::yes(arguments.next().unwrap_or(old))))?.data;
            match (observes_order(&call), call) {
                (true, Expr::AggregateFunction(call)) => {
                    self.in_order(call, order.iter().map(Key::sort).collect(), rows)
                }
                // Checkpoints have the state of DataFusion's ordered list, which is slow.
                (_, Expr::AggregateFunction(mut call))
                    if rows.stream.is_none()
                        && call.func.name() == "array_agg"
                        && !call.params.distinct
                        && !call.params.order_by.is_empty() =>
                {
                    let order = std::mem::take(&mut call.params.order_by);
                    self.in_order(call, order, rows)
                }
                (_, call) => Ok(call),
            }
        };
        written.iter().map(call).collect()
    }
}

/// `first`, `last` and `collect_list` without an order of their own take that of the rows.
fn observes_order(call: &Expr) -> bool {
    let Expr::AggregateFunction(function) = call else { return false };
    firesteel_spark_functions::observes_order(&function.func)
        && function.params.order_by.is_empty()
        && !function.params.distinct
}

/// The operator, and the column of each call. `sets` come with an id for the number of a row's set.
pub(super) fn aggregated(
    input: LogicalPlan,
    keys: &[Expr],
    sets: Option<(&[Vec<usize>], &str)>,
    calls: Vec<Expr>,
) -> Result<(LogicalPlan, Vec<Expr>)> {
    let mut outputs = parts(keys, |_| true);
    let sets = sets.filter(|(sets, _)| sets.len() > 1 || !keys.is_empty());
    let group_by = match sets {
        None if keys.is_empty() && calls.is_empty() => {
            return Ok((super::sources::one_row()?.plan, Vec::new()));
        }
        None => outputs.clone(),
        Some((sets, set_id)) => {
            let is_in_a_set = |key: &Expr| sets.iter().flatten().any(|at| keys[*at] == *key);
            for key in outputs.iter_mut().filter(|key| !is_in_a_set(key)) {
                let null = ScalarValue::try_from(key.get_type(input.schema().as_ref())?)?;
                let id = key.schema_name().to_string();
                *key = lit(null).alias(id);
            }
            outputs.push(cast(by_id(Aggregate::INTERNAL_GROUPING_ID), DataType::UInt64).alias(set_id));
            let sets = sets.iter().map(|set| parts(set.iter().map(|at| &keys[*at]), |_| true));
            vec![Expr::GroupingSet(GroupingSet::GroupingSets(sets.collect()))]
        }
    };
    let (mut names, mut columns, mut aggregates) = (HashSet::new(), Vec::new(), Vec::new());
    // DataFusion's rule for DISTINCT knows calls without an alias only.
    let needs_own_name = |call: &Expr| matches!(call, Expr::AggregateFunction(call) if call.params.distinct);
    let keeps_names = calls.iter().any(needs_own_name);
    for call in calls {
        let name = call.schema_name().to_string();
        let id = new_id(&name);
        columns.push(by_id(&id));
        if keeps_names && aggregates.contains(&call) {
            outputs.push(by_id(&name).alias(id));
        } else if keeps_names && names.insert(name.clone()) {
            outputs.push(by_id(&name).alias(id));
            aggregates.push(call);
        } else {
            outputs.push(by_id(&id));
            aggregates.push(call.alias(id));
        }
    }
    let plan = crate::wide::aggregate(input, group_by, aggregates)?;
    Ok((project(plan, outputs)?, columns))
}

/// `expr` with the column of each key and aggregate in its place. Adds to `grouped` the keys that its subqueries read.
fn over_groups(
    expr: Expr,
    pairs: &[(Expr, Expr)],
    grouped: &mut Rows,
    input: &Scope,
    has_no_keys: bool,
) -> Result<Expr> {
    let schema = Arc::clone(grouped.plan.schema());
    let loose =
        |expr: &Expr| expr.column_refs().into_iter().find(|column| !schema.has_column(column)).cloned();
    let mut over = replaced(vec![expr.clone()], pairs)?.pop().unwrap_or_default();
    if loose(&over).is_some() {
        // `1 + a` is the key `a + 1`.
        let forms: Vec<Expr> = pairs.iter().map(|(written, _)| canonical(written)).collect();
        let replace = |part: Expr| {
            let form = canonical(&part);
            Ok(match forms.iter().position(|known| *known == form) {
                Some(at) => Transformed::new(pairs[at].1.clone(), true, TreeNodeRecursion::Jump),
                None => Transformed::no(part),
            })
        };
        over = expr.transform_down(replace)?.data;
    }
    if let Some(column) = loose(&over) {
        return Err(not_grouped(&column.name, input, has_no_keys));
    }
    for id in outer_references(&over).into_iter().filter(|id| input.all().any(|column| column.id == *id)) {
        if !grouped.plan.schema().has_column_with_unqualified_name(&id) {
            let key = pairs.iter().find(|(key, _)| *key == by_id(&id));
            let (_, column) = key.ok_or_else(|| not_grouped(&id, input, has_no_keys))?;
            grouped.extend(vec![(column.clone(), id)])?;
        }
    }
    Ok(over)
}

/// The ids that the subqueries in an expression read from outside.
fn outer_references(expr: &Expr) -> Vec<String> {
    let mut ids = Vec::new();
    // The visitor itself never fails.
    let _ = expr.apply(|part| {
        let references = match part {
            Expr::ScalarSubquery(subquery) => subquery.outer_ref_columns.as_slice(),
            Expr::Exists(exists) => &exists.subquery.outer_ref_columns,
            Expr::InSubquery(among) => &among.subquery.outer_ref_columns,
            _ => &[],
        };
        for reference in references {
            if let Expr::OuterReferenceColumn(_, column) = reference {
                ids.push(column.name.clone());
            }
        }
        Ok(TreeNodeRecursion::Continue)
    });
    ids
}

fn not_grouped(id: &str, scope: &Scope, has_no_keys: bool) -> Fault {
    let name = scope.all().find(|column| column.id == id).map_or(id, |column| &column.name);
    let message = format!(
        "\"{name}\" is neither grouped by nor inside an aggregate; group by it, or write any_value({name})"
    );
    let condition = if has_no_keys { "MISSING_GROUP_BY" } else { "MISSING_AGGREGATION" };
    Fault::new(condition, "42803", message).with("expression", format!("\"{name}\""))
}

/// The usual case of [`over_groups`], without a search: there may be thousands of items. `None` if it reads anything but `columns`.
fn over_known(expr: &Expr, columns: &HashMap<&Expr, &Expr>) -> Option<Expr> {
    let mut is_known = !crate::lower::has_subquery(expr);
    let over = expr.clone().transform_down(|part| {
        if let Some(column) = columns.get(&part) {
            return Ok(Transformed::new(Expr::clone(column), true, TreeNodeRecursion::Jump));
        }
        is_known &= !matches!(part, Expr::Column(_));
        Ok(Transformed::no(part))
    });
    over.ok().filter(|_| is_known).map(|over| over.data)
}
