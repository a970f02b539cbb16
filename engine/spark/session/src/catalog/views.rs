//! Views: temporary ones hold their query, stored ones its text.

use super::alter::reserved;
use super::lookup::same_kind;
use super::names::{Names, Uses, recursive};
use super::{Definition, GLOBAL, Table, TableName, View, exists, of_catalog};
use crate::context::StatementContext;
use firesteel_sources::catalog::{self as stored, CatalogError, TableKind, TableMetadata};
use firesteel_spark_tree::{
    CastMode, Condition, DataType, Expression, Field, Node, Relation, SqlConf, ViewDefinition,
};
use std::sync::Arc;

/// A stored view or function means the same whoever reads it, so it keeps these as its creator had them.
const ALWAYS_CAPTURED: [&str; 6] = [
    "spark.sql.ansi.enabled",
    "spark.sql.caseSensitive",
    "spark.sql.legacy.timeParserPolicy",
    "spark.sql.mapKeyDedupPolicy",
    "spark.sql.session.timeZone",
    "firesteel.submit.workingDirectory",
];

/// Those that begin so change what a text means, too. They are kept where the creator has set them.
const CAPTURED_PREFIXES: [&str; 10] = [
    "spark.sql.ansi.",
    "spark.sql.decimalOperations.",
    crate::session::CURRENT_CATALOG,
    "spark.sql.function.",
    "spark.sql.groupBy",
    "spark.sql.jsonGenerator.",
    "spark.sql.legacy.",
    "spark.sql.orderByOrdinal",
    "spark.sql.parser.",
    "spark.sql.timestampType",
];

fn is_captured(key: &str) -> bool {
    ALWAYS_CAPTURED.contains(&key) || CAPTURED_PREFIXES.iter().any(|prefix| key.starts_with(prefix))
}

