//! The engine's part of `firesteel check`: what the parser and the tables of settings, options, formats and
//! functions say of the things that a job's source uses. Pure. `python/firesteel/check` finds those things.

use crate::registry::{CONNECTORS, registry};
use firesteel_common::notebook_export::{SkippedCell, skipped_cells};
use firesteel_common::protections::{self, Exposure};
use firesteel_common::{hadoop, redacted, with_hint};
use firesteel_sources::Registry;
use firesteel_sources::catalog::DEFAULT_CATALOG;
use firesteel_sources::files::scheme::check_scheme;
use firesteel_spark_files::{format_name, is_built_in};
use firesteel_spark_functions as functions;
use firesteel_spark_ml::is_libsvm;
use firesteel_spark_session::tables::ENFORCE_NOT_NULL;
use firesteel_spark_session::target_name;
use firesteel_spark_settings::{
    Direction, FormatOption, Guard, USE_DELTA, check_all_nullable, check_no_lake_options,
    check_no_lake_properties, check_options, release_defaults,
};
use firesteel_spark_sql::{called_functions, parse_expression_with, parse_script_with};
use firesteel_spark_tree::options::needs_jdbc_driver;
use firesteel_spark_tree::{
    Condition, DataType, LakeStatement, MetadataChange, Options, SqlConf, Statement, TableChange,
    TableDefinition, WriteTarget,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Sessions and streams serve these names themselves, before any format is looked up.
const NOT_REGISTERED: [&str; 4] = ["console", "hive", "memory", "noop"];
/// What Hadoop's unsupported settings fail. Those of the other scopes are only warned of.
const HADOOP_SCOPES: [&str; 9] =
    ["s3", "azure", "gcs", "oss", "hdfs", "paths", "metastore", "thrift", "reads"];

#[derive(Debug, Deserialize)]
pub struct CheckRequest {
    spark_version: String,
    questions: Vec<Question>,
}

#[derive(Debug, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
enum Question {
    Script {
        text: String,
    },
    Expression {
        text: String,
    },
    Function {
        name: String,
    },
    Setting {
        key: String,
        value: String,
    },
    /// Without a format, it is the default one, or that of a table.
    Source {
        format: Option<String>,
        is_write: bool,
        is_stream: bool,
        options: Options,
    },
    /// An option whose value is known only when the job runs.
    ComputedOption {
        format: String,
        is_write: bool,
        name: String,
    },
    JdbcScheme {
        name: String,
    },
    Path {
        path: String,
    },
    NotebookExport {
        text: String,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum RemarkKind {
    Refused,
    Warning,
    /// The job may bring the function or the format itself.
    MissingFunction,
    MissingFormat,
    /// Its `subject` is a function that the text creates.
    DefinedFunction,
}

#[derive(Debug, PartialEq, Eq, Serialize)]
pub struct Remark {
    pub kind: RemarkKind,
    pub message: String,
    /// The name of the function, format, table or path. Such a remark holds whatever a template fills in.
    pub subject: String,
    /// In the question's text, from 1.
    pub line: usize,
}

fn remark(kind: RemarkKind, message: &str) -> Remark {
    Remark { kind, message: redacted(message).into_owned(), subject: String::new(), line: 1 }
}

fn refused(condition: Condition) -> Remark {
    remark(RemarkKind::Refused, &condition.message)
}

fn parser_error(error: &Condition) -> Remark {
    Remark {
        line: error.position().map_or(1, |(line, ..)| line),
        ..remark(RemarkKind::Refused, &error.message)
    }
}

struct Checker {
    formats: Arc<Registry>,
    /// Those of the jobs' release of Spark. Some change the grammar.
    settings: BTreeMap<String, String>,
    project: Project,
}

/// What one file of the jobs may have settled for the others.
#[derive(Default)]
struct Project {
    /// The values of `spark.sql.sources.default`.
    default_formats: Vec<String>,
    /// A name may then mean a table of that catalog, which has a format of its own.
    has_other_catalogs: bool,
    enforces_not_null: bool,
    /// By its name in lower case, the formats with which SQL creates a table.
    tables: BTreeMap<String, Vec<Option<String>>>,
}

impl Project {
    fn of(questions: &[Question], settings: &BTreeMap<String, String>) -> Self {
        let mut project = Self::default();
        for question in questions {
            match question {
                Question::Setting { key, value } => project.add_setting(key, value),
                Question::Script { text } => {
                    let statements = parse_script_with(text, settings.clone()).unwrap_or_default();
                    statements.into_iter().for_each(|parsed| project.add_statement(parsed.statement));
                }
                _ => {}
            }
        }
        project
    }

    fn add_setting(&mut self, key: &str, value: &str) {
        if key == "spark.sql.sources.default" {
            self.default_formats.push(value.to_owned());
        }
        self.enforces_not_null |= key == ENFORCE_NOT_NULL && value.eq_ignore_ascii_case("true");
        self.has_other_catalogs |= key == "spark.sql.defaultCatalog"
            || key.strip_prefix("spark.sql.catalog.").is_some_and(|name| !name.starts_with(DEFAULT_CATALOG));
    }

    fn add_statement(&mut self, statement: Statement) {
        match statement {
            Statement::Set { key: Some(key), value: Some(value) } => self.add_setting(&key, &value),
            Statement::CreateTable(table) => {
                self.tables.entry(table.name.join(".").to_lowercase()).or_default().push(table.format);
            }
            _ => {}
        }
    }

    /// The format of a new table or of a write, if that is surely one of plain files.
    fn plain_format<'a>(&'a self, named: Option<&'a str>, table: &[String]) -> Option<&'a str> {
        let is_plain = |format: &str| is_built_in(format) || format.eq_ignore_ascii_case("hive");
        let is_in_warehouse = table.is_empty() || table.len() < 3 && !self.has_other_catalogs;
        if !is_in_warehouse || CONNECTORS.of_path(table).is_some() {
            return None;
        }

        match named {
            Some(format) => Some(format).filter(|format| is_plain(format)),
            None if self.default_formats.iter().all(|format| is_plain(format)) => {
                Some(self.default_formats.last().map_or("parquet", String::as_str))
            }
            None => None,
        }
    }

    fn check_new_table(&self, table: &TableDefinition) -> Result<(), Condition> {
        let Some(format) = self.plain_format(table.format.as_deref(), &table.name) else { return Ok(()) };
        check_no_lake_options(format, &table.options)?;
        if table.format.is_some() {
            return Ok(());
        }

        check_no_lake_properties(format, &table.properties)?;
        match &table.schema {
            Some(DataType::Struct(columns)) if !self.enforces_not_null => check_all_nullable(format, columns),
            _ => Ok(()),
        }
    }

    /// The refusal of a statement for lake tables, if these files create its table only with plain files.
    fn lake_statement(&self, keyword: &str, table: &[String]) -> Option<Remark> {
        let name = table.join(".");
        let formats = self.tables.get(&name.to_lowercase())?;
        let is_plain = formats.iter().all(|format| self.plain_format(format.as_deref(), table).is_some());
        let message = format!("{keyword} needs a lake table, and `{name}` is created as none; {USE_DELTA}");
        is_plain.then(|| Remark { subject: name, ..remark(RemarkKind::Refused, &message) })
    }
}

/// The remarks on each question.
pub fn answer(request: &CheckRequest) -> Vec<Vec<Remark>> {
    let defaults = release_defaults(&request.spark_version).into_iter().flatten();
    let settings = defaults.map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
    let project = Project::of(&request.questions, &settings);
    let checker = Checker { formats: registry(&BTreeMap::new()), settings, project };
    request.questions.iter().map(|question| checker.answer(question)).collect()
}

impl Checker {
    fn answer(&self, question: &Question) -> Vec<Remark> {
        match question {
            Question::Script { text } => self.script(text),
            Question::Expression { text } => {
                match parse_expression_with(text, &SqlConf::new(self.settings.clone()).into()) {
                    Ok(_) => missing_functions(&format!("SELECT {text}"), 1),
                    Err(error) => vec![parser_error(&error)],
                }
            }
            Question::Function { name } => Vec::from_iter(missing_function(name)),
            Question::Setting { key, value } => Vec::from_iter(setting(key, value)),
            Question::Source { format, is_write, is_stream, options } => {
                let direction = if *is_write { Direction::Write } else { Direction::Read };
                let plain = self.project.plain_format(format.as_deref(), &[]);
                if let Some(error) = plain.and_then(|format| check_no_lake_options(format, options).err()) {
                    return vec![refused(error)];
                }

                let Some(format) = format else { return Vec::new() };
                let mut remarks = self.source(format, direction, options);
                // A stream has further options, which only its source or sink knows.
                remarks.retain(|remark| !is_stream || remark.kind != RemarkKind::Warning);
                remarks
            }
            Question::ComputedOption { format, is_write, name } => {
                let direction = if *is_write { Direction::Write } else { Direction::Read };
                match FormatOption::is_always_refused(&format_name(format), direction, name) {
                    true => self.source(format, direction, &Options::from([(name.clone(), String::new())])),
                    false => Vec::new(),
                }
            }
            Question::JdbcScheme { name } => Vec::from_iter(jdbc_scheme(name)),
            Question::NotebookExport { text } => skipped_cells(text).iter().map(skipped_cell).collect(),
            Question::Path { path } => Vec::from_iter(unknown_scheme(path)),
        }
    }

    fn script(&self, text: &str) -> Vec<Remark> {
        let statements = match parse_script_with(text, self.settings.clone()) {
            Ok(statements) => statements,
            Err(error) => return vec![parser_error(&error)],
        };

        let mut remarks = Vec::new();
        for parsed in statements {
            // As in ``delta.`dbfs:/t` ``, at any depth of a query.
            let paths = parsed.text.split(".`").skip(1).filter_map(|rest| rest.split('`').next());
            let own = self.statement(&parsed.statement).into_iter().chain(paths.filter_map(unknown_scheme));
            remarks.extend(own.map(|remark| Remark { line: parsed.line, ..remark }));
            remarks.extend(missing_functions(&parsed.text, parsed.line));
        }
        remarks
    }

    fn statement(&self, statement: &Statement) -> Vec<Remark> {
        let source = |format: &Option<String>, direction, options| {
            format.as_ref().map(|format| self.source(format, direction, options)).unwrap_or_default()
        };
        match statement {
            Statement::Set { key: Some(key), value: Some(value) } => Vec::from_iter(setting(key, value)),
            Statement::CreateTable(table) => {
                let mut remarks = match self.project.check_new_table(table) {
                    Ok(()) => source(&table.format, Direction::Read, &table.options),
                    Err(error) => vec![Remark { subject: table.name.join("."), ..refused(error) }],
                };
                let paths = table.location.iter().chain(table.options.get("path"));
                remarks.extend(paths.filter_map(|path| unknown_scheme(path)));
                remarks
            }
            Statement::Write(write) => {
                let mut remarks = source(&write.format, Direction::Write, &write.options);
                if let WriteTarget::Path(path) = &write.target {
                    remarks.extend(unknown_scheme(path));
                }
                remarks
            }
            Statement::CreateDatabase { location: Some(path), .. }
            | Statement::AlterDatabase { change: MetadataChange::SetLocation(path), .. }
            | Statement::AlterTable {
                change: TableChange::Metadata(MetadataChange::SetLocation(path)),
                ..
            } => Vec::from_iter(unknown_scheme(path)),
            Statement::Lake(LakeStatement::ChangeRows(change)) => {
                let table = target_name(change.target()).unwrap_or_default();
                Vec::from_iter(self.project.lake_statement(change.keyword(), table))
            }
            Statement::Lake(LakeStatement::Maintain(task)) => {
                Vec::from_iter(self.project.lake_statement(task.keyword(), task.table()))
            }
            Statement::CreateFunction(function) => {
                let subject = function.name.join(".");
                vec![Remark { subject, ..remark(RemarkKind::DefinedFunction, "") }]
            }
            Statement::Several(parts) => parts.iter().flat_map(|part| self.statement(part)).collect(),
            _ => Vec::new(),
        }
    }

    fn source(&self, written: &str, direction: Direction, options: &Options) -> Vec<Remark> {
        let connector = CONNECTORS.named.iter().find(|connector| connector.has_name(written));
        let format = connector.map_or_else(|| format_name(written), |connector| connector.name().to_owned());
        let is_sparks_own =
            is_built_in(written) || is_libsvm(Some(written)) || NOT_REGISTERED.contains(&&*format);
        let is_known = connector.is_some() || is_sparks_own;
        if let Some(error) = self.formats.format(written).err().filter(|_| !is_known) {
            let missing = remark(RemarkKind::MissingFormat, &error.message);
            return vec![Remark { subject: written.to_owned(), ..missing }];
        }

        // One at a time, so that a refusal hides no other.
        let mut remarks = Vec::new();
        for (name, value) in options {
            let name = name.to_lowercase();
            match check_options(&format, direction, &Options::from([(name.clone(), value.clone())])) {
                Ok(warnings) => remarks.extend(warnings.iter().map(|text| remark(RemarkKind::Warning, text))),
                Err(error) => remarks.push(refused(error)),
            }

            let rule = name.strip_prefix("kafka.").and_then(|own| firesteel_kafka::KEYS.find(&format, own));
            let refusal = rule.and_then(|rule| rule.refusal(&format!("the option {name}"), value));
            remarks.extend(refusal.map(|message| remark(RemarkKind::Refused, &message)));
        }
        remarks
    }
}

fn missing_function(name: &str) -> Option<Remark> {
    let name = name.to_lowercase();
    let found = match functions::kind(&name) {
        Some(_) => refused(functions::check_not_refused(&name).err()?),
        None => remark(RemarkKind::MissingFunction, &functions::unresolved(&name).message),
    };
    Some(Remark { subject: name, ..found })
}

fn missing_functions(statement: &str, first_line: usize) -> Vec<Remark> {
    let calls = called_functions(statement).into_iter();
    calls
        .filter_map(|call| Some(Remark { line: first_line + call.line - 1, ..missing_function(&call.name)? }))
        .collect()
}

fn setting(key: &str, value: &str) -> Option<Remark> {
    let settings = BTreeMap::from([(key.to_owned(), value.to_owned())]);
    // Any job has a query. What fails only some queries is told by the warning.
    if let Err(error) = Guard::new(&settings).check(|| vec![("query", String::new())]) {
        return Some(refused(error));
    }

    if ["spark.sql.warehouse.dir", "spark.sql.streaming.checkpointLocation"].contains(&key) {
        return unknown_scheme(value);
    }

    let of_hadoop = HADOOP_SCOPES.into_iter().find_map(|scope| hadoop::refusal(scope, &settings));
    // The check does not know the cluster.
    let warning = || {
        let if_open = protections::refusal(&settings, Exposure::Open);
        let if_open = if_open.map(|_| format!("{key} fails a job on a cluster without security"));
        if_open.or_else(|| firesteel_spark_settings::warning(key, value))
    };
    of_hadoop
        .or_else(|| protections::refusal(&settings, Exposure::Closed))
        .map(|message| remark(RemarkKind::Refused, &message))
        .or_else(|| Some(remark(RemarkKind::Warning, &warning()?)))
}

fn skipped_cell(cell: &SkippedCell) -> Remark {
    Remark { line: cell.line, ..remark(RemarkKind::Refused, &with_hint(cell.message(), SkippedCell::HINT)) }
}

fn unknown_scheme(path: &str) -> Option<Remark> {
    let error = check_scheme(path).err()?;
    Some(Remark { subject: redacted(path).into_owned(), ..remark(RemarkKind::Refused, &error.to_string()) })
}

fn jdbc_scheme(name: &str) -> Option<Remark> {
    let needs_driver = needs_jdbc_driver(&[("url".to_owned(), format!("jdbc:{name}:"))].into());
    let message = format!("jdbc:{name} needs a JDK, and its JDBC driver in --jars");
    needs_driver.then(|| remark(RemarkKind::Warning, &message))
}
