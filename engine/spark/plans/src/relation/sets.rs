//! `UNION`, `INTERSECT`, `EXCEPT`, and rows that are there twice.

use super::columns::all_of;
use super::layout::UnitedPartitions;
use crate::expression::{Value, null};
use crate::faults::{Fault, Result};
use crate::lower::place_among;
use crate::resolve::Resolver;
use crate::rows::{Key, Rows, project};
use crate::scope::{Column, Scope, by_id, new_id, same_name};
use arrow::datatypes::FieldRef;
use datafusion::logical_expr::{
    Distinct, JoinType, LogicalPlan, LogicalPlanBuilder, Operator, Union, binary_expr, lit,
};
use firesteel_operators::few_partition_keys;
use firesteel_spark_functions::{
    Typed, collation_refused, common_type, common_type_by_position, equality_key, literal, needs_equality_key,
};
use firesteel_spark_tree::{DataType, Field, Literal, Relation, SetOperator};
use std::sync::Arc;

fn has_collation(scope: &Scope) -> bool {
    scope.columns.iter().any(|column| column.data_type.collation().is_some())
}

/// For a set operation whose keys cannot take the place of its values.
fn joined_by_keys(
    left: LogicalPlan,
    right: LogicalPlan,
    kind: JoinType,
    scope: &Scope,
) -> Result<LogicalPlan> {
    let is_same = |(column, other): (&Arc<Column>, &FieldRef)| {
        let other = Typed { expr: by_id(other.name()), ..column.typed() };
        binary_expr(equality_key(&column.typed()), Operator::IsNotDistinctFrom, equality_key(&other))
    };
    let conditions = Vec::from_iter(scope.columns.iter().zip(right.schema().fields()).map(is_same));
    Ok(LogicalPlanBuilder::from(left).join_on(right, kind, conditions)?.build()?)
}