impl StatementContext<'_> {
    /// `CREATE VIEW`.
    pub fn create_view(&self, view: ViewDefinition) -> Result<(), Condition> {
        if view.temporary || view.global {
            return self.create_temporary_view(view);
        }
        let name = self.qualify(&view.name)?;
        let old = self.load(&name)?;
        if old.is_some() && view.if_not_exists {
            return Ok(());
        }
        reserved(&view.properties)?;
        let (fields, mut definition) = self.define_view(&name, &view.text)?;
        definition.schema_mode = view.schema_mode.unwrap_or(definition.schema_mode);
        if definition.schema_mode == "EVOLUTION" && !view.columns.is_empty() {
            return Err(Condition::unsupported("WITH SCHEMA EVOLUTION after a list of columns")
                .instead("WITH SCHEMA TYPE EVOLUTION"));
        }
        let fields = renamed(&name.name, fields, &view.columns)?;
        firesteel_spark_files::check_names(&fields, self.functions.case_sensitive)?;
        let mut new = self.new_metadata(&name, &fields, TableKind::View(definition.clone()));
        (new.comment, new.properties) = (view.comment, view.properties);
        let repeats = |old: &Table| {
            let stored = old.metadata().and_then(TableMetadata::view);
            stored.is_some_and(|old| old.text == definition.text && old.database == definition.database)
                && (view.columns.is_empty()
                    || old.schema.iter().map(|field| &field.name).eq(fields.iter().map(|field| &field.name)))
        };
        match old {
            Some(old) if !view.replace && repeats(&old) => self.redeclare(&name, &new),
            Some(_) if !view.replace => Err(exists(&name.name, false)),
            old => match self.store(&name, &new, old.is_some()) {
                // Another application was faster.
                Err(error) if error.name == "TABLE_OR_VIEW_ALREADY_EXISTS" && view.if_not_exists => Ok(()),
                Err(error) if error.name == "TABLE_OR_VIEW_ALREADY_EXISTS" && view.replace => {
                    self.store(&name, &new, true)
                }
                outcome => outcome,
            },
        }
    }

    /// `ALTER VIEW … AS` of a stored view.
    pub fn set_query(&self, name: &TableName, text: &str) -> Result<(), Condition> {
        let (fields, definition) = self.define_view(name, text)?;
        firesteel_spark_files::check_names(&fields, self.functions.case_sensitive)?;
        self.update(name, |old| {
            let own = old.view().map(|view| view.schema_mode.clone()).unwrap_or_default();
            let follows_files = own == "COMPENSATION" && definition.schema_mode == "TYPE EVOLUTION";
            let schema_mode = if follows_files { definition.schema_mode.clone() } else { own };
            let kind = TableKind::View(stored::ViewDefinition { schema_mode, ..definition.clone() });
            let new = TableMetadata { schema: DataType::Struct(fields.clone()).json(), kind, ..old.clone() };
            same_kind(old, &new).map(|()| new)
        })
    }

    /// Resolves the text that later applications will read, and refuses what they would not have.
    fn define_view(
        &self,
        name: &TableName,
        text: &str,
    ) -> Result<(Vec<Field>, stored::ViewDefinition), Condition> {
        let query = self.parse_query(text).map_err(|error| match error.name.as_str() {
            "UNBOUND_SQL_PARAMETER" => Condition::unsupported("a parameter in a stored view")
                .instead("CREATE TEMPORARY VIEW, or the value in the text"),
            _ => error,
        })?;
        let names = Names::of(self);
        let fields = names.resolve(&query)?.fields();
        let uses = names.uses();
        if uses.stored.contains(&(name.database.clone(), name.name.to_lowercase())) {
            return Err(recursive(&name.name));
        }
        let schema_mode = match self.functions.conf.flag("spark.sql.legacy.viewSchemaCompensation", true) {
            // Nobody has declared its types, and a cast to the first guess would cut later values.
            _ if uses.has_file_literal => "TYPE EVOLUTION",
            true => "COMPENSATION",
            false => "BINDING",
        };
        self.check_storable("view", &name.name, text, uses)?;
        let definition = stored::ViewDefinition {
            text: text.to_owned(),
            database: self.session.database(),
            query_columns: fields.iter().map(|field| field.name.clone()).collect(),
            schema_mode: schema_mode.to_owned(),
            settings: self.captured_settings(),
        };
        Ok((fields, definition))
    }

    fn secret_setting_in(&self, text: &str) -> Option<String> {
        let is_in_text = |value: &str| {
            !value.is_empty()
                && ['\'', '"'].iter().any(|quote| text.contains(&format!("{quote}{value}{quote}")))
        };
        self.session.settings(|settings| {
            let mut all = settings.all().iter();
            all.find(|(key, value)| firesteel_common::names_a_secret(key) && is_in_text(value))
                .map(|(key, _)| key.clone())
        })
    }

    /// Refuses a view or a function whose text later applications could not use, or should not see.
    pub fn check_storable(&self, what: &str, name: &str, text: &str, uses: Uses) -> Result<(), Condition> {
        if let Some((kind, temporary)) = uses.temporary {
            let or = if what == "view" { ", or store the rows with CREATE TABLE … AS" } else { "" };
            let message = format!(
                "the {what} `{name}` would be stored, and the {kind} `{temporary}` that it uses ends with the session; \
                 use CREATE TEMPORARY {}{or}",
                what.to_uppercase()
            );
            return Err(Condition::new("INVALID_TEMP_OBJ_REFERENCE", "42K0F", message)
                .with("obj", what.to_uppercase())
                .with("objName", format!("`{name}`"))
                .with("tempObj", kind.to_uppercase())
                .with("tempObjName", format!("`{temporary}`")));
        }
        // `${name}` has put its value into the text.
        match uses.secret_option.or_else(|| self.secret_setting_in(text)) {
            Some(key) => {
                Err(of_catalog(CatalogError::Secret(format!("the value of `{key}` in the {what}'s query"))))
            }
            None => Ok(()),
        }
    }

    /// The settings that a view or a function keeps.
    pub fn captured_settings(&self) -> stored::Properties {
        self.session.settings(|settings| {
            let set = settings.all().keys().map(String::as_str).filter(|key| is_captured(key));
            ALWAYS_CAPTURED
                .into_iter()
                .chain(set)
                .filter_map(|key| Some((key.to_owned(), settings.find(key)?.to_owned())))
                .collect()
        })
    }

    /// A context with the settings that a view or a function was created with.
    pub fn with_captured(&self, settings: &stored::Properties) -> Self {
        let mut all = self.functions.conf.all().clone();
        // Descriptions of older releases may lack one that is always captured now.
        all.retain(|key, _| !is_captured(key) || ALWAYS_CAPTURED.contains(&key.as_str()));
        all.extend(settings.clone().into_iter().filter(|(key, _)| is_captured(key)));
        self.with_conf(&SqlConf::new(all))
    }

    /// A view whose columns follow its query, with those that it has now.
    pub fn as_it_is_read(&self, table: Arc<Table>) -> Arc<Table> {
        let evolves = table
            .metadata()
            .and_then(TableMetadata::view)
            .is_some_and(|view| view.schema_mode.ends_with("EVOLUTION"));
        let name = table.database.iter().chain([&table.name]).cloned().collect();
        match evolves.then(|| self.resolve(&Node::Table { name, options: Default::default() }.into())) {
            Some(Ok(now)) => Arc::new(Table { schema: now.fields(), ..Table::clone(&table) }),
            _ => table,
        }
    }

    fn create_temporary_view(&self, view: ViewDefinition) -> Result<(), Condition> {
        if !view.properties.is_empty() {
            return Err(Condition::unsupported("TBLPROPERTIES of a temporary view").instead("CREATE VIEW"));
        }
        let name = view.name.last().map_or("", String::as_str);
        let mut table = temporary(name, self.bind(view.query)?.by_names(name)?, view.global);
        table.schema = renamed(name, table.schema, &view.columns)?;
        table.comment = view.comment;
        match self.add_temporary(table, view.replace) {
            Err(_) if view.if_not_exists => Ok(()),
            added => added,
        }
    }

    /// `df.createTempView` and its relatives.
    pub fn register_view(
        &self,
        name: &str,
        view: View,
        global: bool,
        replace: bool,
    ) -> Result<(), Condition> {
        self.add_temporary(temporary(name, view, global), replace)
    }

    pub(super) fn add_temporary(&self, view: Table, replace: bool) -> Result<(), Condition> {
        let (name, subject) = (view.name.clone(), view.subject());
        let is_added = match view.database {
            None => self.session.add_view(view, replace),
            Some(_) => {
                let mut views = self.session.shared.global_views();
                let is_free = replace || !views.contains_key(&name.to_lowercase());
                if is_free {
                    views.insert(name.to_lowercase(), Arc::new(view));
                    self.session.cache().unpersist(&subject);
                }
                is_free
            }
        };
        if is_added { Ok(()) } else { Err(exists(&name, true)) }
    }

    /// False if there is none of this name.
    pub fn drop_temporary(&self, name: &[String]) -> bool {
        match self.temporary_view(name) {
            None => false,
            Some(view) if view.database.is_none() => self.session.drop_view(&view.name),
            Some(view) => {
                self.session.cache().unpersist(&view.subject());
                self.session.shared.global_views().remove(&view.name.to_lowercase()).is_some()
            }
        }
    }
}

