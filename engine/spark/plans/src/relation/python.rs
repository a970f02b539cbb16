//! The operators that call Python: for values, for partitions, for groups.

use super::columns::all_of;
use crate::expression::python::{PythonCall, is_python};
use crate::expression::{Names, Value, int, null};
use crate::faults::{Fault, Result, illegal};
use crate::lower::{has, parts, replaced};
use crate::resolve::Resolver;
use crate::rows::{Dealing, Key, Layout, Rows};
use crate::scope::{Column, by_id, new_id};
use arrow::array::{Int32Array, RecordBatch};
use arrow::datatypes::FieldRef;
use datafusion::common::ScalarValue;
use datafusion::error::Result as EngineResult;
use datafusion::logical_expr::{Expr, ExprSchemable, LogicalPlan, LogicalPlanBuilder, Union, lit};
use firesteel_operators::PlansItself;
use firesteel_spark_functions::spark_type;
use firesteel_spark_python::{self as python, Flow, Language, Meeting, Sorted, Work};
use firesteel_spark_tree::{
    DataType, Expression, Field, Node, PythonFunction, PythonKind, Relation, SetOperator,
};
use serde_json::json;
use std::sync::Arc;

/// Which rows one call of a function gets.
pub enum Calls {
    /// Those of a partition, as the script knows it.
    Partitions,
    /// Those with equal values in these columns; all, without any.
    Groups(Vec<String>),
}

/// The `side` of a cogroup's row, then the keys, then the row of either side.
const COGROUP_KEYS_AT: usize = 1;

fn sorted(keys: &[Key]) -> impl Iterator<Item = Sorted> {
    keys.iter().map(|key| Sorted {
        id: key.id.clone(),
        descending: key.descending,
        nulls_first: key.nulls_first,
    })
}

/// PySpark's `SQL_MAP_ARROW_ITER_UDF`.
const MAP_IN_ARROW: i32 = 207;

fn ascending(ids: &[String]) -> Vec<Key> {
    ids.iter().cloned().map(Key::ascending).collect()
}

fn sent(id: String, name: impl Into<String>, data_type: DataType) -> python::Column {
    python::Column {
        id,
        name: name.into(),
        data_type: data_type.without_collation(),
        nullable: true,
        metadata: None,
    }
}

/// Columns of the plan, each once, and for each a new id.
fn key_columns(rows: &Rows, ids: &[String]) -> Result<Vec<python::Column>> {
    let new = ids.iter().enumerate().filter(|(at, id)| !ids[..*at].contains(id));
    new.map(|(_, id)| Ok(sent(id.clone(), new_id(id), spark_type(&by_id(id).get_type(rows.plan.schema())?)?)))
        .collect()
}

/// Has each of the script's partitions come to one of the engine's.
fn deal_partitions(rows: &mut Rows, partition: &str) -> Result<Meeting> {
    let ticket = new_id("ticket");
    rows.step(|plan| python::deal(plan, Some((partition.to_owned(), ticket.clone()))))?;
    Ok(Meeting::By(vec![ticket]))
}

/// Adds a row of NULLs to each partition, because Spark also calls a function for those without rows.
fn with_row_in_each_partition(plan: LogicalPlan, partition: &str, count: u32) -> EngineResult<LogicalPlan> {
    let numbers = RecordBatch::try_from_iter([(
        partition,
        Arc::new(Int32Array::from_iter_values(0..count as i32)) as _,
    )])?;
    let column = |field: &FieldRef| {
        let null = lit(ScalarValue::try_new_null(field.data_type())?);
        Ok(if field.name() == partition { by_id(partition) } else { null }.alias(field.name()))
    };
    let columns = plan.schema().fields().iter().map(column).collect::<EngineResult<Vec<Expr>>>()?;
    let padding = LogicalPlanBuilder::from(crate::scan_of(numbers)?).project(columns)?.build()?;
    Union::try_new_with_loose_types(vec![Arc::new(plan), Arc::new(padding)]).map(LogicalPlan::Union)
}