impl Resolver<'_> {
    #[inline(never)]
    pub(super) fn set_operation(
        &self,
        left: Rows,
        right: Rows,
        operator: SetOperator,
        all: bool,
    ) -> Result<Rows> {
        let columns = self.set_columns(&left.scope, &right.scope, operator)?;
        let mut scope = Scope { columns, frames: left.scope.frames.clone(), ..Scope::default() };
        // `df.x` finds the union's column where it has found the left side's.
        for frame in &mut scope.frames {
            let new = |old: &Arc<Column>| {
                let at = left.scope.columns.iter().position(|column| column.id == old.id)?;
                Some(Arc::clone(&scope.columns[at]))
            };
            frame.columns = frame.columns.iter().filter_map(new).collect();
        }
        let is_union = operator == SetOperator::Union;
        let is_collated = has_collation(&scope);
        if is_union && all {
            let sides = [&left.scope.file, &right.scope.file];
            let nullable = sides.iter().any(|file| file.as_ref().is_none_or(|file| file.nullable));
            let first = sides.into_iter().flatten().next();
            scope.file = first.map(|file| Arc::new(Column::new(Field { nullable, ..file.field() })));
        }
        // A sorted table with a row of totals below it stays so.
        let is_sorted = !(left.order.is_empty() && right.order.is_empty());
        let keeps_order = is_union && all && is_sorted && self.outer.is_empty();
        let is_few = |rows: &Rows| rows.order.is_empty() || self.is_small(rows) || is_summed_up(&rows.plan);
        let keeps_partitions =
            is_union && all && !Self::is_sorted(&left) && !Self::is_sorted(&right) && self.outer.is_empty();
        let partitions = keeps_partitions.then(|| UnitedPartitions::of(&left, &right)).flatten();
        let order = (keeps_order && (partitions.is_some() || is_few(&left) && is_few(&right)))
            .then(|| [new_id("side"), new_id("place")]);
        let side = |mut rows: Rows, number: i32| -> Result<LogicalPlan> {
            let mut exprs = Vec::new();
            for (own, column) in rows.scope.columns.iter().zip(&scope.columns) {
                let id = if is_union || number == 0 { column.id.clone() } else { new_id(&column.id) };
                let value = self.cast(own.typed(), &column.data_type)?;
                exprs.push(if is_union || is_collated { value.expr } else { equality_key(&value) }.alias(id));
            }
            // Rows without columns are all equal, and the join needs a key.
            if !is_union && exprs.is_empty() {
                exprs.push(lit(true).alias(new_id("row")));
            }
            if let Some(file) = &scope.file {
                exprs.push(self.file_of_side(&rows.scope, &file.data_type)?.alias(&file.id));
            }
            if let Some([side, place]) = &order {
                let row = self.row_id(&mut rows)?;
                exprs.extend([lit(number).alias(side), row.alias(place)]);
            }
            if let Some(partitions) = &partitions {
                exprs.push(self.united_partition(&mut rows, partitions, number == 1)?);
            }
            project(if is_union && !all { with_duplicates(rows.plan) } else { rows.plan }, exprs)
        };
        let (left, right) = (side(left, 0)?, side(right, 1)?);
        let plan = match operator {
            SetOperator::Union => {
                LogicalPlan::Union(Union::try_new_with_loose_types(flattened(left, right)?)?)
            }
            _ if is_collated && all => return Err(collation_refused("INTERSECT ALL or EXCEPT ALL").into()),
            SetOperator::Intersect if is_collated => joined_by_keys(left, right, JoinType::LeftSemi, &scope)?,
            SetOperator::Except if is_collated => joined_by_keys(left, right, JoinType::LeftAnti, &scope)?,
            SetOperator::Intersect => LogicalPlanBuilder::intersect(left, right, all)?,
            SetOperator::Except => LogicalPlanBuilder::except(left, right, all)?,
        };
        let partition =
            partitions.as_ref().filter(|_| order.is_some()).map(|partitions| partitions.id.clone());
        let is_sorted_within = partition.is_some();
        let order = partition.into_iter().chain(order.into_iter().flatten()).map(Key::ascending).collect();
        let layout = partitions.map(UnitedPartitions::layout);
        let rows = Rows { scope, order, is_sorted_within, layout, ..Rows::new(plan, Vec::new()) };
        if (is_union || is_collated) && !all { self.distinct(rows) } else { Ok(rows) }
    }

    /// The left side's names, with types that hold the values of both.
    fn set_columns(&self, left: &Scope, right: &Scope, operator: SetOperator) -> Result<Vec<Arc<Column>>> {
        let word = format!("{operator:?}").to_uppercase();
        if left.columns.len() != right.columns.len() {
            let (first, second) = (left.columns.len(), right.columns.len());
            let message = format!(
                "{word} needs as many columns on both sides; the first has {first}, the second {second}"
            );
            return Err(Fault::new("NUM_COLUMNS_MISMATCH", "42826", message).with("operator", word));
        }
        let mut ids = std::collections::HashSet::new();
        let column = |(one, other): (&Arc<Column>, &Arc<Column>)| {
            let types = [one.data_type.clone(), other.data_type.clone()];
            let data_type = common_type_by_position(&types, self.session).ok_or_else(|| {
                let message = format!(
                    "{word} has \"{}\" and \"{}\" in the column `{}`",
                    types[0].sql(),
                    types[1].sql(),
                    one.name
                );
                Fault::new("INCOMPATIBLE_COLUMN_TYPE", "42825", message).with("operator", &word)
            })?;
            let nullable = match operator {
                SetOperator::Union => one.nullable || other.nullable,
                SetOperator::Intersect => one.nullable && other.nullable,
                SetOperator::Except => one.nullable,
            };
            let is_the_same = data_type == one.data_type && ids.insert(one.id.clone());
            let id = if is_the_same { one.id.clone() } else { new_id(&one.name) };
            Ok(Arc::new(Column { id, data_type, nullable, ..one.as_ref().clone() }))
        };
        left.columns.iter().zip(&right.columns).map(column).collect()
    }

    /// `unionByName`: both sides with the same names at the same places, also within structs.
    #[inline(never)]
    pub(super) fn by_names(&self, left: Rows, right: Rows, allow_missing: bool) -> Result<(Rows, Rows)> {
        let fields = self.merged_fields(&left.fields(), &right.fields(), allow_missing)?;
        let side = |rows: Rows| {
            let given = all_of(&rows);
            let item = |field: &Field| {
                let mut found =
                    given.iter().filter(|value| same_name(value.name(), &field.name, self.session));
                Ok(match (found.next(), found.next()) {
                    (None, _) => Value::named(null(&field.data_type)?, &field.name),
                    (Some(value), None) if value.typed.data_type == field.data_type => value.clone(),
                    (Some(value), None) => {
                        Value::named(self.by_field_names(value.typed.clone(), &field.data_type)?, &field.name)
                    }
                    _ => {
                        return Err(Fault::new(
                            "COLUMN_ALREADY_EXISTS",
                            "42711",
                            format!("two columns are called `{}`", field.name),
                        ));
                    }
                })
            };
            self.project(rows, fields.iter().map(item).collect::<Result<_>>()?)
        };
        Ok((side(left)?, side(right)?))
    }

    /// `_metadata` of one side of a union. Formats differ in its fields, and local rows have none.
    fn file_of_side(&self, side: &Scope, to: &DataType) -> Result<datafusion::logical_expr::Expr> {
        let null = |to: &DataType| literal(&Literal::Null(to.clone()));
        let (Some(file), DataType::Struct(fields)) = (&side.file, to) else { return Ok(null(to)?.expr) };
        if file.data_type == *to {
            return Ok(by_id(&file.id));
        }

        let mut arguments = Vec::new();
        for field in fields {
            let name = literal(&Literal::String(field.name.clone()))?;
            let value = firesteel_spark_functions::extract(file.typed(), name.clone(), self.session);
            arguments.extend([name, value.or_else(|_| null(&field.data_type))?]);
        }
        Ok(self.call("named_struct", arguments)?.expr)
    }

    fn merged_fields(&self, left: &[Field], right: &[Field], allow_missing: bool) -> Result<Vec<Field>> {
        let find = |among: &[Field], field: &Field| {
            among.iter().position(|other| same_name(&other.name, &field.name, self.session))
        };
        let mut fields = Vec::new();
        for field in left {
            fields.push(match find(right, field) {
                Some(at) => Field {
                    data_type: self.merged_type(&field.data_type, &right[at].data_type, allow_missing)?,
                    ..field.clone()
                },
                None if allow_missing => field.clone(),
                None => return Err(not_among(&field.name, right.iter().map(|other| &other.name))),
            });
        }
        fields.extend(right.iter().filter(|field| find(left, field).is_none()).cloned());
        if let Some(extra) = fields.get(left.len()).filter(|_| !allow_missing) {
            let message = format!(
                "only the second side has `{}`; allowMissingColumns=True fills it with NULL",
                extra.name
            );
            return Err(Fault::new("NUM_COLUMNS_MISMATCH", "42826", message));
        }
        Ok(fields)
    }

    fn merged_type(&self, left: &DataType, right: &DataType, allow_missing: bool) -> Result<DataType> {
        Ok(match (left, right) {
            (DataType::Struct(left), DataType::Struct(right)) => {
                DataType::Struct(self.merged_fields(left, right, allow_missing)?)
            }
            (DataType::Array { element: left, contains_null }, DataType::Array { element: right, .. }) => {
                DataType::Array {
                    element: Box::new(self.merged_type(left, right, allow_missing)?),
                    contains_null: *contains_null,
                }
            }
            (DataType::Map { .. }, DataType::Map { .. })
                if common_type(&[left.clone(), right.clone()], self.session).is_none()
                    && let Some(common) =
                        common_type_by_position(&[left.clone(), right.clone()], self.session) =>
            {
                self.catalog.notify(format!(
                    "unionByName matches the fields inside a map by their positions, as Spark does: {} is read as {}. \
                     Put them in one order with transform_values",
                    right.simple_string(),
                    left.simple_string()
                ));
                common
            }
            _ => common_type(&[left.clone(), right.clone()], self.session).ok_or_else(|| {
                let message = format!("UNION has \"{}\" and \"{}\" in one column", left.sql(), right.sql());
                Fault::new("INCOMPATIBLE_COLUMN_TYPE", "42825", message)
            })?,
        })
    }

    pub(super) fn distinct(&self, mut rows: Rows) -> Result<Rows> {
        if has_collation(&rows.scope) {
            let keys = rows.scope.columns.iter().map(|column| equality_key(&column.typed())).collect();
            rows.scope.close();
            return self.first_of_each(rows, keys);
        }

        let is_one_partition = rows.has_one_partition();
        rows.scope.close();
        rows.shuffled();
        if rows.scope.columns.is_empty() {
            return rows.limit_as_they_come(0, Some(1)).map(|()| rows);
        }
        let scope = rows.scope.clone();
        let mut plan = rows.output(&[])?;
        if scope.columns.iter().any(|column| needs_equality_key(&column.data_type)) {
            let keys = scope.columns.iter().zip(plan.schema().fields());
            let keys =
                keys.map(|(column, field)| equality_key(&column.typed()).alias(field.name())).collect();
            plan = project(plan, keys)?;
        }
        Ok(Rows {
            scope,
            is_one_partition,
            ..Rows::new(LogicalPlan::Distinct(Distinct::All(Arc::new(plan))), Vec::new())
        })
    }

    /// Keeps the first row of each key: scripts sort, and then drop duplicates.
    pub(super) fn deduplicate(&self, rows: Rows, names: &[String], within_watermark: bool) -> Result<Rows> {
        if within_watermark {
            Self::check_within_watermark(&rows)?;
        }
        let columns = &rows.scope.columns;
        let is_called = |column: &Column, name: &String| same_name(&column.name, name, self.session);
        if let Some(name) = names.iter().find(|name| !columns.iter().any(|column| is_called(column, name))) {
            return Err(not_among(name, columns.iter().map(|column| &column.name)));
        }
        let keys = columns.iter().filter(|column| names.iter().any(|name| is_called(column, name)));
        if let Some(query) = self.running(&rows) {
            let keys: Vec<_> = keys.cloned().collect();
            return self.stream_deduplicate(query, rows, &keys, within_watermark);
        }
        let keys: Vec<_> = keys.map(|column| equality_key(&column.typed())).collect();
        if keys.is_empty() || keys.len() == columns.len() {
            let before_distinct = (!rows.scope.dropped.is_empty()).then(|| Arc::new(rows.clone()));
            return Ok(Rows { before_distinct, ..self.distinct(rows)? });
        }
        self.first_of_each(rows, keys)
    }

    /// A filter or sort after `distinct()` may name a column that was dropped before, and gets its value in
    /// the first of the equal rows. That takes a window, so it is planned only for who needs it.
    pub(super) fn above_distinct(&mut self, rows: Rows, before: &Rows, relation: &Relation) -> Result<Rows> {
        let frames = rows.scope.frames.clone();
        match self.above(rows, relation) {
            Err(fault)
                if fault.0.state == "42703"
                    || fault.0.name.contains("DATAFRAME_COLUMN")
                    || fault.0.name.starts_with("MISSING_ATTRIBUTES") =>
            {
                let keys = before.scope.columns.iter().map(|column| equality_key(&column.typed())).collect();
                let mut rows = self.first_of_each(before.clone(), keys)?;
                rows.scope.frames = frames;
                self.above(rows, relation)
            }
            other => other,
        }
    }

    fn first_of_each(&self, mut rows: Rows, keys: Vec<datafusion::logical_expr::Expr>) -> Result<Rows> {
        let hashed = rows.order_of_hashed_duplicates(&keys, &self.session.conf)?;
        match &hashed {
            Some(order) => rows.order.clone_from(order),
            None => rows.fix_order(&self.session.conf)?,
        }

        let is_first = place_among(few_partition_keys(keys), rows.sorts()).eq(lit(0i64));
        self.filter(&mut rows, is_first)?;
        rows.order_by(hashed.unwrap_or_default());
        Ok(rows)
    }
}

