//! SQL variables: those of a session, of a script's blocks, and the parameters of a function.

use super::errors::quoted;
use crate::constants::{converted, literal_sql, null_of, with_defaults};
use crate::context::StatementContext;
use firesteel_spark_functions::Typed;
use firesteel_spark_plans::{Evaluation, Variable};
use firesteel_spark_tree::{
    CastMode, Condition, DataType, Expression, Literal, Relation, VariableStatement, quoted_if_needed,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Variables that are declared together.
#[derive(Debug, Default)]
pub struct VariableScope {
    /// In lower case: a block's label, or a function's name.
    label: Option<String>,
    is_local: bool,
    /// By their names in lower case, each with its default.
    variables: Mutex<BTreeMap<String, (Variable, Option<Expression>)>>,
}

impl Clone for VariableScope {
    fn clone(&self) -> Self {
        Self { label: self.label.clone(), is_local: self.is_local, variables: Mutex::new(self.all().clone()) }
    }
}

impl VariableScope {
    fn all(&self) -> MutexGuard<'_, BTreeMap<String, (Variable, Option<Expression>)>> {
        self.variables.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The variable with this whole name.
    pub fn get(&self, name: &[String]) -> Option<Variable> {
        let (last, qualifiers) = name.split_last()?;
        self.is_called(qualifiers).then(|| Some(self.all().get(&last.to_lowercase())?.0.clone()))?
    }

    fn is_called(&self, qualifiers: &[String]) -> bool {
        match qualifiers {
            [] => true,
            [label] if self.is_local => self.label == Some(label.to_lowercase()),
            _ => !self.is_local && is_session(qualifiers),
        }
    }

    /// Declares a variable, or gives it a new value and default.
    pub fn put(&self, name: &str, value: Typed, default: Option<Expression>) {
        let owner = match (self.is_local, &self.label) {
            (false, _) => "system.session".to_owned(),
            (true, label) => format!("local.{}", label.as_deref().unwrap_or("block")),
        };
        let key = name.to_lowercase();
        let text = format!("variablereference({owner}.{}={})", quoted_if_needed(&key), literal_sql(&value));
        let value = Typed { nullable: true, ..value };
        self.all().insert(key.clone(), (Variable { name: key, text, value, in_subquery: None }, default));
    }

    fn default_of(&self, name: &str) -> Option<Expression> {
        self.all().get(name)?.1.clone()
    }
}

/// `session` and `system.session` qualify what is temporary.
pub fn is_session(qualifiers: &[String]) -> bool {
    matches!(qualifiers.join(".").to_lowercase().as_str(), "session" | "system.session")
}

/// The variables around a statement, apart from the session's.
#[derive(Debug, Clone, Default)]
pub struct Locals {
    /// The innermost last.
    scopes: Vec<Arc<VariableScope>>,
    /// The functions and `EXECUTE IMMEDIATE`s that have led here.
    pub calls: Vec<String>,
    /// For what is stored, and so outlives the session's variables.
    pub hides_session: bool,
}

impl Locals {
    /// With one more scope inside the others.
    pub fn nested(&self, label: Option<&str>, variables: Vec<Variable>) -> Self {
        let variables =
            variables.into_iter().map(|variable| (variable.name.to_lowercase(), (variable, None)));
        let scope = VariableScope {
            label: label.map(str::to_lowercase),
            is_local: true,
            variables: Mutex::new(variables.collect()),
        };
        Self { scopes: [self.scopes.clone(), vec![Arc::new(scope)]].concat(), ..self.clone() }
    }

    /// What a function or a dynamic statement starts with: none of its caller's variables.
    pub fn called(&self, name: &str) -> Self {
        Self {
            scopes: Vec::new(),
            calls: [self.calls.clone(), vec![name.to_owned()]].concat(),
            ..self.clone()
        }
    }

    pub fn innermost(&self) -> Option<&VariableScope> {
        self.scopes.last().map(AsRef::as_ref)
    }

    pub fn find(&self, name: &[String]) -> Option<(&VariableScope, Variable)> {
        self.scopes.iter().rev().find_map(|scope| Some((scope.as_ref(), scope.get(name)?)))
    }
}

impl StatementContext<'_> {
    /// The same, without any variable.
    pub fn without_variables(&self) -> Self {
        self.with_locals(Locals { hides_session: true, ..Locals::default() })
    }

    pub fn variable_statement(&self, statement: VariableStatement) -> Result<(), Condition> {
        match statement {
            VariableStatement::Declare { names, data_type, default, replace } => {
                self.declare(&names, data_type, default, replace)
            }
            VariableStatement::Set { names, query } => self.assign(&names, &query, self),
            VariableStatement::Drop { .. } if self.locals.innermost().is_some() => {
                let message = "a script cannot drop a variable; its own end with their blocks";
                Err(analysis("UNSUPPORTED_FEATURE.SQL_SCRIPTING_DROP_TEMPORARY_VARIABLE", "0A000", message))
            }
            VariableStatement::Drop { name, if_exists } => {
                let variables = &self.session.variables;
                match variables.all().remove(&declared_name(variables, &name)?) {
                    None if !if_exists => {
                        let message =
                            format!("there is no variable {}; DROP … IF EXISTS allows that", quoted(&name));
                        Err(Condition::new("VARIABLE_NOT_FOUND", "42883", message)
                            .with("variableName", quoted(&name)))
                    }
                    _ => Ok(()),
                }
            }
        }
    }

    fn declare(
        &self,
        names: &[Vec<String>],
        data_type: Option<DataType>,
        default: Option<Expression>,
        replace: bool,
    ) -> Result<(), Condition> {
        let scope = self.locals.innermost().unwrap_or(&self.session.variables);
        if replace && scope.is_local {
            let message = "a variable of a script cannot be declared with OR REPLACE";
            return Err(Condition::new(
                "INVALID_VARIABLE_DECLARATION.REPLACE_LOCAL_VARIABLE",
                "42K0M",
                message,
            ));
        }
        let names = names.iter().map(|name| declared_name(scope, name)).collect::<Result<Vec<_>, _>>()?;
        if let Some(name) = repeated(&names) {
            let message = format!("DECLARE names the variable `{name}` twice");
            return Err(Condition::new("DUPLICATE_VARIABLE_NAME_INSIDE_DECLARE", "42734", message));
        }
        if let Some(name) = names.iter().find(|name| !replace && scope.all().contains_key(*name)) {
            let message = format!(
                "the variable `{name}` already exists; choose another name, or use DECLARE OR REPLACE"
            );
            return Err(Condition::new("VARIABLE_ALREADY_EXISTS", "42723", message)
                .with("variableName", format!("`{name}`")));
        }
        let written = default.clone().unwrap_or(Expression::Literal(Literal::Null(DataType::Null)));
        if self.evaluation(&written)? == Evaluation::Subquery {
            let message = "the default of a variable cannot have a subquery; SET VAR can";
            return Err(Condition::new("INVALID_DEFAULT_VALUE.SUBQUERY_EXPRESSION", "42623", message));
        }
        let mut value = self.value_of(&written)?;
        if let Some(data_type) = data_type {
            value = converted(value, &data_type.without_lengths(), CastMode::Session, &self.functions)?;
        }
        names.iter().for_each(|name| scope.put(name, value.clone(), default.clone()));
        Ok(())
    }

    /// Gives the variables the values of the query's one row, or NULL if it has none. An error changes none of them.
    /// `reader` runs the query.
    pub fn assign(&self, names: &[Vec<String>], query: &Relation, reader: &Self) -> Result<(), Condition> {
        let session = &self.session.variables;
        let target = |name: &Vec<String>| {
            self.locals
                .find(name)
                .or_else(|| Some((session, session.get(name)?)))
                .ok_or_else(|| unresolved(name))
        };
        let targets = names.iter().map(target).collect::<Result<Vec<_>, _>>()?;
        let texts: Vec<String> = targets.iter().map(|(_, variable)| variable.text.clone()).collect();
        if let Some(at) = repeated(&texts).and_then(|text| texts.iter().position(|other| other == text)) {
            let message = format!("{} is assigned twice", quoted(&names[at]));
            return Err(Condition::new("DUPLICATE_ASSIGNMENTS", "42701", message)
                .with("nameList", quoted(&names[at])));
        }
        let default = |at: usize, _: Option<&str>| {
            let default = targets.get(at).and_then(|(scope, variable)| scope.default_of(&variable.name));
            Ok(default.unwrap_or(Expression::Literal(Literal::Null(DataType::Null))))
        };
        let (width, mut rows) = with_defaults(query, default, |query| reader.first_rows(query))?;
        if width != targets.len() {
            let message = format!("there are {} variables for {width} values", targets.len());
            return Err(Condition::new("ASSIGNMENT_ARITY_MISMATCH", "42802", message)
                .with("numTarget", targets.len().to_string())
                .with("numExpr", width.to_string()));
        }
        if rows.len() > 1 {
            return Err(Condition::new(
                "ROW_SUBQUERY_TOO_MANY_ROWS",
                "21000",
                "the query for the variables has more than one row",
            ));
        }
        let mut row = rows.pop().into_iter().flatten();
        let value = |(_, variable): &(_, Variable)| match row.next() {
            Some(value) => converted(value, &variable.value.data_type, CastMode::Ansi, &self.functions),
            None => null_of(&variable.value.data_type),
        };
        let values = targets.iter().map(value).collect::<Result<Vec<_>, _>>()?;
        for ((scope, variable), value) in targets.iter().zip(values) {
            scope.put(&variable.name, value, scope.default_of(&variable.name));
        }
        Ok(())
    }
}

