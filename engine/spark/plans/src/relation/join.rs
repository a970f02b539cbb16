//! Joins.

use super::guards::drop_nulls_early;
use super::join_hints::with_hint;
use crate::expression::{Names, Value};
use crate::faults::{Fault, Result, quoted};
use crate::position::{JoinStrategy, Side, join_strategy};
use crate::resolve::Resolver;
use crate::rows::{Dealing, Layout, Rows, renamed};
use crate::scope::{Column, Frame, Scope, same_name};
use crate::size::is_small;
use datafusion::common::NullEquality;
use datafusion::logical_expr::utils::conjunction;
use datafusion::logical_expr::{Expr, Join, JoinConstraint, JoinType, LogicalPlan, lit};
use firesteel_operators::JoinHint;
use firesteel_spark_functions::{self as functions, Kind, Position};
use firesteel_spark_tree::{Expression, Generator, JoinCondition, JoinKind, Node, Relation, SubqueryKind};
use std::sync::Arc;

impl Resolver<'_> {
    pub(super) fn join(
        &mut self,
        left: &Relation,
        right: &Relation,
        kind: JoinKind,
        condition: &JoinCondition,
        lateral: bool,
    ) -> Result<Rows> {
        let is_data_frame = left.plan_id.is_some();
        let [left_hint, right_hint] = [left, right].map(|side| self.hint_for(side).filter(|_| !lateral));
        let mut left = self.relation(left)?;
        if let Some(generator) = as_generator(self, right, kind, condition).filter(|_| lateral) {
            let mut rows = self.lateral_view(left, &generator)?;
            if let JoinCondition::On(condition) = condition {
                let condition = self.condition(condition, Names::of(&rows.scope))?;
                self.filter(&mut rows, condition)?;
            }
            return Ok(rows);
        }
        // A selection from a generator is one from the lateral view.
        if let Node::Project { input, expressions } = &right.node
            && let Some(generator) = as_generator(self, input, kind, condition)
                .filter(|generator| lateral && !generator.outer && *condition == JoinCondition::None)
        {
            let (outer, mut items) = (left.scope.columns.len(), super::columns::all_of(&left));
            let rows = self.lateral_view(left.clone(), &generator)?;
            let own = Scope { columns: rows.scope.columns[outer..].to_vec(), ..Scope::default() };
            if let Ok(values) = self.values(expressions, Names::of(&own))
                && !values.iter().any(|value| {
                    crate::lower::has(&value.typed.expr, |part| {
                        crate::lower::is_aggregate(part) || crate::lower::is_window(part)
                    })
                })
            {
                items.extend(values);
                return self.project(rows, items);
            }
        }
        let mut right = if lateral { self.lateral(right, &left.scope)? } else { self.relation(right)? };
        // Spark sends a small table to the other side's rows, which so keep their order.
        let keeps_order = is_data_frame && !lateral && kind != JoinKind::Full && self.outer.is_empty();
        let streamed = keeps_order && self.is_small(&left) && self.is_small(&right);
        let stays_in_one_partition =
            !lateral && self.outer.is_empty() && self.streams_one_partition(&left, &right, kind);
        let side = if kind == JoinKind::Right { &mut right } else { &mut left };
        let was_sorted_within = side.is_sorted_within;
        let order = if streamed { std::mem::take(&mut side.order) } else { Vec::new() };
        let mut rows =
            self.joined(with_hint(left, left_hint)?, with_hint(right, right_hint)?, kind, condition)?;
        let side = if kind == JoinKind::Right { Side::Right } else { Side::Left };
        if !order.is_empty() && rows.join_keeps_order_of(side, &self.session.conf) {
            let layout = rows.layout.take().filter(|_| was_sorted_within);
            rows.order_by(order);
            (rows.is_sorted_within, rows.layout) = (layout.is_some(), layout);
        }
        rows.is_one_partition = stays_in_one_partition;
        Ok(rows)
    }

    /// Whether Spark broadcasts one side to the only partition of the other.
    fn streams_one_partition(&self, left: &Rows, right: &Rows, kind: JoinKind) -> bool {
        let streams = |probe: &Rows, build: &Rows| probe.has_one_partition() && self.is_small(build);
        match kind {
            JoinKind::Inner | JoinKind::Cross => streams(left, right) || streams(right, left),
            JoinKind::Left | JoinKind::LeftSemi | JoinKind::LeftAnti => streams(left, right),
            JoinKind::Right => streams(right, left),
            JoinKind::Full => false,
        }
    }

    fn lateral(&mut self, relation: &Relation, left: &Scope) -> Result<Rows> {
        let mut rows = self.inside(relation, left)?;
        if rows.plan.all_out_ref_exprs().is_empty() {
            return Ok(rows);
        }
        rows.scope.close();
        let plan = rows.clone().output(&[])?;
        rows.scope.change(|column| column.id = crate::scope::new_id(&column.name));
        let plan = renamed(plan, rows.scope.columns.iter().map(|column| column.id.clone()))?;
        Ok(Rows { plan: LogicalPlan::Subquery(Self::as_subquery(plan)), ..rows })
    }

    pub(super) fn joined(
        &mut self,
        left: Rows,
        right: Rows,
        kind: JoinKind,
        condition: &JoinCondition,
    ) -> Result<Rows> {
        let (rows, pairs) = self.with_both_keys(left, right, kind, condition, None)?;
        if pairs.is_empty() { Ok(rows) } else { self.merge_keys(rows, &pairs, kind) }
    }

    /// The rows that meet the condition and `more`, and the pairs of keys of `USING`.
    #[inline(never)]
    pub(super) fn with_both_keys(
        &mut self,
        mut left: Rows,
        mut right: Rows,
        kind: JoinKind,
        condition: &JoinCondition,
        more: Option<Expr>,
    ) -> Result<(Rows, Vec<[Arc<Column>; 2]>)> {
        if matches!(kind, JoinKind::Right | JoinKind::Full) {
            left.scope.change(|column| column.nullable = true);
        }
        if matches!(kind, JoinKind::Left | JoinKind::Full) {
            right.scope.change(|column| column.nullable = true);
        }
        let (one, other) = (&left.scope, &right.scope);
        let both = Scope {
            columns: [&one.columns[..], &other.columns].concat(),
            keys: [&one.keys[..], &other.keys].concat(),
            frames: [&one.frames[..], &other.frames].concat(),
            file: one.file.clone().xor(other.file.clone()),
            ..Scope::default()
        };
        let pairs = self.common_columns(one, other, condition)?;
        let filter = match condition {
            JoinCondition::On(condition) => Some(self.join_condition(condition, [one, other], &both)?),
            _ => {
                let equal = pairs.iter().map(|[one, other]| Ok(self.equal_columns(one, other)?.expr));
                conjunction(equal.collect::<Result<Vec<Expr>>>()?)
            }
        };
        let filter = conjunction(filter.into_iter().chain(more));
        if filter
            .as_ref()
            .is_some_and(|filter| crate::lower::has(filter, |part| Position::of(part).is_some()))
        {
            let message = "the condition of a join cannot depend on chance; make a column of that first";
            return Err(Fault::new("INVALID_NON_DETERMINISTIC_EXPRESSIONS", "42K0E", message));
        }
        let join_type = match kind {
            JoinKind::Inner | JoinKind::Cross => JoinType::Inner,
            JoinKind::Left => JoinType::Left,
            JoinKind::Right => JoinType::Right,
            JoinKind::Full => JoinType::Full,
            JoinKind::LeftSemi => JoinType::LeftSemi,
            JoinKind::LeftAnti => JoinType::LeftAnti,
        };
        if let Some(filter) = &filter {
            if matches!(join_type, JoinType::Inner | JoinType::LeftSemi | JoinType::Right) {
                drop_nulls_early(&mut left, filter)?;
            }
            if !matches!(join_type, JoinType::Right | JoinType::Full) {
                drop_nulls_early(&mut right, filter)?;
            }
        }
        let (filter, later) = match filter {
            Some(filter) => self.python_in_join([&mut left, &mut right], filter)?,
            None => (None, None),
        };
        if later.is_some() && join_type != JoinType::Inner {
            let message = "a Python function of both sides can stand in the condition of an inner join only";
            return Err(Fault::new("UNSUPPORTED_FEATURE.PYTHON_UDF_IN_ON_CLAUSE", "0A000", message));
        }
        if let Some(query) = self.running(&left).filter(|_| right.stream.is_some()) {
            let mut rows = self.stream_join(query, [left, right], join_type, (condition, filter), both)?;
            later.map_or(Ok(()), |later| self.filter(&mut rows, later))?;
            return Ok((rows, pairs));
        }
        let filter = filter.or_else(|| (join_type != JoinType::Inner).then(|| lit(true)));
        let sides = (Arc::new(left.plan), Arc::new(right.plan));
        let join = Join::try_new(
            sides.0,
            sides.1,
            Vec::new(),
            filter,
            join_type,
            JoinConstraint::On,
            NullEquality::NullEqualsNothing,
            false,
        )?;
        let scope = if matches!(kind, JoinKind::LeftSemi | JoinKind::LeftAnti) { left.scope } else { both };
        let computed = left.computed.into_iter().chain(right.computed).collect();
        let layout = self.layout_after(&join, [left.layout, right.layout]);
        let mut rows = Rows { scope, computed, layout, ..Rows::new(LogicalPlan::Join(join), Vec::new()) };
        later.map_or(Ok(()), |later| self.filter(&mut rows, later))?;
        Ok((rows, pairs))
    }

    /// The partitions by a key that a script has asked for outlast a join whose other side Spark broadcasts.
    fn layout_after(&self, join: &Join, layouts: [Option<Layout>; 2]) -> Option<Layout> {
        let [left, right] =
            layouts.map(|layout| layout.filter(|layout| matches!(layout.by, Dealing::Column(_))));
        left.as_ref().or(right.as_ref()).filter(|_| self.outer.is_empty())?;

        let conf = &self.session.conf;
        let (layout, other) = match join_strategy(join, conf)? {
            JoinStrategy::BroadcastHash { streamed: Side::Left, is_shuffled: false } => (left, &join.right),
            JoinStrategy::BroadcastHash { streamed: Side::Right, is_shuffled: false } => (right, &join.left),
            _ => return None,
        };
        layout.filter(|_| is_small(other, conf) || JoinHint::of(other) == Some(JoinHint::Broadcast))
    }

    /// As in Spark, `df.join(df, df.id == df.id)` compares the two sides.
    fn join_condition(&mut self, condition: &Expression, sides: [&Scope; 2], both: &Scope) -> Result<Expr> {
        let mut across = condition.clone();
        if !compare_across_sides(&mut across, sides) {
            return self.condition(condition, Names::of(both));
        }

        let mut both = both.clone();
        for (side, plan_id) in sides.into_iter().zip(SIDE_IDS) {
            both.frames.push(Frame {
                plan_id,
                columns: side.columns.as_slice().into(),
                hidden: Vec::new(),
                is_input: true,
            });
        }
        self.condition(&across, Names::of(&both))
    }

    /// Both sides' columns of `USING` and `NATURAL`.
    fn common_columns(
        &self,
        left: &Scope,
        right: &Scope,
        condition: &JoinCondition,
    ) -> Result<Vec<[Arc<Column>; 2]>> {
        let find = |name: &str, scope: &Scope, side: &str| {
            scope
                .columns
                .iter()
                .find(|column| same_name(&column.name, name, self.session))
                .cloned()
                .ok_or_else(|| {
                    let names = scope
                        .columns
                        .iter()
                        .map(|column| quoted([&column.name]))
                        .collect::<Vec<_>>()
                        .join(", ");
                    let message =
                        format!("the {side} side of the join has no column `{name}`; it has [{names}]");
                    Fault::new("UNRESOLVED_USING_COLUMN_FOR_JOIN", "42703", message)
                        .with("colName", quoted([name]))
                        .with("side", side)
                        .with("suggestion", names)
                })
        };
        let pair =
            |name: &String| -> Result<_> { Ok([find(name, left, "left")?, find(name, right, "right")?]) };
        match condition {
            JoinCondition::Using(names) => names.iter().map(pair).collect(),
            JoinCondition::Natural => {
                Ok(left.columns.iter().filter_map(|column| pair(&column.name).ok()).collect())
            }
            JoinCondition::None | JoinCondition::On(_) => Ok(Vec::new()),
        }
    }

    /// Shows each pair of keys as one column, in front.
    fn merge_keys(&self, rows: Rows, pairs: &[[Arc<Column>; 2]], kind: JoinKind) -> Result<Rows> {
        let merged = pairs.iter().map(|[left, right]| match kind {
            JoinKind::Full => {
                Ok(Value::named(self.call("coalesce", [left.typed(), right.typed()])?, &left.name))
            }
            JoinKind::Right => Ok(Value::of(right)),
            _ => Ok(Value::of(left)),
        });
        let mut items = merged.collect::<Result<Vec<_>>>()?;
        let is_key = |column: &Arc<Column>| pairs.iter().flatten().any(|key| key.id == column.id);
        items.extend(rows.scope.columns.iter().filter(|column| !is_key(column)).map(Value::of));
        let mut rows = self.project(rows, items)?;
        let scope = &mut rows.scope;
        let hidden: Vec<_> = scope.dropped.extract_if(.., |column| is_key(column)).collect();
        for frame in &mut scope.frames {
            let own = frame.columns.iter().filter(|column| hidden.iter().any(|key| key.id == column.id));
            frame.hidden.extend(own.cloned());
        }
        scope.keys.extend(hidden);
        Ok(rows)
    }
}