/// For a side of `UNION`: in `a UNION b UNION c` it is enough that the last one drops duplicates.
fn with_duplicates(side: LogicalPlan) -> LogicalPlan {
    fn is_union(plan: &LogicalPlan) -> bool {
        match plan {
            LogicalPlan::Projection(projection) => is_union(&projection.input),
            _ => matches!(plan, LogicalPlan::Union(_)),
        }
    }

    match side {
        LogicalPlan::Distinct(Distinct::All(rows)) if is_union(&rows) => Arc::unwrap_or_clone(rows),
        side => side,
    }
}

/// The inputs of one union: a loop of 500 would be as deep.
fn flattened(left: LogicalPlan, right: LogicalPlan) -> Result<Vec<Arc<LogicalPlan>>> {
    let LogicalPlan::Projection(projection) = left else { return Ok(vec![Arc::new(left), Arc::new(right)]) };
    let without_own_name = |(expr, field): (&datafusion::logical_expr::Expr, &arrow::datatypes::FieldRef)| {
        Some(by_id(field.name()))
            .filter(|column| *column == expr.clone().unalias())
            .unwrap_or_else(|| expr.clone())
    };
    let exprs: Vec<_> =
        projection.expr.iter().zip(projection.schema.fields()).map(without_own_name).collect();
    let is_all =
        exprs.iter().cloned().eq(projection.input.schema().fields().iter().map(|field| by_id(field.name())));
    let mut inputs = match Arc::unwrap_or_clone(projection.input) {
        LogicalPlan::Union(union) if is_all => union.inputs,
        input => vec![Arc::new(project(input, exprs)?)],
    };
    inputs.push(Arc::new(right));
    Ok(inputs)
}

/// Whether the rows are groups, or the first of something.
fn is_summed_up(plan: &LogicalPlan) -> bool {
    let inputs = plan.inputs();
    matches!(plan, LogicalPlan::Aggregate(_) | LogicalPlan::Limit(_))
        || (!inputs.is_empty() && inputs.into_iter().all(is_summed_up))
}

fn not_among<'n>(name: &str, names: impl Iterator<Item = &'n String>) -> Fault {
    let names = names.cloned().collect::<Vec<_>>().join(", ");
    Fault::new(
        "UNRESOLVED_COLUMN_AMONG_FIELD_NAMES",
        "42703",
        format!("there is no column \"{name}\" among ({names})"),
    )
    .with("colName", name)
    .with("fieldNames", names)
}