fn temporary(name: &str, view: View, global: bool) -> Table {
    Table {
        name: name.to_owned(),
        database: global.then(|| GLOBAL.to_owned()),
        schema: view.schema.clone(),
        comment: None,
        definition: Definition::Temporary(Arc::new(view)),
    }
}

/// The query's columns under the names and comments that the statement lists.
fn renamed(
    view: &str,
    fields: Vec<Field>,
    columns: &[(String, Option<String>)],
) -> Result<Vec<Field>, Condition> {
    if columns.is_empty() {
        return Ok(fields);
    }
    if columns.len() != fields.len() {
        let kind =
            if fields.len() < columns.len() { "NOT_ENOUGH_DATA_COLUMNS" } else { "TOO_MANY_DATA_COLUMNS" };
        let message = format!("`{view}` lists {} columns, and its query has {}", columns.len(), fields.len());
        return Err(Condition::new(format!("CREATE_VIEW_COLUMN_ARITY_MISMATCH.{kind}"), "21S01", message)
            .raised_as("org.apache.spark.sql.AnalysisException")
            .with("viewName", format!("`{view}`")));
    }
    let rename = |(field, (name, comment)): (Field, &(String, Option<String>))| {
        let field = Field { name: name.clone(), ..field };
        comment.iter().fold(field, |field, comment| field.with_comment(comment))
    };
    Ok(fields.into_iter().zip(columns).map(rename).collect())
}

