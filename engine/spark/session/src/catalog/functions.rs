//! SQL functions: temporary ones of a session, and those that a catalog stores.

use super::errors::quoted;
use super::rows::Answer;
use super::variables::{is_session, repeated};
use super::{Names, TableName};
use crate::context::StatementContext;
use firesteel_sources::catalog::FunctionMetadata;
use firesteel_spark_functions as builtin;
use firesteel_spark_plans::SqlFunction;
use firesteel_spark_sql::{Arguments, parse_expression_with, parse_function_body};
use firesteel_spark_tree::{Condition, DataType, Field, FunctionDefinition, quote_text};
use std::sync::Arc;

/// A function, and where it is stored unless it is temporary.
pub type FoundFunction = (Arc<FunctionMetadata>, Option<TableName>);

impl StatementContext<'_> {
    pub fn create_function(&self, new: FunctionDefinition) -> Result<(), Condition> {
        let place = match new.name.split_last() {
            Some((_, qualifiers)) if new.temporary && !qualifiers.is_empty() && !is_session(qualifiers) => {
                let message = format!(
                    "the temporary function {} belongs to the session, not to a database",
                    quoted(&new.name)
                );
                return Err(Condition::new("INVALID_TEMP_OBJ_QUALIFIER", "42602", message));
            }
            _ if new.temporary => None,
            _ => Some(self.qualify(&new.name)?),
        };
        check_signature(&new)?;
        let mut function = FunctionMetadata {
            name: new.name.last().cloned().unwrap_or_default(),
            parameters: DataType::Struct(new.parameters).json(),
            is_table: new.is_table,
            returns: DataType::Null.json(),
            body: new.body,
            body_database: self.session.database(),
            settings: self.captured_settings(),
            comment: new.comment,
            is_deterministic: true,
            reads_data: false,
            owner: self.owner(),
            created: self.functions.now,
        };
        // As a temporary one, so that what it must not use is found and can be named.
        let draft = SqlFunction {
            returns: new.returns.clone(),
            is_temporary: true,
            ..self.parse_function(&function, place.as_ref())?
        };
        let names = Names::of(self);
        let (inferred, is_deterministic) = draft.check(&names, &self.functions)?;
        let uses = names.uses();
        let reads_data =
            !uses.stored.is_empty() || uses.temporary.as_ref().is_some_and(|(kind, _)| *kind == "view");
        if reads_data && new.reads_data == Some(false) {
            let message =
                format!("`{}` reads a table; say READS SQL DATA instead of CONTAINS SQL", function.name);
            return Err(Condition::new("INVALID_SQL_FUNCTION_DATA_ACCESS", "42K0E", message));
        }
        function.returns = new.returns.unwrap_or(inferred).json();
        function.is_deterministic = new.is_deterministic.unwrap_or(is_deterministic);
        function.reads_data = new.reads_data.unwrap_or(reads_data);
        let is_created = match &place {
            Some(place) => {
                self.check_storable("function", &function.name, &function.body, uses)?;
                self.in_catalog(place.catalog.store_function(&place.database, &function, new.replace))?
            }
            None => self.session.add_sql_function(function, new.replace),
        };
        if is_created || new.if_not_exists {
            return Ok(());
        }
        let message = format!(
            "the function {} already exists; drop it first, or use CREATE OR REPLACE",
            quoted(&new.name)
        );
        Err(Condition::new("ROUTINE_ALREADY_EXISTS", "42723", message).with("routineName", quoted(&new.name)))
    }

    pub fn parse_function(
        &self,
        function: &FunctionMetadata,
        place: Option<&TableName>,
    ) -> Result<SqlFunction, Condition> {
        let arguments: Arguments = self.with_captured(&function.settings).functions.conf.into();
        let parameter = |field: Field| {
            let default =
                field.default_sql().map(|sql| parse_expression_with(&sql, &arguments)).transpose()?;
            Ok((field, default))
        };
        Ok(SqlFunction {
            name: function.name.clone(),
            full_name: full_name(&function.name, place),
            is_temporary: place.is_none(),
            parameters: fields(&function.parameters)?
                .into_iter()
                .map(parameter)
                .collect::<Result<_, Condition>>()?,
            is_table: function.is_table,
            returns: Some(DataType::from_json(&function.returns)?),
            body: parse_function_body(&function.body, &arguments)?,
            database: function.body_database.clone(),
            settings: function.settings.clone(),
        })
    }

    pub fn temporary_function(&self, name: &[String]) -> Option<FoundFunction> {
        let (last, _) =
            name.split_last().filter(|(_, qualifiers)| qualifiers.is_empty() || is_session(qualifiers))?;
        Some((self.session.sql_function(last)?, None))
    }

    /// `database` is that of a name without one.
    pub fn stored_function(
        &self,
        name: &[String],
        database: &str,
    ) -> Result<Option<FoundFunction>, Condition> {
        let Ok(mut place) = self.qualify(name) else { return Ok(None) };
        if name.len() == 1 {
            database.clone_into(&mut place.database);
        }
        let function = self.in_catalog(place.catalog.load_function(&place.database, &place.name))?;
        Ok(function.map(|function| (Arc::new(function), Some(place))))
    }

    /// Built-in functions come first.
    pub fn find_function(&self, name: &[String]) -> Result<Option<FoundFunction>, Condition> {
        match self.temporary_function(name) {
            _ if builtin::kind(&name.join(".")).is_some() => Ok(None),
            None => self.stored_function(name, &self.session.database()),
            found => Ok(found),
        }
    }

    pub fn drop_function(
        &self,
        name: &[String],
        is_temporary: bool,
        if_exists: bool,
    ) -> Result<(), Condition> {
        let is_dropped = match is_temporary {
            true => name.last().is_some_and(|name| self.session.drop_function(name)),
            false => {
                let place = self.qualify(name)?;
                self.in_catalog(place.catalog.drop_function(&place.database, &place.name))?
            }
        };
        if !is_dropped && builtin::kind(&name.join(".")).is_some() {
            let message = format!("{} is built in, and cannot be dropped", quoted(name));
            return Err(Condition::new("FORBIDDEN_OPERATION", "42809", message));
        }
        if is_dropped || if_exists {
            return Ok(());
        }
        let other = if is_temporary {
            "DROP FUNCTION drops a stored"
        } else {
            "DROP TEMPORARY FUNCTION drops a temporary"
        };
        Err(Condition::new(
            "ROUTINE_NOT_FOUND",
            "42883",
            format!("there is no such function {}; {other} one", quoted(name)),
        )
        .with("routineName", quoted(name)))
    }

    /// The names of the functions of a session and a database. `scope` is `user`, `system`, or anything else for both.
    pub fn function_names(
        &self,
        database: &[String],
        scope: &str,
    ) -> Result<Vec<(String, Option<TableName>)>, Condition> {
        let mut names = Vec::new();
        if scope != "user" {
            names.extend(builtin::names().into_iter().map(|name| (name.to_owned(), None)));
        }
        if scope != "system" {
            let (catalog, database) = self.database(database)?;
            names.extend(self.session.functions().into_iter().map(|name| (name, None)));
            for name in self.in_catalog(catalog.list_functions(&database.name))? {
                let place = TableName {
                    catalog: Arc::clone(&catalog),
                    database: database.name.clone(),
                    name: name.clone(),
                };
                names.push((name, Some(place)));
            }
        }
        names.sort_by_cached_key(|(name, place)| full_name(name, place.as_ref()));
        Ok(names)
    }

    /// Of any kind: its name, and where it is stored.
    pub fn any_function(&self, name: &[String]) -> Result<(String, Option<TableName>), Condition> {
        let whole = name.join(".").to_lowercase();
        match self.find_function(name)? {
            Some((function, place)) => Ok((function.name.clone(), place)),
            None if builtin::kind(&whole).is_some() || self.session.functions().contains(&whole) => {
                Ok((whole, None))
            }
            None => Err(builtin::unresolved(&name.join("."))),
        }
    }

    pub fn describe_function(&self, name: &[String], extended: bool) -> Result<Answer, Condition> {
        let lines = match self.find_function(name)? {
            Some((function, place)) => description(&function, place.as_ref(), extended)?,
            None => vec![format!("Function: {}", self.any_function(name)?.0), "Usage: N/A.".to_owned()],
        };
        Ok(Answer::default().text("function_desc", lines))
    }
}

