//! Names of columns, stars and patterns.

use super::{Names, Value, text};
use crate::faults::{Fault, Result, illegal, quoted};
use crate::resolve::Resolver;
use crate::scope::{Column, Found, Scope, same_name};
use arrow::datatypes::Field as ArrowField;
use datafusion::common::Column as PlanColumn;
use datafusion::logical_expr::Expr;
use firesteel_spark_functions::{self as functions, arrow_type};
use firesteel_spark_tree::{DataType, Expression};
use std::sync::Arc;

/// Functions that may be written without brackets, where no column has their name.
const WITHOUT_BRACKETS: [&str; 7] = [
    "current_date",
    "current_timestamp",
    "current_time",
    "localtime",
    "current_user",
    "session_user",
    "user",
];

impl Resolver<'_> {
    pub fn column(&mut self, parts: &[String], plan_id: Option<i64>, names: Names<'_>) -> Result<Value> {
        let found = match plan_id {
            Some(plan_id) => self.of_frame(plan_id, parts, names)?,
            None => None,
        };
        let found = match found {
            None => self.by_name(parts, names)?,
            found => found,
        };
        let (mut value, used) = match found {
            Some(found) => found,
            None => match self.without_column(parts, names)? {
                Some(value) => return Ok(value),
                None => {
                    self.message_field(parts, names.scope)?.ok_or_else(|| names.scope.unresolved(parts))?
                }
            },
        };
        for field in &parts[used..] {
            let part = self.extract(value, Value::new(text(field), field.clone()))?;
            value = Value { name: Some(field.clone()), ..part };
        }
        Ok(value)
    }

    /// A function without brackets, or a variable.
    fn without_column(&mut self, parts: &[String], names: Names<'_>) -> Result<Option<Value>> {
        match parts.join(".").to_lowercase().as_str() {
            "grouping__id" => {
                let value = self.value(&Expression::call("grouping_id", Vec::new()), names)?;
                Ok(Some(Value { name: Some("grouping__id".to_owned()), ..value }))
            }
            // A message's field of this name comes first, as a column does.
            "user" if let Some((value, _)) = self.message_field(parts, names.scope)? => Ok(Some(value)),
            name if WITHOUT_BRACKETS.contains(&name) => {
                self.value(&Expression::call(name, Vec::new()), names).map(Some)
            }
            _ => self.variable(parts),
        }
    }

    /// A column that a method of DataFrames names by a text.
    pub fn named(&mut self, name: &str, scope: &Scope) -> Result<Value> {
        let whole = name.trim_matches('`');
        let parts: Vec<String> =
            match scope.columns.iter().any(|column| same_name(&column.name, whole, self.session)) {
                true => vec![whole.to_owned()],
                false => name.split('.').map(|part| part.trim_matches('`').to_owned()).collect(),
            };
        self.column(&parts, None, Names::of(scope))
    }

    fn of_frame(&self, plan_id: i64, parts: &[String], names: Names<'_>) -> Result<Option<(Value, usize)>> {
        if names.scope.has_frame(plan_id) {
            let found = names.scope.find_of_frame(plan_id, parts, names.with_dropped, self.session)?;
            if found.is_none() && names.scope.has_replaced(plan_id, parts, self.session) {
                return Err(replaced_column(&parts.join(".")));
            }
            return Ok(as_written(found, parts));
        }
        match self.outer.iter().rfind(|scope| scope.has_frame(plan_id)) {
            Some(scope) => Ok(of_outer(scope.find_of_frame(plan_id, parts, false, self.session)?)),
            // In classic Spark, `df.where(…).x` is the very column `df.x`.
            None => {
                let count = |id: i64| names.scope.frames.iter().filter(|frame| frame.plan_id == id).count();
                let common = self.catalog.frames_with(plan_id, parts).into_iter().find(|id| count(*id) > 0);
                let found = common.filter(|id| count(*id) == 1).map(|id| self.of_frame(id, parts, names));
                found.transpose()?.flatten().map(Some).ok_or_else(|| foreign(&parts.join(".")))
            }
        }
    }

    fn by_name(&mut self, parts: &[String], names: Names<'_>) -> Result<Option<(Value, usize)>> {
        let Some(first) = parts.first() else { return Ok(None) };
        if let Some((_, variable)) =
            names.variables.iter().rfind(|(name, _)| same_name(name, first, self.session))
        {
            let value = Value::new(variable.clone(), "namedlambdavariable()".to_owned());
            return Ok(Some((Value { name: Some(first.clone()), ..value }, 1)));
        }
        let own = match names.index.and_then(|index| index.find(names.scope, parts, self.session)) {
            None => names.scope.find(parts, names.with_dropped, self.session),
            found => Ok(found),
        };
        let is_qualified = matches!(own, Ok(Some((_, 2..))));
        if ((names.aliases_first && !is_qualified) || matches!(own, Ok(None)))
            && let Some(alias) = self.alias(first, names)?
        {
            return Ok(Some((alias, 1)));
        }
        if let Some(found) = as_written(own?, parts) {
            return Ok(Some(found));
        }
        for scope in self.outer.iter().rev() {
            if let Some(found) = of_outer(scope.find(parts, false, self.session)?) {
                return Ok(Some(found));
            }
        }
        let session = self.session;
        let Some(outer) = self.outer.last_mut() else { return Ok(None) };
        let alias = outer.selected.iter().flatten().find(|alias| same_name(alias.name(), first, session));
        let alias = alias.map(|alias| alias.typed.clone());
        Ok(alias.map(|alias| {
            (Value::named(super::subqueries::read_from(&mut outer.outer_values, alias), first), 1)
        }))
    }

    fn alias(&self, name: &str, names: Names<'_>) -> Result<Option<Value>> {
        // In `SELECT session.n, n` the first item is no alias that would hide the local variable.
        let is_variable =
            |item: &Value| item.text.starts_with("variablereference(") && item.text.ends_with(')');
        let counts = |item: &&Value| names.aliases_first || !is_variable(item);
        let mut found =
            names.aliases.iter().filter(|alias| same_name(alias.name(), name, self.session)).filter(counts);
        let Some(first) = found.next() else { return Ok(None) };
        if found.any(|other| other.typed.expr != first.typed.expr) {
            let message = format!("several columns of the result are called `{name}`");
            let (condition, state) = match names.aliases_first {
                true => ("AMBIGUOUS_REFERENCE", "42704"),
                false => ("AMBIGUOUS_LATERAL_COLUMN_ALIAS", "42702"),
            };
            return Err(Fault::new(condition, state, message).with("name", quoted([name])));
        }
        Ok(Some(Value {
            text: format!("lateralAliasReference({name})"),
            metadata: first.metadata.clone().filter(|_| first.name.is_some()),
            ..Value::named(first.typed.clone(), name)
        }))
    }

    pub fn star(
        &mut self,
        target: &[String],
        except: &[Vec<String>],
        plan_id: Option<i64>,
        names: Names<'_>,
    ) -> Result<Vec<Value>> {
        let scope = names.scope;
        let mut values: Vec<Value> = match plan_id {
            Some(plan_id) => {
                let frame =
                    scope.frames.iter().find(|frame| frame.plan_id == plan_id).ok_or_else(|| foreign("*"))?;
                let current =
                    |column: &Arc<Column>| scope.current(column, false).ok_or_else(|| foreign(&column.name));
                frame.columns.iter().map(|column| Ok(Value::of(&current(column)?))).collect::<Result<_>>()?
            }
            None if target.is_empty() => scope.columns.iter().map(Value::of).collect(),
            None => {
                let all = scope.keys.iter().chain(&scope.columns);
                all.filter(|column| column.is_of(target, self.session)).map(Value::of).collect()
            }
        };
        if values.is_empty() && !target.is_empty() {
            values = self.fields(target, names)?;
        }
        for parts in except {
            let is_it = |value: &Value, at: usize| {
                let of_table =
                    value.column.as_ref().is_some_and(|column| column.is_of(&parts[..at], self.session));
                (at == 0 || of_table) && same_name(value.name(), &parts[at], self.session)
            };
            let found = (0..parts.len())
                .rev()
                .find_map(|at| Some((values.iter().position(|value| is_it(value, at))?, at)));
            let (place, at) = found.ok_or_else(|| scope.unresolved(parts))?;
            let value = values.remove(place);
            if at + 1 < parts.len() {
                let rest = functions::update_field(
                    value.typed.clone(),
                    &quoted(&parts[at + 1..]),
                    None,
                    self.session,
                )?;
                values.insert(place, Value::named(rest, value.name()));
            }
        }
        Ok(values)
    }

    /// `s.*` of a struct, or `t.*` of a table in the query around.
    fn fields(&mut self, target: &[String], names: Names<'_>) -> Result<Vec<Value>> {
        let outer = self.outer.last().into_iter().flat_map(|scope| scope.keys.iter().chain(&scope.columns));
        let outer = outer.filter(|column| column.is_of(target, self.session));
        let outer: Vec<Value> =
            outer.filter_map(|column| Some(of_outer(Some((Arc::clone(column), 1)))?.0)).collect();
        match self.column(target, None, names) {
            Ok(whole) if matches!(whole.typed.data_type, DataType::Struct(_)) => self.fields_of(&whole.typed),
            _ if !outer.is_empty() => Ok(outer),
            _ => {
                let message =
                    format!("{} is neither a table nor a struct here, so it has no `*`", quoted(target));
                Err(Fault::new("CANNOT_RESOLVE_STAR_EXPAND", "42704", message)
                    .with("targetString", quoted(target)))
            }
        }
    }

    pub fn fields_of(&self, whole: &functions::Typed) -> Result<Vec<Value>> {
        let DataType::Struct(fields) = &whole.data_type else { return Ok(Vec::new()) };
        let values = fields.iter().enumerate().map(|(at, field)| {
            let value = Value::named(functions::field(whole.clone(), at, self.session)?, &field.name);
            Ok(Value { metadata: field.metadata.clone(), ..value })
        });
        values.collect()
    }

    /// `colRegex`
    pub fn matching(&self, pattern: &str, table: &[String], names: Names<'_>) -> Result<Vec<Value>> {
        let case = if self.session.case_sensitive { "" } else { "(?i)" };
        let pattern = fancy_regex::Regex::new(&format!("{case}^(?:{pattern})$"))
            .map_err(|error| illegal(format!("{pattern} is no regular expression: {error}")))?;
        Ok(names
            .scope
            .columns
            .iter()
            .filter(|column| column.is_of(table, self.session))
            .filter(|column| pattern.is_match(&column.name).unwrap_or(false))
            .map(Value::of)
            .collect())
    }
}