/// `LATERAL explode(a) t(x)` is a lateral view.
fn as_generator(
    resolver: &Resolver<'_>,
    right: &Relation,
    kind: JoinKind,
    condition: &JoinCondition,
) -> Option<Generator> {
    let always = JoinCondition::On(Expression::Literal(firesteel_spark_tree::Literal::Boolean(true)));
    let outer = match (kind, condition) {
        (JoinKind::Inner | JoinKind::Cross, JoinCondition::None | JoinCondition::On(_)) => false,
        (JoinKind::Left, _) if *condition == JoinCondition::None || *condition == always => true,
        _ => return None,
    };
    let of_rows = |function, arguments: &[Expression]| {
        let is_table =
            |argument: &_| matches!(argument, Expression::Subquery { kind: SubqueryKind::Table(_), .. });
        (!arguments.iter().any(is_table)).then(|| Generator {
            function,
            outer,
            table: None,
            columns: Vec::new(),
        })
    };
    match &right.node {
        Node::Alias { input, name, columns } => {
            let inner = as_generator(resolver, input, kind, condition)?;
            let columns = if columns.is_empty() { inner.columns } else { columns.clone() };
            Some(Generator { table: name.last().cloned(), columns, ..inner })
        }
        Node::ToDf { input, columns } => {
            Some(Generator { columns: columns.clone(), ..as_generator(resolver, input, kind, condition)? })
        }
        Node::TableFunction { name, arguments }
            if functions::kind(name) == Some(Kind::Generator)
                || resolver.catalog.function(name, true).is_some() =>
        {
            of_rows(Expression::call(name, arguments.clone()), arguments)
        }
        Node::PythonTable { function, arguments } => of_rows(
            Expression::Python { function: Arc::clone(function), arguments: arguments.clone() },
            arguments,
        ),
        _ => None,
    }
}

/// Numbers that no DataFrame has.
const SIDE_IDS: [i64; 2] = [i64::MIN, i64::MIN + 1];

/// Points the operands of each `df.x == df.x` to the two sides, if both have `df`. Returns whether there was any.
fn compare_across_sides(condition: &mut Expression, sides: [&Scope; 2]) -> bool {
    let Expression::Function { name, arguments, .. } = condition else { return false };
    let is_trivial = matches!(name.as_str(), "==" | "=" | "<=>") && arguments.first() == arguments.last();
    if let [Expression::Column { plan_id: Some(left), .. }, Expression::Column { plan_id: Some(right), .. }] =
        &mut arguments[..]
        && is_trivial
        && sides.iter().all(|side| side.has_frame(*left))
    {
        [*left, *right] = SIDE_IDS;
        return true;
    }
    arguments.iter_mut().fold(false, |found, argument| compare_across_sides(argument, sides) | found)
}
