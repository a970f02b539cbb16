//! The SQL files below `tests/pyspark` give the answers that Spark has given, without Python or a cluster.
//!
//! Each file is an application in local mode, inside this process. Its executor gets every plan encoded, as
//! one on another machine does. `tests/pyspark/checks/run_answers.py` records the answers, and this prints
//! what that prints.

use arrow::array::{AsArray, RecordBatch};
use arrow::compute::cast;
use firesteel_common::{ApplicationId, ProgramLaunch, Secret};
use firesteel_engine::driver::Attached;
use firesteel_engine::spark::sql::open_session;
use firesteel_spark_session::batches::{Encoder, joined};
use firesteel_spark_session::{Output, ScriptSession, StatementContext};
use firesteel_spark_sql::{parse_statement_with, substituted};
use firesteel_spark_tree::{Condition, DataType, Field, Node, Relation, Statement};
use regex::Regex;
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::sync::{LazyLock, mpsc};

const RECORDED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../tests/pyspark");
/// As in the engine's program, for the files with deep expressions.
const STACK_BYTES: usize = 64 << 20;

static SETS_A_SETTING: LazyLock<Regex> = LazyLock::new(|| Regex::new(r"(?i)^\s*(RE)?SET\s+spark").unwrap());
static ENDS_IN_ORDER_BY: LazyLock<Regex> = LazyLock::new(|| Regex::new(r"(?i)ORDER BY[^()]*$").unwrap());

/// A statement ends with a semicolon at the end of a line, unless the line is indented.
fn statements(text: &str) -> Vec<String> {
    let mut statements = Vec::new();
    let mut lines = Vec::new();
    for line in text.lines() {
        if lines.is_empty() && (line.trim().is_empty() || line.starts_with("--")) {
            continue;
        }
        lines.push(line);
        if line.ends_with(';') && !line.starts_with(' ') {
            statements.push(std::mem::take(&mut lines).join("\n"));
        }
    }
    statements.extend((!lines.is_empty()).then(|| lines.join("\n").trim_end().to_owned()));
    statements.iter().map(|text| text.strip_suffix(';').unwrap_or(text).to_owned()).collect()
}

/// What `spark.sql` returns: a query that has not run yet, or the rows of a command that has.
struct DataFrame {
    relation: Relation,
    fields: Vec<Field>,
}

impl DataFrame {
    fn of_sql(cx: &StatementContext<'_>, text: &str) -> Result<Self, Condition> {
        let conf = &cx.functions.conf;
        let statement = parse_statement_with(&substituted(text, conf.all())?, &conf.clone().into())?;

        match cx.prepare(statement)? {
            (cx, Statement::Query(relation)) if !matches!(relation.node, Node::Catalog { .. }) => {
                let fields = cx.analyze(|cx| cx.resolve(&relation))?.fields();
                Ok(Self { relation, fields })
            }
            (cx, command) => Self::of_output(cx.execute(command)?, &cx.functions.time_zone),
        }
    }

    fn of_output(output: Output, time_zone: &str) -> Result<Self, Condition> {
        let encoder = Encoder::new(&output.schema, time_zone);
        let mut streams = Vec::new();
        for batch in &output.batches {
            streams.extend(encoder.encode(batch)?.into_iter().map(|(_, stream)| stream));
        }

        let schema = Some(DataType::Struct(output.schema.clone()));
        Ok(Self { relation: Node::Local { data: joined(streams)?, schema }.into(), fields: output.schema })
    }

    /// A line for each row, with the values as Spark casts them to text.
    fn collect_lines(self, cx: &StatementContext<'_>) -> Result<Vec<String>, Condition> {
        let columns: Vec<String> = (0..self.fields.len()).map(|index| format!("c{index}")).collect();
        let as_text = |(column, field): (&String, &Field)| match field.data_type {
            DataType::Binary => cx.parse_sql(&format!("hex({column})")),
            _ => cx.parse_sql(&format!("CAST({column} AS STRING)")),
        };
        let expressions = columns.iter().zip(&self.fields).map(as_text).collect::<Result<_, _>>()?;

        let renamed = Relation::from(Node::ToDf { input: self.relation.into(), columns });
        let texts = cx.resolve(&Node::Project { input: renamed.into(), expressions }.into())?;

        let encoder = Encoder::new(&texts.fields(), &cx.functions.time_zone);
        let mut lines = Vec::new();
        for batch in cx.collect(&texts)? {
            lines.extend(lines_of(&encoder.convert(&batch)?));
        }
        Ok(lines)
    }
}

fn lines_of(batch: &RecordBatch) -> Vec<String> {
    let mut rows = vec![Vec::new(); batch.num_rows()];
    for column in batch.columns() {
        let column = cast(column, &arrow::datatypes::DataType::Utf8).unwrap();
        for (row, value) in rows.iter_mut().zip(column.as_string::<i32>()) {
            row.push(value.unwrap_or("NULL").replace('\n', "\\n"));
        }
    }
    rows.iter().map(|values| values.join(" | ")).collect()
}

/// The columns' names and types, and then the rows. They are sorted unless the statement orders them.
fn result_lines(cx: &StatementContext<'_>, statement: &str) -> Result<Vec<String>, Condition> {
    let frame = DataFrame::of_sql(cx, statement)?;
    if frame.fields.is_empty()
        || SETS_A_SETTING.is_match(statement)
        || statement.ends_with("/* any result */")
    {
        return Ok(Vec::new());
    }

    let titles = frame.fields.iter().map(|field| {
        format!("{}: {}", field.name, field.clone().with_collation_in_type().data_type.simple_string())
    });
    let header = Vec::from_iter(titles).join(" | ");
    let mut rows = frame.collect_lines(cx)?;
    if !ENDS_IN_ORDER_BY.is_match(statement) {
        rows.sort();
    }
    Ok([vec![header], rows].concat())
}