impl Resolver<'_> {
    fn work(&self, function: &PythonFunction, call: serde_json::Value, flow: Flow) -> Result<Work> {
        let (language, call) = match &function.jvm {
            Some(jvm) => (
                Language::Jvm,
                json!({
                    "kind": format!("{:?}", jvm.call),
                    "is_typed": jvm.is_typed,
                    "class": jvm.class_name,
                    "is_guarded": call["is_guarded"],
                    "mode": call["mode"],
                }),
            ),
            None => (
                Language::Python,
                json!({"eval_type": function.eval_type, "notes": function.notes, "how": call}),
            ),
        };

        Ok(Work {
            name: function.name.clone(),
            command: Arc::clone(&function.command),
            python_version: function.python_version.clone(),
            call,
            environment: self.catalog.environment(language)?,
            sends: Vec::new(),
            makes: Vec::new(),
            flow,
            meeting: Meeting::None,
            order: Vec::new(),
            keys: Vec::new(),
            key_is_partition: false,
            is_pure: false,
            is_nondeterministic: false,
            held_columns: Vec::new(),
            row_number: None,
        })
    }

    /// Puts columns where Python functions stand, the innermost first.
    pub(crate) fn lower_python(&self, rows: &mut Rows, mut exprs: Vec<Expr>) -> Result<Vec<Expr>> {
        for expr in &mut exprs {
            *expr = self.guard_jvm_calls(rows, std::mem::take(expr), None)?;
        }

        while let Some(part) = parts(&exprs, is_python).into_iter().next() {
            let Some((call, arguments)) = PythonCall::of(&part) else { break };
            let ids = self.ids(rows, arguments.to_vec())?;
            let column = by_id(&self.python_column(rows, call, ids)?);
            exprs = replaced(exprs, &[(part, column)])?;
        }
        Ok(exprs)
    }

    fn python_column(&self, rows: &mut Rows, call: &PythonCall, ids: Vec<String>) -> Result<String> {
        let function = &call.function;
        let flow = match (function.kind(), call.window_keys) {
            (Some(PythonKind::Scalar | PythonKind::Aggregate), None) => Flow::Batches,
            _ => Flow::Rows,
        };
        let how = json!({
            "keywords": call.keywords,
            "is_window": call.window_keys.is_some(),
            "is_lateral": true,
            "is_guarded": call.is_guarded,
            "mode": format!("{:?}", call.mode),
        });
        let mut work = self.work(function, how, flow)?;
        let mut first = 0;
        if let Some(keys) = call.window_keys {
            first = keys + 1;
            work.keys = key_columns(rows, &ids[..keys])?;
            work.meeting = if keys == 0 { Meeting::All } else { Meeting::By(ids[..keys].to_vec()) };
            work.order = sorted(&ascending(&ids[..first])).collect();
            if rows.order.is_empty() && self.is_small(rows) {
                rows.order_by(ascending(&ids[..first]));
            }
        } else {
            // Spark moves nothing below a typed filter.
            let is_typed_filter =
                call.checked_columns.is_some() && function.jvm.as_ref().is_some_and(|jvm| jvm.is_typed);
            work.is_pure =
                function.is_deterministic && function.kind() != Some(PythonKind::Table) && !is_typed_filter;
            work.is_nondeterministic =
                !function.is_deterministic && function.kind() != Some(PythonKind::Table);
            if let Some(checked) = &call.checked_columns {
                work.held_columns = super::guards::held_columns(&rows.plan, checked, work.has_accumulators());
            }

            let is_dealt = matches!(rows.layout, Some(Layout { count: Some(2..), ref by, .. }) if !matches!(by, Dealing::Merged));
            let is_large = !self.is_small(rows) && rows.takes_any_step();
            let needs_partitions = is_large && work.keeps_state() && !rows.has_one_partition();
            let scanned = match needs_partitions && rows.layout.is_none() && rows.order.is_empty() {
                true => self.scan_partition(rows)?,
                false => None,
            };
            // `repartition(8)` of few rows says that the function is slow.
            let is_slow = is_dealt && self.is_small(rows);
            if let Some((partition, _)) = scanned {
                (work.keys, work.key_is_partition) = (key_columns(rows, &[partition])?, true);
            } else if (is_slow || (needs_partitions && rows.layout.is_some())) && self.outer.is_empty() {
                let partition = self.partition_id(rows)?;
                let partition = self.id(rows, partition)?;
                if rows.order.is_empty() {
                    (rows.order, rows.is_sorted_within) = (ascending(std::slice::from_ref(&partition)), true);
                }
                rows.fix_order(&self.session.conf)?;
                work.meeting = deal_partitions(rows, &partition)?;
                work.order = sorted(&rows.order).collect();
                (work.keys, work.key_is_partition) = (key_columns(rows, &[partition])?, true);
            } else if function.kind() == Some(PythonKind::Table) && !rows.order.is_empty() {
                // It may remember rows.
                rows.fix_order(&self.session.conf)?;
                work.order = sorted(&rows.order).collect();
            } else if is_large && (rows.has_one_partition() || (needs_partitions && Self::is_sorted(rows))) {
                // After `coalesce(1)` a counter in the function has to see all rows.
                rows.fix_order(&self.session.conf)?;
                work.order = sorted(&rows.order).collect();
                work.meeting = Meeting::All;
            }
        }
        let arguments = ids.into_iter().zip(call.types.clone()).skip(first).enumerate();
        work.sends = arguments.map(|(at, (id, data_type))| sent(id, format!("_{at}"), data_type)).collect();
        let id = new_id(&function.name);
        work.makes = vec![sent(id.clone(), "_0", call.returns.clone())];
        rows.step(|plan| work.above(plan))?;
        Ok(id)
    }

    /// `mapInPandas` without keys, `applyInPandas` with them.
    pub(super) fn python_map(
        &mut self,
        mut rows: Rows,
        function: &PythonFunction,
        keys: Option<&[Expression]>,
    ) -> Result<Rows> {
        if function.kind().is_none() {
            return self.python_with_state((rows, keys.unwrap_or_default()), None, function);
        }
        let mut columns = all_of(&rows);
        if let Some(jvm) = &function.jvm {
            let last = jvm.inputs.len().saturating_sub(1);
            columns = vec![Value::named(self.jvm_object(jvm, last, &columns)?, "value")];
        }

        let Some(keys) = keys else {
            return self.python_rows(rows, function, json!({}), columns, Calls::Partitions);
        };
        let keys = self.group_keys(keys, &rows)?;
        let (how, ids) = (json!({"keys": keys.len()}), self.ids(&mut rows, exprs_of(&keys))?);
        let keys = keys.into_iter().zip(&ids).map(|(mut key, id)| {
            key.typed.expr = by_id(id);
            key
        });
        let mut values = Vec::from_iter(keys);
        if let Some(jvm) = function.jvm.as_ref().filter(|_| !values.is_empty()) {
            values = vec![Value::named(self.jvm_key(jvm, &values)?, "key")];
        }

        values.extend(columns);
        self.python_rows(rows, function, how, values, Calls::Groups(ids))
    }

    pub(crate) fn group_keys(&mut self, keys: &[Expression], rows: &Rows) -> Result<Vec<Value>> {
        let (columns, names) = (all_of(rows), Names::of(&rows.scope));
        keys.iter().map(|key| self.key(key, &columns, names).and_then(|key| self.python_key(key))).collect()
    }

    /// Both sides become one relation, in which each row has a struct for its own side and NULL for the other.
    pub(super) fn python_cogroup(
        &mut self,
        sides: [(&Relation, &[Expression]); 2],
        function: &PythonFunction,
    ) -> Result<Rows> {
        if function.kind().is_none() {
            let (stream, initial) = (self.relation(sides[0].0)?, self.relation(sides[1].0)?);
            return self.python_with_state((stream, sides[0].1), Some((initial, sides[1].1)), function);
        }
        let count = if function.jvm.is_some() { 1 } else { sides[0].1.len() };
        if function.jvm.is_none() && sides[1].1.len() != count {
            return Err(illegal(format!(
                "a cogroup has {count} keys on one side and {} on the other",
                sides[1].1.len()
            )));
        }
        let mut resolved = Vec::new();
        for (relation, keys) in sides {
            let rows = self.relation(relation)?;
            let (keys, columns) = (self.group_keys(keys, &rows)?, all_of(&rows));
            if let Some(jvm) = &function.jvm {
                let key = Value::named(self.jvm_key(jvm, &keys)?, "key");
                let object = self.jvm_object(jvm, 1 + resolved.len(), &columns)?;
                resolved.push((rows, vec![key], object));
                continue;
            }

            let row = self.structure(columns.iter().map(|column| (column.name(), column.typed.clone())))?;
            resolved.push((rows, keys, row));
        }
        let types: Vec<DataType> = resolved.iter().map(|(_, _, row)| row.data_type.clone()).collect();
        let mut tagged = Vec::new();
        for (side, (mut rows, keys, row)) in resolved.into_iter().enumerate() {
            let mut items = vec![Value::named(int(side as i32), "side")];
            items.extend(keys.iter().map(|key| Value::named(key.typed.clone(), key.name())));
            for (at, data_type) in types.iter().enumerate() {
                items.push(Value::named(if at == side { row.clone() } else { null(data_type)? }, "row"));
            }
            let place = crate::expression::sure(self.row_id(&mut rows)?, DataType::Long);
            items.push(Value::named(place, "place"));
            rows.shuffled();
            tagged.push(self.project(rows, items)?);
        }
        let (Some(right), Some(left)) = (tagged.pop(), tagged.pop()) else {
            return Err(illegal("a cogroup has two sides"));
        };
        let mut rows = self.set_operation(left, right, SetOperator::Union, true)?;
        let (mut columns, ids) = (all_of(&rows), rows.scope.columns.iter().map(|column| column.id.clone()));
        let ids: Vec<String> = ids.collect();
        rows.order = ascending(&[ids[0].clone(), ids[ids.len() - 1].clone()]);
        columns.pop();
        let keys = ids[COGROUP_KEYS_AT..COGROUP_KEYS_AT + count].to_vec();
        self.python_rows(rows, function, json!({"keys": count}), columns, Calls::Groups(keys))
    }

    /// The rows that a function gives for `values`. They come in the order of `rows`, within each call.
    pub(crate) fn python_rows(
        &self,
        mut rows: Rows,
        function: &PythonFunction,
        how: serde_json::Value,
        values: Vec<Value>,
        calls: Calls,
    ) -> Result<Rows> {
        let fields = match (function.returns.clone().map(DataType::without_lengths), &function.jvm) {
            (Some(DataType::Struct(fields)), _) => fields,
            (Some(data_type), Some(jvm)) => {
                vec![Field { name: "value".to_owned(), data_type, nullable: jvm.nullable, metadata: None }]
            }
            _ => {
                let message = format!("`{}` gives rows, so its schema has to be a struct", function.name);
                return Err(Fault::new("DATATYPE_MISMATCH.UNEXPECTED_RETURN_TYPE", "42K09", message));
            }
        };
        let mut work = self.work(function, how, Flow::Groups)?;
        let ids = self.ids(&mut rows, exprs_of(&values))?;
        let sends = ids.into_iter().zip(&values).map(|(id, value)| python::Column {
            metadata: value.metadata.clone(),
            // Only the result of `mapInArrow` is checked for it.
            nullable: value.typed.nullable || function.eval_type != MAP_IN_ARROW,
            ..sent(id, value.name(), value.typed.data_type.clone())
        });
        work.sends = sends.collect();
        let columns: Vec<Arc<Column>> =
            fields.into_iter().map(|field| Arc::new(Column::new(field))).collect();
        let made = |column: &Arc<Column>| python::Column {
            nullable: column.nullable,
            ..sent(column.id.clone(), &column.name, column.data_type.clone())
        };
        work.makes = columns.iter().map(made).collect();

        let (was_small, is_sorted) = (self.is_small(&rows), !rows.order.is_empty() && !rows.is_sorted_within);
        let layout = rows.layout.clone().filter(|_| matches!(calls, Calls::Partitions));
        let keys = match (calls, &layout) {
            (Calls::Groups(keys), _) => Some(keys),
            (_, Some(Layout { count: Some(1), .. })) => Some(Vec::new()),
            (_, None | Some(Layout { by: Dealing::Merged, .. })) => is_sorted.then(Vec::new),
            (_, Some(_)) => {
                work.key_is_partition = true;
                let partition = self.partition_id(&mut rows)?;
                Some(vec![self.id(&mut rows, partition)?])
            }
        };
        // Without an exchange, the function is called for each partition of the scan.
        let scanned = match keys {
            None if !was_small && rows.order.is_empty() => self.scan_partition(&mut rows)?,
            _ => None,
        };
        if let Some((partition, _)) = &scanned {
            (work.keys, work.key_is_partition) = (key_columns(&rows, std::slice::from_ref(partition))?, true);
        }
        let mut order = match keys {
            Some(_) => rows.total_order(&[], &self.session.conf)?,
            None => std::mem::take(&mut rows.order),
        };
        if let Some(keys) = keys.as_deref().filter(|keys| !keys.is_empty()) {
            // Rows that tie stay as they came.
            let number = rows.number()?;
            if let Some(Layout { count: Some(count), .. }) = &layout
                && *count != Node::PARTITION_FOR_EACH_KEY
                && rows.takes_any_step()
            {
                rows.step(|plan| with_row_in_each_partition(plan, &keys[0], *count))?;
                work.row_number = Some(number.clone());
            }
            order.push(Key::ascending(number));
            order.retain(|key| !keys.contains(&key.id));
            order.splice(..0, ascending(keys));
            work.keys = key_columns(&rows, keys)?;
        }
        work.order = sorted(&order).collect();
        work.meeting = match keys {
            None => Meeting::None,
            Some(keys) if keys.is_empty() => Meeting::All,
            Some(keys) if work.key_is_partition => deal_partitions(&mut rows, &keys[0])?,
            Some(keys) => rows.step(|plan| python::deal(plan, None)).map(|()| Meeting::By(keys))?,
        };
        let carried: Vec<String> = work.keys.iter().map(|key| key.name.clone()).collect();
        let (by_partition, is_one) = (work.key_is_partition, work.meeting == Meeting::All);
        let mut rows = Rows::new(work.above(rows.plan)?, columns);
        if let Some((_, count)) = scanned {
            rows.count_in_partitions(&carried.concat(), count)?;
            rows.layout = layout;
            return Ok(rows);
        }
        // The order shows in what is collected; for many groups it is not worth a sort.
        if by_partition || (is_one && is_sorted) || (was_small && !carried.is_empty()) {
            rows.order = ascending(&[&carried[..], &[rows.number()?]].concat());
            rows.is_sorted_within = !is_one;
        }
        rows.layout = match layout {
            Some(Layout { count, .. }) if by_partition => {
                Some(Layout::new(count, Dealing::Column(carried.concat())))
            }
            layout => layout.map(|layout| Layout::new(layout.count, Dealing::Merged)),
        };
        Ok(rows)
    }

    /// A join's condition without Python, and what is left to filter by afterwards. Calls that need one side only are made there.
    pub(super) fn python_in_join(
        &self,
        sides: [&mut Rows; 2],
        mut condition: Expr,
    ) -> Result<(Option<Expr>, Option<Expr>)> {
        use datafusion::logical_expr::utils::{conjunction, split_conjunction_owned};
        if !has(&condition, is_python) {
            return Ok((Some(condition), None));
        }
        for side in sides {
            let schema = Arc::clone(side.plan.schema());
            let is_own = |part: &Expr| {
                is_python(part) && part.column_refs().iter().all(|column| schema.has_column(column))
            };
            for call in parts([&condition], is_own) {
                let column = by_id(&self.id(side, call.clone())?);
                condition = replaced(vec![condition], &[(call, column)])?.pop().unwrap_or_default();
            }
        }
        let is_later = |part: &Expr| has(part, is_python);
        let (later, now): (Vec<_>, Vec<_>) =
            split_conjunction_owned(condition).into_iter().partition(is_later);
        Ok((conjunction(now), conjunction(later)))
    }
}

fn exprs_of(values: &[Value]) -> Vec<Expr> {
    values.iter().map(|value| value.typed.expr.clone()).collect()
}
