//! Commands of the protocol: `spark.sql`, views, writes, checkpoints.

use crate::convert::{self, Reader, plan_id};
use crate::operation::Answering;
use crate::protocol::command::CommandType;
use crate::protocol::execute_plan_response::{ResponseType, SqlCommandResult};
use crate::protocol::relation::RelType;
use crate::protocol::{
    self as wire, CachedRemoteRelation, CheckpointCommandResult, GetResourcesCommandResult,
};
use firesteel_spark_session::batches::{Encoder, joined};
use firesteel_spark_session::catalog::CachedRelation;
use firesteel_spark_session::session_cache::{MEMORY_AND_DISK, Subject};
use firesteel_spark_session::{Output, Registered, StatementContext, object_commands};
use firesteel_spark_tree::{Condition, DataType, Node, Relation, Statement};
use prost::Message;
use prost::bytes::Bytes;
use std::sync::Arc;

pub fn execute(
    cx: &StatementContext<'_>,
    mut reader: Reader<'_>,
    command: CommandType,
    answers: &Answering<'_>,
) -> Result<(), Condition> {
    match command {
        CommandType::SqlCommand(command) => sql(cx, &mut reader, command, answers),
        CommandType::CreateDataframeView(view) => {
            let query = reader.child(&view.input)?;
            cx.register_view(&view.name, cx.bind(query)?, view.is_global, view.replace)
        }
        CommandType::WriteOperation(write) => cx.execute(reader.write(write)?).map(drop),
        CommandType::WriteOperationV2(write) => cx.execute(reader.write_to(write)?).map(drop),
        CommandType::MergeIntoTableCommand(merge) => cx.execute(reader.merge_into(&merge)?).map(drop),
        CommandType::Extension(extension) => cx.execute(convert::delta_command(&extension)?).map(drop),
        CommandType::CheckpointCommand(command) => {
            let relation = reader.child(&command.relation)?;
            checkpoint(cx, &relation, command.eager, answers)
        }
        CommandType::RemoveCachedRemoteRelationCommand(command) => {
            cx.session.forget([command.relation.unwrap_or_default().relation_id.as_str()]);
            Ok(())
        }
        CommandType::RegisterFunction(function) => {
            cx.session.register(Registered::Function, convert::python_function(&function)?);
            Ok(())
        }
        CommandType::RegisterTableFunction(function) => {
            cx.session.register(Registered::Table, convert::python_table_function(&function)?);
            Ok(())
        }
        CommandType::RegisterDataSource(source) => {
            cx.session.register(Registered::Source, Arc::new(convert::python_data_source(source)?));
            Ok(())
        }
        CommandType::MlCommand(command) => answers
            .send(ResponseType::MlCommandResult(crate::ml_commands::execute(cx, &mut reader, &command)?)),
        CommandType::ExecuteExternalCommand(external) => {
            let options = convert::options(&external.options);
            let output = match external.runner.as_str() {
                object_commands::RUNNER => object_commands::execute(cx, &external.command, &options)?,
                format => {
                    cx.connectors().of_format(format).execute_command(cx, &external.command, options)?
                }
            };
            answers
                .send(ResponseType::SqlCommandResult(SqlCommandResult { relation: local(cx, output, None)? }))
        }
        CommandType::GetResourcesCommand(_) => {
            answers.send(ResponseType::GetResourcesCommandResult(GetResourcesCommandResult::default()))
        }
        other => Err(Condition::unsupported(match other {
            CommandType::PipelineCommand(_) => "pyspark.pipelines",
            CommandType::CreateResourceProfileCommand(_) => "a resource profile",

            _ => "this command",
        })),
    }
}