pub fn full_name(name: &str, place: Option<&TableName>) -> String {
    place.map_or_else(
        || name.to_owned(),
        |place| format!("{}.{}.{}", place.catalog.name(), place.database, name.to_lowercase()),
    )
}

/// What `spark.catalog` says of functions. Spark calls the built-in ones temporary.
pub fn listed(functions: &[(String, Option<TableName>)]) -> Answer {
    let places = || functions.iter().map(|(_, place)| place.as_ref());
    Answer::default()
        .text("name", functions.iter().map(|(name, _)| name.clone()))
        .perhaps("catalog", places().map(|place| Some(place?.catalog.name().to_owned())))
        .names("namespace", places().map(|place| Some(vec![place?.database.clone()])))
        .perhaps("description", places().map(|_| None))
        .perhaps("className", places().map(|_| None))
        .flags("isTemporary", places().map(|place| place.is_none()))
}

fn fields(json: &str) -> Result<Vec<Field>, Condition> {
    Ok(if let DataType::Struct(fields) = DataType::from_json(json)? { fields } else { Vec::new() })
}

fn check_signature(function: &FunctionDefinition) -> Result<(), Condition> {
    let wrong = |name: &str, state, why: &str| {
        Err(Condition::new(name, state, format!("{} {why}", quoted(&function.name))))
    };
    let repeats = |fields: &[Field]| {
        repeated(&fields.iter().map(|field| field.name.to_lowercase()).collect::<Vec<_>>()).is_some()
    };
    let parameters = &function.parameters;
    if repeats(parameters) {
        return wrong("DUPLICATE_ROUTINE_PARAMETER_NAMES", "42734", "has two parameters of one name");
    }
    if matches!(&function.returns, Some(DataType::Struct(columns)) if function.is_table && repeats(columns)) {
        return wrong("DUPLICATE_ROUTINE_RETURNS_COLUMNS", "42711", "returns two columns of one name");
    }
    if parameters.iter().any(|field| !field.nullable) {
        return wrong(
            "USER_DEFINED_FUNCTIONS.NOT_NULL_ON_FUNCTION_PARAMETERS",
            "42601",
            "cannot have a parameter that is NOT NULL",
        );
    }
    if !parameters.is_sorted_by_key(|field| field.default_sql().is_some()) {
        let why = "has a parameter without a default behind one with a default";
        return wrong("USER_DEFINED_FUNCTIONS.NOT_A_VALID_DEFAULT_PARAMETER_POSITION", "42601", why);
    }
    if parameters.iter().map(|field| &field.data_type).chain(&function.returns).any(DataType::has_lengths) {
        return wrong(
            "UNSUPPORTED_CHAR_OR_VARCHAR_AS_STRING",
            "0A000",
            "cannot take or return CHAR or VARCHAR; use STRING",
        );
    }
    Ok(())
}