/// `select("ID")` gives a column called `ID`, whatever case it had.
fn as_written(found: Found, parts: &[String]) -> Option<(Value, usize)> {
    let (mut column, used) = found?;
    if column.name != parts[used - 1] {
        Arc::make_mut(&mut column).name.clone_from(&parts[used - 1]);
    }
    Some((Value::of(&column), used))
}

fn of_outer(found: Found) -> Option<(Value, usize)> {
    let (column, used) = found?;
    let field = ArrowField::new(&column.id, arrow_type(&column.data_type), true);
    let expr = Expr::OuterReferenceColumn(Arc::new(field), PlanColumn::new_unqualified(&column.id));
    let value = Value::named(functions::Typed { expr, ..column.typed() }, &column.name);
    let name = [&column.qualifiers[..], std::slice::from_ref(&column.name)].concat().join(".");
    Some((Value { text: format!("outer({name})"), metadata: column.metadata.clone(), ..value }, used))
}

fn replaced_column(name: &str) -> Fault {
    let message = format!(
        "the column \"{name}\" of an earlier DataFrame has since been replaced by another of that name; \
         write col(\"{name}\") for the new one, or give the new one another name"
    );
    Fault::new("MISSING_ATTRIBUTES.RESOLVED_ATTRIBUTE_APPEAR_IN_OPERATION", "XX000", message)
}

fn foreign(name: &str) -> Fault {
    let message = format!(
        "the column \"{name}\" is of another DataFrame, as in df1.select(df2.a); join both first, or write col(\"{name}\")"
    );
    Fault::new("CANNOT_RESOLVE_DATAFRAME_COLUMN", "42704", message).with("name", format!("\"{name}\""))
}