pub fn start_application(directory: &Path) -> ScriptSession {
    let warehouse = directory.join("warehouse").display().to_string();
    let conf = [("spark.sql.warehouse.dir", warehouse.as_str()), ("spark.sql.shuffle.partitions", "4")];
    let launch = ProgramLaunch {
        application: ApplicationId::new(0, 1),
        master: "local[2]".to_owned(),
        token: Secret::new("token"),
        conf: BTreeMap::from(conf.map(|(key, value)| (key.to_owned(), value.to_owned()))),
        memory_mib: 1024,
        scratch_dir: directory.join("scratch"),
        authorities: None,
        user: None,
    };
    fs::create_dir(&launch.scratch_dir).unwrap();

    let attached = Attached::to_master(&launch, None).unwrap();
    open_session(launch, attached).0
}

/// The statement's result, a line for each row.
pub async fn printed(session: &ScriptSession, statement: &str) -> Result<String, Condition> {
    let (sender, receiver) = mpsc::channel();
    let text = statement.to_owned();
    let run = move |cx: &StatementContext<'_>, _: &_| {
        result_lines(cx, &text).map(|lines| sender.send(lines).unwrap())
    };
    session.on_executors(String::new(), run).await?;
    Ok(receiver.recv().unwrap().join("\n"))
}

/// Runs a file's statements in one session. Returns the first that does not print what is recorded.
async fn first_difference(file: &Path, directory: &Path) -> Option<String> {
    let session = start_application(directory);
    let files = directory.join("files");
    fs::create_dir(&files).unwrap();

    let recorded = fs::read_to_string(file.with_extension("txt")).expect("a file with Spark's answers");
    let mut unmatched = recorded.as_str();
    for statement in statements(&fs::read_to_string(file).unwrap()) {
        let title: String =
            Vec::from_iter(statement.split_whitespace()).join(" ").chars().take(100).collect();
        let text = statement.replace("$DIR", files.to_str().unwrap());

        let (sender, receiver) = mpsc::channel();
        let run = move |cx: &StatementContext<'_>, _: &_| {
            result_lines(cx, &text).map(|lines| sender.send(lines).unwrap())
        };
        let outcome = session.on_executors(title.clone(), run).await;
        let lines = match &outcome {
            Ok(()) => receiver.recv().unwrap(),
            Err(condition) => vec![format!("error {}", condition.name)],
        };

        let found: String = [format!("> {title}")].into_iter().chain(lines).map(|line| line + "\n").collect();
        // A row may begin like a statement, so the recorded text is not split.
        match unmatched.strip_prefix(&found).filter(|rest| rest.is_empty() || rest.starts_with("> ")) {
            Some(rest) => unmatched = rest,
            None => {
                let expected = unmatched.split("\n> ").next().unwrap_or_default();
                let message = outcome.err().map(|condition| condition.to_string()).unwrap_or_default();
                return Some(format!("{statement}\n--- Spark\n{expected}\n--- here\n{found}{message}"));
            }
        }
    }
    (!unmatched.is_empty()).then(|| format!("these answers have no statement:\n{unmatched}"))
}

/// Runs one of `parts` parts of the SQL files in a folder, or those that `scripts/test.sh --case` names.
fn assert_sparks_answers(folder: &str, part: usize, parts: usize) {
    let entries = fs::read_dir(Path::new(RECORDED).join(folder)).unwrap();
    let mut files = Vec::from_iter(entries.map(|entry| entry.unwrap().path()));
    files.retain(|file| file.extension().is_some_and(|extension| extension == "sql"));
    files.sort();
    assert!(files.len() >= parts, "{folder} has only {} SQL files", files.len());

    let case = std::env::var("FIRESTEEL_TEST_CASE").unwrap_or_default();
    let mut differences = Vec::new();
    for file in files.iter().skip(part).step_by(parts) {
        let name = format!("{folder}/{}", file.file_name().unwrap().display());
        if !name.contains(&case) {
            continue;
        }

        let directory = tempfile::tempdir().unwrap();
        let mut builder = tokio::runtime::Builder::new_multi_thread();
        let runtime = builder.worker_threads(2).thread_stack_size(STACK_BYTES).enable_all().build().unwrap();
        eprintln!("{name}");
        let difference = runtime.block_on(first_difference(file, directory.path()));
        differences.extend(difference.map(|difference| format!("{name}: {difference}")));
    }
    assert!(differences.is_empty(), "{}", differences.join("\n\n"));
}

#[test]
fn sql_gives_sparks_answers_part_1() {
    assert_sparks_answers("answers", 0, 4);
}

#[test]
fn sql_gives_sparks_answers_part_2() {
    assert_sparks_answers("answers", 1, 4);
}

#[test]
fn sql_gives_sparks_answers_part_3() {
    assert_sparks_answers("answers", 2, 4);
}

#[test]
fn sql_gives_sparks_answers_part_4() {
    assert_sparks_answers("answers", 3, 4);
}

#[test]
fn sql_gives_sparks_answers_on_delta() {
    assert_sparks_answers("delta", 0, 1);
}

#[test]
fn sql_gives_sparks_answers_on_iceberg() {
    assert_sparks_answers("iceberg", 0, 1);
}

#[test]
fn sql_gives_sparks_answers_on_paimon() {
    assert_sparks_answers("paimon", 0, 1);
}
