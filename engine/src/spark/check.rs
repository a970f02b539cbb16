//! The engine's part of `firesteel check`: what the parser and the tables of settings, options, formats and
//! functions say of the things that a job's source uses. Pure. `python/firesteel/check` finds those things.

use crate::registry::{CONNECTORS, registry};
use firesteel_common::notebook_export::{SkippedCell, skipped_cells};
use firesteel_common::protections::{self, Exposure};
use firesteel_common::{hadoop, redacted, with_hint};
use firesteel_sources::Registry;
use firesteel_spark_files::{format_name, is_built_in};
use firesteel_spark_functions as functions;
use firesteel_spark_ml::is_libsvm;
use firesteel_spark_settings::{Direction, Guard, check_options, release_defaults};
use firesteel_spark_sql::{called_functions, parse_expression_with, parse_script_with};
use firesteel_spark_tree::options::needs_jdbc_driver;
use firesteel_spark_tree::{Condition, Options, SqlConf, Statement};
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
    Script { text: String },
    Expression { text: String },
    Function { name: String },
    Setting { key: String, value: String },
    Source { format: String, is_write: bool, is_stream: bool, options: Options },
    JdbcScheme { name: String },
    NotebookExport { text: String },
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
    /// The name of the function or format.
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
}

/// The remarks on each question.
pub fn answer(request: &CheckRequest) -> Vec<Vec<Remark>> {
    let defaults = release_defaults(&request.spark_version).into_iter().flatten();
    let settings = defaults.map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
    let checker = Checker { formats: registry(&BTreeMap::new()), settings };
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
                let mut remarks = self.source(format, direction, options);
                // A stream has further options, which only its source or sink knows.
                remarks.retain(|remark| !is_stream || remark.kind != RemarkKind::Warning);
                remarks
            }
            Question::JdbcScheme { name } => Vec::from_iter(jdbc_scheme(name)),
            Question::NotebookExport { text } => skipped_cells(text).iter().map(skipped_cell).collect(),
        }
    }

    fn script(&self, text: &str) -> Vec<Remark> {
        let statements = match parse_script_with(text, self.settings.clone()) {
            Ok(statements) => statements,
            Err(error) => return vec![parser_error(&error)],
        };

        let mut remarks = Vec::new();
        for parsed in statements {
            let own = self.statement(&parsed.statement).into_iter();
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
            Statement::CreateTable(table) => source(&table.format, Direction::Read, &table.options),
            Statement::Write(write) => source(&write.format, Direction::Write, &write.options),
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

fn jdbc_scheme(name: &str) -> Option<Remark> {
    let needs_driver = needs_jdbc_driver(&[("url".to_owned(), format!("jdbc:{name}:"))].into());
    let message = format!("jdbc:{name} needs a JDK, and its JDBC driver in --jars");
    needs_driver.then(|| remark(RemarkKind::Warning, &message))
}
