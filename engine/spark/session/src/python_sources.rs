//! Data sources in Python. Each of their methods runs as a function in a query, so that a driver runs no Python for them
//! (`firesteel/worker/sources.py`).

use crate::catalog::parse_schema;
use crate::context::StatementContext;
use arrow::array::AsArray;
use firesteel_spark_tree::{
    Condition, DataType, Expression, Field, Node, Options, PythonFunction, Relation, SaveMode, Write,
    WriteTarget,
};
use serde_json::{Value, json};
use std::sync::Arc;

fn step(source: &PythonFunction, eval_type: i32, notes: &Value, returns: DataType, input: Node) -> Node {
    let function =
        PythonFunction { eval_type, returns: Some(returns), notes: notes.to_string(), ..source.clone() };
    Node::PythonMap { input: Box::new(input.into()), function: Arc::new(function), keys: None }
}

/// An input for a step that is to run once.
pub(crate) fn once() -> Node {
    Node::Repartition { input: Box::new(Node::OneRow.into()), partitions: 1, shuffle: false }
}

pub(crate) fn with_paths(options: &Options, paths: &[String]) -> Options {
    let mut options = options.clone();
    match paths {
        [] => None,
        [path] => options.insert("path".to_owned(), path.clone()),
        paths => options.insert("paths".to_owned(), json!(paths).to_string()),
    };
    options
}

/// The rows of the partitions that the step `eval_type` lists.
pub(crate) fn read_partitions(
    source: &PythonFunction,
    eval_type: i32,
    notes: &Value,
    schema: DataType,
) -> Relation {
    let partition =
        vec![Field::new("number", DataType::Integer, false), Field::new("part", DataType::Binary, false)];
    let partitions = step(source, eval_type, notes, DataType::Struct(partition), once());
    let dealt = Node::RepartitionBy {
        input: Box::new(partitions.into()),
        expressions: vec![Expression::call(
            "direct_shuffle_partition_id",
            vec![Expression::column("number")],
        )],
        partitions: Some(Node::PARTITION_FOR_EACH_KEY),
    };
    step(source, PythonFunction::SOURCE_READ, &json!({}), schema, dealt).into()
}

impl StatementContext<'_> {
    /// The texts that a step gives.
    pub(crate) fn ask(
        &self,
        source: &PythonFunction,
        eval_type: i32,
        notes: &Value,
        input: Node,
    ) -> Result<Vec<String>, Condition> {
        let returns = DataType::Struct(vec![Field::new("answer", DataType::String, false)]);
        let batches = self.collect(&self.resolve(&step(source, eval_type, notes, returns, input).into())?)?;
        let texts =
            batches.iter().filter_map(|batch| batch.column(0).as_string_opt::<i32>()).flatten().flatten();
        Ok(texts.map(str::to_owned).collect())
    }

    /// With the notes from which a reader is made.
    pub(crate) fn schema_of_python_source(
        &self,
        source: &PythonFunction,
        schema: Option<&DataType>,
        options: &Options,
    ) -> Result<(DataType, Value), Condition> {
        let mut notes = json!({"options": options, "has_own_schema": schema.is_none()});
        let schema = match schema {
            Some(schema) => schema.clone(),
            None => parse_schema(
                &self.ask(source, PythonFunction::SOURCE_SCHEMA, &notes, once())?.concat(),
                &self.functions.conf,
            )?,
        };
        notes["schema"] = schema.json().into();
        Ok((schema, notes))
    }

    pub fn read_from_python(
        &self,
        source: &PythonFunction,
        schema: Option<&DataType>,
        options: &Options,
        paths: &[String],
    ) -> Result<Relation, Condition> {
        let (schema, notes) = self.schema_of_python_source(source, schema, &with_paths(options, paths))?;
        Ok(read_partitions(source, PythonFunction::SOURCE_PARTITIONS, &notes, schema))
    }

    pub fn write_to_python(&self, source: &PythonFunction, write: Write) -> Result<(), Condition> {
        let paths = match write.target {
            WriteTarget::Path(path) => vec![path],
            WriteTarget::None => Vec::new(),
            _ => {
                return Err(
                    Condition::unsupported("a table whose data source is in Python").instead("save()")
                );
            }
        };
        if !matches!(write.mode, SaveMode::Append | SaveMode::Overwrite) {
            let message =
                format!("the data source `{}` needs mode(\"append\") or mode(\"overwrite\")", source.name);
            return Err(Condition::new("UNSUPPORTED_DATA_SOURCE_SAVE_MODE", "0A000", message));
        }
        let schema = DataType::Struct(self.resolve(&write.input)?.fields()).json();
        let overwrite = write.mode == SaveMode::Overwrite;
        let notes =
            json!({"options": with_paths(&write.options, &paths), "schema": schema, "overwrite": overwrite});
        // All tasks have copies of one writer, which may have made up a name for this write.
        let writer = self.ask(source, PythonFunction::SOURCE_WRITER, &notes, once())?.concat();
        let input = Node::Alias {
            input: Box::new(write.input),
            name: vec![source.name.clone()],
            columns: Vec::new(),
        };
        let written = self.ask(source, PythonFunction::SOURCE_WRITE, &json!({"writer": writer}), input);
        let notes = json!({"writer": writer, "messages": written.as_ref().ok()});
        let ended = self.ask(source, PythonFunction::SOURCE_COMMIT, &notes, once());
        written.and(ended).map(drop)
    }
}