impl crate::session::Session {
    /// `SET key = value`. It refuses the name of a variable, which would keep its value.
    pub fn set(&self, key: &str, value: &str) -> Result<(), Condition> {
        if firesteel_spark_sql::parse_name(key).is_ok_and(|name| self.variables.get(&name).is_some()) {
            let message = format!("`{key}` is a variable, and SET changes settings; use SET VAR");
            return Err(analysis("UNSUPPORTED_FEATURE.SET_VARIABLE_USING_SET", "0A000", &message));
        }
        self.settings(|settings| settings.set(key, value))
    }
}

/// The last part in lower case, if the others fit the scope.
fn declared_name(scope: &VariableScope, name: &[String]) -> Result<String, Condition> {
    match name.split_last() {
        Some((last, qualifiers)) if qualifiers.is_empty() || (!scope.is_local && is_session(qualifiers)) => {
            Ok(last.to_lowercase())
        }
        _ if scope.is_local => {
            let message = format!("a variable of a script has a name of one part, not {}", quoted(name));
            Err(Condition::new("INVALID_VARIABLE_DECLARATION.QUALIFIED_LOCAL_VARIABLE", "42K0M", message))
        }
        _ => Err(unresolved(name)),
    }
}

pub fn repeated(names: &[String]) -> Option<&String> {
    let mut seen = BTreeSet::new();
    names.iter().find(|name| !seen.insert(*name))
}

fn unresolved(name: &[String]) -> Condition {
    Condition::new(
        "UNRESOLVED_VARIABLE",
        "42883",
        format!("there is no variable {}; DECLARE creates one", quoted(name)),
    )
    .with("variableName", quoted(name))
    .with("searchPath", "`SYSTEM`.`SESSION`")
}

fn analysis(name: &str, state: &'static str, message: &str) -> Condition {
    Condition::new(name, state, message).raised_as("org.apache.spark.sql.AnalysisException")
}