/// A query comes back as a relation, and runs when its rows are wanted. Anything else runs now, and its few rows come back.
fn sql(
    cx: &StatementContext<'_>,
    reader: &mut Reader<'_>,
    command: wire::SqlCommand,
    answers: &Answering<'_>,
) -> Result<(), Condition> {
    // Clients before 4.0 send the text beside the command.
    let input = match command.input.is_empty() {
        false => command.input,
        true => {
            let query = wire::Sql {
                query: command.sql,
                args: command.args,
                pos_args: command.pos_args,
                named_arguments: command.named_arguments,
                pos_arguments: command.pos_arguments,
            };
            encoded(RelType::Sql(query), None)
        }
    };
    let statement = reader.statement(&input)?;
    let located = |fault: Condition| fault.located_in(&reader.last_sql);
    let is_dynamic = matches!(statement, Statement::Deferred(_) | Statement::ExecuteImmediate(_));
    let (cx, statement) = cx.prepare(statement).map_err(located)?;
    let cx = &cx;
    let relation = match statement {
        // A gateway wants the rows now, so the query is not resolved a second time.
        Statement::Query(query)
            if cx.label == crate::client::LABEL && !matches!(query.node, Node::Catalog { .. }) =>
        {
            return crate::execute::stream_rows(cx, &cx.resolve(&query).map_err(located)?, answers);
        }
        // Its text alone does not say what it is.
        Statement::Query(query) if is_dynamic && !matches!(query.node, Node::Catalog { .. }) => {
            let relation_id = uuid::Uuid::new_v4().to_string();
            cx.session.keep(&relation_id, CachedRelation::DataFrame(cx.bind(query).map_err(located)?.query));
            encoded(RelType::CachedRemoteRelation(CachedRemoteRelation { relation_id }), plan_id(&input))
        }
        // The session keeps nothing of it: no client of Spark's would say when that can go.
        Statement::Query(query) if !matches!(query.node, Node::Catalog { .. }) => {
            if !cx.client_binds {
                cx.analyze(|cx| cx.resolve(&query).map(drop)).map_err(located)?;
            }
            input
        }
        statement => local(cx, cx.execute(statement).map_err(located)?, plan_id(&input))?,
    };
    answers.send(ResponseType::SqlCommandResult(SqlCommandResult { relation }))
}

/// Rows that travel to the client and back inside its plan.
fn local(cx: &StatementContext<'_>, output: Output, plan_id: Option<i64>) -> Result<Bytes, Condition> {
    let encoder = Encoder::new(&output.schema, &cx.functions.time_zone);
    let mut streams = Vec::new();
    for batch in &output.batches {
        streams.extend(encoder.encode(batch)?.into_iter().map(|(_, stream)| stream));
    }
    let rows = wire::LocalRelation {
        data: joined(streams)?.map(Bytes::from),
        schema: Some(DataType::Struct(output.schema).json()),
    };
    Ok(encoded(RelType::LocalRelation(rows), plan_id))
}

fn encoded(rel_type: RelType, plan_id: Option<i64>) -> Bytes {
    let common = wire::RelationCommon { plan_id, origin: None };
    wire::Relation { common: Some(common), rel_type: Some(rel_type) }.encode_to_vec().into()
}

/// With it, `firesteel/rdd/jobs.py` keeps shuffles and cached RDDs. As in Spark, those may have other rows after a loss.
const RECOMPUTABLE_HINT: &str = "firesteel_recomputable";

/// The rows are computed once, and stay on the workers.
fn checkpoint(
    cx: &StatementContext<'_>,
    relation: &Relation,
    eager: bool,
    answers: &Answering<'_>,
) -> Result<(), Condition> {
    let relation_id = uuid::Uuid::new_v4().to_string();
    let resolved = cx.resolve(relation)?;
    cx.report_at_end(&resolved.observed)?;

    let subject = Subject::Checkpoint(relation_id.clone());
    cx.session.cache().persist(subject.clone(), MEMORY_AND_DISK);
    let rows = Arc::new(cx.cached(&subject, resolved.rows.without_hidden_keys())?);
    if !matches!(&relation.node, Node::Hint { name, .. } if name == RECOMPUTABLE_HINT) {
        cx.session.cache().make_final(&subject, rows.visible_stored_columns());
    }
    cx.session.cache().is_held_by(&subject, &rows);
    cx.session.keep(&relation_id, CachedRelation::Checkpoint(rows));
    if eager {
        cx.fill(Node::CachedRelation(relation_id.clone()).into())?;
    }
    let relation = Some(CachedRemoteRelation { relation_id });
    answers.send(ResponseType::CheckpointCommandResult(CheckpointCommandResult { relation }))
}
