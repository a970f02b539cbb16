//! Table functions in Python: `FROM f(1, TABLE(t) PARTITION BY k)`.

use super::columns::all_of;
use super::python::Calls;
use super::sources::one_row;
use crate::expression::python::{Arguments, check_keywords};
use crate::expression::{Names, Value, null};
use crate::faults::{Fault, Result};
use crate::resolve::Resolver;
use crate::rows::Rows;
use firesteel_spark_functions::known_value;
use firesteel_spark_tree::{
    DataType, Expression, Field, PythonFunction, SortOrder, SubqueryKind, TableArgument,
};
use serde::Deserialize;
use serde_json::json;
use std::sync::Arc;

/// What a function's `analyze` asks for. Texts are expressions in SQL.
#[derive(Default, Deserialize)]
pub struct Analysis {
    schema: String,
    is_one_partition: bool,
    partition_by: Vec<String>,
    /// Descending, and NULLs first.
    order_by: Vec<(String, bool, Option<bool>)>,
    /// With an alias, which may be empty.
    select: Vec<(String, String)>,
}

impl Resolver<'_> {
    pub(super) fn python_table(
        &mut self,
        function: &Arc<PythonFunction>,
        written: &[Expression],
    ) -> Result<Rows> {
        let (mut table, mut keywords, mut plain) = (None, Vec::new(), Vec::new());
        for (at, argument) in written.iter().enumerate() {
            let (keyword, value) = match argument {
                Expression::NamedArgument { name, value } => (Some(name.clone()), &**value),
                value => (None, value),
            };
            keywords.push(keyword);
            match value {
                Expression::Subquery { kind: SubqueryKind::Table(_), .. } if table.is_some() => {
                    let message = format!("`{}` has two tables as arguments; join them first", function.name);
                    return Err(Fault::new(
                        "TABLE_VALUED_FUNCTION_TOO_MANY_TABLE_ARGUMENTS",
                        "54023",
                        message,
                    ));
                }
                Expression::Subquery { relation, kind: SubqueryKind::Table(how) } => {
                    table = Some((at, self.relation(relation)?, how.clone()));
                }
                value => plain.push(self.value(value, Names::of(&Default::default()))?),
            }
        }
        check_keywords(&keywords)?;
        let Some((at, rows, mut how)) = table else {
            let arguments = (plain, keywords);
            let (function, _) = self.analyzed(function, &arguments, None)?;
            let how = json!({"keywords": arguments.1});
            return self.python_rows(one_row()?, &function, how, arguments.0, Calls::Groups(Vec::new()));
        };
        plain.insert(at, self.row_of(&all_of(&rows))?);
        let mut arguments = (plain, keywords);
        let (function, analysis) = self.analyzed(function, &arguments, Some(at))?;
        self.add_demands(&mut how, &analysis, &function.name)?;
        if !analysis.select.is_empty() {
            let selected = analysis.select.iter().map(|(text, alias)| {
                let value = self.value(&self.catalog.parse(text)?, Names::of(&rows.scope))?;
                Ok(if alias.is_empty() { value } else { value.renamed(alias) })
            });
            let selected = selected.collect::<Result<Vec<_>>>()?;
            arguments.0[at] = self.row_of(&selected)?;
        }
        let keys = self.group_keys(&how.partition_by, &rows)?;
        let mut rows = if how.order_by.is_empty() { rows } else { self.sort(rows, &how.order_by, true)? };
        let keys = self.ids(&mut rows, keys.into_iter().map(|key| key.typed.expr).collect())?;
        let calls =
            if keys.is_empty() && !how.is_one_partition { Calls::Partitions } else { Calls::Groups(keys) };
        self.python_rows(rows, &function, json!({"keywords": arguments.1, "table": at}), arguments.0, calls)
    }

    fn row_of(&self, columns: &[Value]) -> Result<Value> {
        Ok(Value::named(
            self.structure(columns.iter().map(|column| (column.name(), column.typed.clone())))?,
            "table",
        ))
    }

    fn add_demands(&self, how: &mut TableArgument, analysis: &Analysis, name: &str) -> Result<()> {
        if !analysis.is_one_partition && analysis.partition_by.is_empty() {
            return Ok(());
        }
        if *how != TableArgument::default() {
            let message = format!("`{name}` says itself how its table is partitioned, so the call must not");
            return Err(Fault::new(
                "TABLE_VALUED_FUNCTION_REQUIRED_METADATA_INCOMPATIBLE_WITH_CALL",
                "22023",
                message,
            ));
        }
        how.is_one_partition = analysis.is_one_partition;
        for key in &analysis.partition_by {
            how.partition_by.push(self.catalog.parse(key)?);
        }
        for (key, descending, nulls_first) in analysis.order_by.iter().cloned() {
            how.order_by.push(SortOrder { child: self.catalog.parse(&key)?, descending, nulls_first });
        }
        Ok(())
    }

    /// The function with its schema. Where that depends on the arguments, a small query runs its `analyze`: only executors run Python.
    pub(crate) fn analyzed(
        &self,
        function: &Arc<PythonFunction>,
        (values, keywords): &Arguments,
        table: Option<usize>,
    ) -> Result<(Arc<PythonFunction>, Analysis)> {
        if function.returns.is_some() {
            return Ok((Arc::clone(function), Analysis::default()));
        }
        let constant: Vec<bool> = values.iter().map(|value| known_value(&value.typed).is_some()).collect();
        let known = values.iter().zip(&constant).map(|(value, is_constant)| {
            Ok(Value::named(
                if *is_constant { value.typed.clone() } else { null(&value.typed.data_type)? },
                "argument",
            ))
        });
        let returns = Some(DataType::Struct(vec![Field::new("analysis", DataType::String, false)]));
        let asking = PythonFunction { eval_type: PythonFunction::ANALYZE, returns, ..(**function).clone() };
        let how = json!({"keywords": keywords, "table": table, "constant": constant});
        let known = known.collect::<Result<_>>()?;
        let answer =
            self.fetch(self.python_rows(one_row()?, &asking, how, known, Calls::Groups(Vec::new()))?, 1)?;
        let notes =
            answer.into_iter().flatten().flatten().next().map(|text| self.text_of(text)).transpose()?;
        let notes = notes.flatten().unwrap_or_default();
        let analysis: Analysis = serde_json::from_str(&notes).map_err(|error| {
            let message = format!("`analyze` of `{}` has no answer: {error}", function.name);
            Fault::new("TABLE_VALUED_FUNCTION_FAILED_TO_ANALYZE_IN_PYTHON", "38000", message)
        })?;
        let returns = Some(DataType::from_json(&analysis.schema)?);
        Ok((Arc::new(PythonFunction { returns, notes, ..(**function).clone() }), analysis))
    }
}