/// The view's columns from those that its query has now, over the rows of `Names::input`. They are found by name, so a view over `SELECT *` keeps
/// its columns when the table gains one. `None` if the query's columns are the view's as they are. Pure.
pub fn conformed(
    table: &Table,
    query_columns: &[String],
    schema_mode: &str,
    now: &[Field],
    case_sensitive: bool,
) -> Result<Option<Relation>, Condition> {
    let input = Relation::from(Node::CachedRelation(String::new()));
    let is_unchanged = table.schema == now && query_columns.iter().eq(now.iter().map(|field| &field.name));
    if is_unchanged || schema_mode == "EVOLUTION" {
        return Ok(None);
    }
    let changed = |column: &str, why: String| {
        let message = format!(
            "the column `{column}` of the view `{}` {why}; CREATE OR REPLACE VIEW defines it anew",
            table.name
        );
        Condition::new("INCOMPATIBLE_VIEW_SCHEMA_CHANGE", "51024", message)
            .raised_as("org.apache.spark.sql.AnalysisException")
            .with("viewName", format!("`{}`", table.name))
            .with("colName", column)
    };
    let (mut expressions, mut taken) = (Vec::new(), Vec::new());
    for (field, name) in table.schema.iter().zip(query_columns) {
        let find = |same: fn(&str, &str) -> bool| {
            (0..now.len()).find(|at| !taken.contains(at) && same(&now[*at].name, name))
        };
        let at = find(|one, other| one == other)
            .or_else(|| find(|one, other| one.to_lowercase() == other.to_lowercase()));
        let at = at.ok_or_else(|| changed(&field.name, "is no longer in its query".to_owned()))?;
        let is_namesake =
            |other: &&String| *other == name || !case_sensitive && other.eq_ignore_ascii_case(name);
        if now.iter().map(|field| &field.name).filter(is_namesake).count()
            > query_columns.iter().filter(is_namesake).count()
        {
            return Err(changed(&field.name, "has become ambiguous in its query".to_owned()));
        }
        taken.push(at);
        let mut value = Expression::column(format!("c{at}"));
        if now[at].data_type.simple_string() != field.data_type.simple_string() {
            value = match schema_mode {
                "TYPE EVOLUTION" => value,
                "BINDING" if !firesteel_spark_plans::can_up_cast(&now[at].data_type, &field.data_type) => {
                    let error = changed(&field.name, format!("is now {}", now[at].data_type.sql()));
                    return Err(Condition {
                        name: "CANNOT_UP_CAST_DATATYPE".to_owned(),
                        state: "42846",
                        ..error
                    });
                }
                _ => Expression::cast(value, field.data_type.clone(), CastMode::Ansi),
            };
        }
        let (names, metadata) = (vec![field.name.clone()], field.metadata.clone());
        expressions.push(Expression::Alias { child: Box::new(value), names, metadata });
    }
    let columns = (0..now.len()).map(|at| format!("c{at}")).collect();
    let input = Box::new(Node::ToDf { input: Box::new(input), columns }.into());
    Ok(Some(Node::Project { input, expressions }.into()))
}
