//! Steps that add, rename and drop columns.

use crate::expression::{Names, Value, null};
use crate::faults::{Fault, Result};
use crate::resolve::Resolver;
use crate::rows::Rows;
use crate::scope::{Column, find_in, same_name};
use firesteel_spark_functions::{self as functions, Typed};
use firesteel_spark_tree::{DataType, Expression, Field, Generator};
use std::sync::Arc;

pub fn all_of(rows: &Rows) -> Vec<Value> {
    rows.scope.columns.iter().map(Value::of).collect()
}

impl Resolver<'_> {
    /// Replaces the columns for which `new` gives a value; names stay.
    pub(crate) fn map_columns(
        &self,
        rows: Rows,
        mut new: impl FnMut(&Column) -> Result<Option<Typed>>,
    ) -> Result<Rows> {
        let item = |column: &Arc<Column>| {
            Ok(new(column)?.map_or_else(|| Value::of(column), |value| Value::named(value, &column.name)))
        };
        let items = rows.scope.columns.iter().map(item).collect::<Result<_>>()?;
        self.project(rows, items)
    }

    pub(super) fn table_alias(&self, rows: Rows, name: &[String], columns: &[String]) -> Result<Rows> {
        let mut rows = if columns.is_empty() { rows } else { self.rename_all(rows, columns)? };
        (rows.scope.keys, rows.scope.dropped, rows.scope.computed) = Default::default();
        rows.scope.change(|column| column.qualifiers = name.to_vec());
        Ok(rows)
    }

    pub(super) fn rename_all(&self, rows: Rows, names: &[String]) -> Result<Rows> {
        let items = all_of(&rows);
        if items.len() != names.len() {
            let message = format!("{} names are given for {} columns", names.len(), items.len());
            return Err(Fault::new("ASSIGNMENT_ARITY_MISMATCH", "42802", message));
        }
        self.project(rows, items.into_iter().zip(names).map(|(item, name)| item.renamed(name)).collect())
    }

    pub(super) fn rename(&self, rows: Rows, renames: &[(String, String)]) -> Result<Rows> {
        let rename = |item: Value, (old, new): &(String, String)| {
            if same_name(item.name(), old, self.session) { item.renamed(new) } else { item }
        };
        let items = all_of(&rows).into_iter().map(|item| renames.iter().fold(item, rename)).collect();
        self.project(rows, items)
    }

    pub(super) fn with_columns(&mut self, rows: Rows, columns: &[Expression]) -> Result<Rows> {
        let mut added = Vec::<Value>::new();
        for column in columns {
            let values = self
                .values(std::slice::from_ref(column), Names { aliases: &added, ..Names::of(&rows.scope) })?;
            added.extend(values);
        }
        let mut items = all_of(&rows);
        for value in added {
            let is_replaced = |item: &Value| same_name(item.name(), value.name(), self.session);
            match items.iter().any(is_replaced) {
                true => {
                    items.iter_mut().filter(|item| is_replaced(item)).for_each(|item| *item = value.clone())
                }
                false => items.push(value),
            }
        }
        self.project(rows, items)
    }

    /// Columns that are not there are no fault.
    pub(super) fn drop_columns(
        &self,
        mut rows: Rows,
        columns: &[Expression],
        names: &[String],
    ) -> Result<Rows> {
        let mut kept = rows.scope.columns.clone();
        kept.retain(|column| !names.iter().any(|name| same_name(&column.name, name, self.session)));
        for column in columns {
            let Expression::Column { parts, plan_id } = column else { continue };
            let found = match plan_id {
                Some(plan_id) if !rows.scope.has_frame(*plan_id) => None,
                Some(plan_id) => rows.scope.find_of_frame(*plan_id, parts, false, self.session)?,
                None => find_in(&rows.scope.columns, parts, self.session)?,
            };
            if let Some((gone, _)) = found.filter(|(_, used)| *used == parts.len()) {
                kept.retain(|column| column.id != gone.id);
            }
        }
        rows.scope.show(kept);
        Ok(rows)
    }

    /// `df.to(schema)`
    pub(super) fn fit_schema(&self, rows: Rows, schema: &DataType) -> Result<Rows> {
        let DataType::Struct(fields) = schema else {
            return Err(crate::faults::illegal("a schema is a struct"));
        };
        let items = self.fit_fields(&all_of(&rows), fields)?;
        self.project(rows, items)
    }

    fn fit_fields(&self, given: &[Value], fields: &[Field]) -> Result<Vec<Value>> {
        let item = |field: &Field| {
            let found = given.iter().find(|value| same_name(value.name(), &field.name, self.session));
            let is_unchanged = |value: &Value| {
                value.name() == field.name
                    && value.typed.data_type == field.data_type
                    && (field.metadata.is_none() || field.metadata == value.metadata)
            };
            let value = match found {
                // It stays the same column, so `df.a` still finds it.
                Some(value) if is_unchanged(value) => return Ok(value.clone()),
                Some(value) => self.by_field_names(value.typed.clone(), &field.data_type)?,
                None => null(&field.data_type)?,
            };
            let metadata = field.metadata.clone().or_else(|| found?.metadata.clone());
            Ok(Value { metadata, ..Value::named(value, &field.name) })
        };
        fields.iter().map(item).collect()
    }

    /// A cast that finds the fields of structs by their names, not by their places.
    pub(super) fn by_field_names(&self, value: Typed, to: &DataType) -> Result<Typed> {
        match (&value.data_type, to) {
            (from, to) if from == to => Ok(value),
            (DataType::Struct(_), DataType::Struct(fields)) => {
                let parts = self.fit_fields(&self.fields_of(&value)?, fields)?;
                let whole = self.structure(parts.iter().map(|part| (part.name(), part.typed.clone())))?;
                if value.nullable {
                    self.call("when", [self.call("isnotnull", [value])?, whole])
                } else {
                    Ok(whole)
                }
            }
            (DataType::Array { element: from, contains_null }, DataType::Array { element, .. }) => {
                let id = crate::scope::new_id("x");
                let body =
                    self.by_field_names(functions::lambda_variable(&id, from, *contains_null), element)?;
                let arguments = vec![
                    functions::Argument::Value(value),
                    functions::Argument::Lambda { parameters: vec![id], body },
                ];
                Ok(functions::higher_order("transform", arguments, self.session)?)
            }
            _ => self.cast(value, to),
        }
    }

    pub(super) fn lateral_view(&mut self, rows: Rows, generator: &Generator) -> Result<Rows> {
        let values = self.generated(&generator.function, generator.outer, Names::of(&rows.scope))?;
        let values = values.ok_or_else(|| {
            Fault::new(
                "UNSUPPORTED_GENERATOR.NOT_GENERATOR",
                "42K0E",
                "LATERAL VIEW needs a function such as explode",
            )
        })?;
        let values =
            if generator.columns.is_empty() { values } else { Self::aliased(values, &generator.columns)? };
        let (before, items) = (rows.scope.columns.len(), [all_of(&rows), values].concat());
        let mut rows = self.project(rows, items)?;
        for column in &mut rows.scope.columns[before..] {
            Arc::make_mut(column).qualifiers = Vec::from_iter(generator.table.clone());
        }
        Ok(rows)
    }
}