/// The lines of `DESCRIBE FUNCTION`.
fn description(
    function: &FunctionMetadata,
    place: Option<&TableName>,
    extended: bool,
) -> Result<Vec<String>, Condition> {
    let columns = |json: &str| {
        let fields = fields(json)?;
        let name_width = fields.iter().map(|field| field.name.chars().count()).max().unwrap_or_default();
        let type_width = fields.iter().map(|field| field.data_type.sql().len()).max().unwrap_or_default();
        let line = |field: &Field| {
            let default = field.default_sql().map(|sql| format!(" DEFAULT {sql}"));
            let more =
                default.into_iter().chain(field.comment().map(|text| format!(" {}", quote_text(&text))));
            let more: String = more.filter(|_| extended).collect();
            format!("{:name_width$} {:type_width$}{more}", field.name, field.data_type.sql())
        };
        Ok::<_, Condition>(if fields.is_empty() {
            vec!["()".to_owned()]
        } else {
            fields.iter().map(line).collect()
        })
    };
    let returns = if function.is_table {
        columns(&function.returns)?
    } else {
        vec![DataType::from_json(&function.returns)?.sql()]
    };
    let mut entries = vec![
        ("Function:", vec![full_name(&function.name, place)]),
        ("Type:", vec![if function.is_table { "TABLE" } else { "SCALAR" }.to_owned()]),
        ("Input:", columns(&function.parameters)?),
        ("Returns:", returns),
    ];
    if extended {
        let settings = function.settings.iter().filter(|(key, _)| key.starts_with("spark."));
        entries.extend([
            ("Comment:", Vec::from_iter(function.comment.clone())),
            ("Deterministic:", vec![function.is_deterministic.to_string()]),
            (
                "Data Access:",
                vec![if function.reads_data { "READS SQL DATA" } else { "CONTAINS SQL" }.to_owned()],
            ),
            ("Configs:", settings.map(|(key, value)| format!("{key}={value}")).collect()),
            ("Owner:", Vec::from_iter(function.owner.clone())),
            ("Create Time:", Vec::from_iter(super::describe::time_text(function.created))),
            ("Body:", vec![function.body.clone()]),
        ]);
    }
    let width = entries.iter().map(|(label, _)| label.len()).max().unwrap_or_default();
    let lines = entries.into_iter().flat_map(|(label, values)| {
        values
            .into_iter()
            .enumerate()
            .map(move |(at, value)| format!("{:width$} {value}", if at == 0 { label } else { "" }))
    });
    Ok(lines.collect())
}
