//! The commands of `pyspark.ml`.

use crate::convert::{Reader, ml_literal};
use crate::protocol::ml_command::Command;
use crate::protocol::ml_command_result::MlOperatorInfo;
use crate::protocol::{MlCommand, MlCommandResult, MlParams, ObjectRef};
use firesteel_spark_ml::{Answer, Argument, Model, Object, Value, evaluate};
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::errors::invalid_plan;
use firesteel_spark_session::ml::{InSession, fetch};
use firesteel_spark_tree::{Condition, Node, Opaque, Relation};
use prost::Message;

/// A leaf that means the same rows for as long as a summary holds it.
fn bound(cx: &StatementContext<'_>, dataset: Relation) -> Result<Relation, Condition> {
    Ok(Node::Library { call: Opaque::new(cx.bind(dataset)?.query), inputs: Vec::new() }.into())
}

fn of_value(value: impl Into<Value>) -> MlCommandResult {
    MlCommandResult { param: Some(ml_literal(&value.into())), operator_info: None }
}

fn of_ids(id: String, about: MlOperatorInfo) -> MlCommandResult {
    MlCommandResult {
        param: None,
        operator_info: Some(MlOperatorInfo { obj_ref: Some(ObjectRef { id }), ..about }),
    }
}

pub fn execute(
    cx: &StatementContext<'_>,
    reader: &mut Reader<'_>,
    message: &[u8],
) -> Result<MlCommandResult, Condition> {
    let command = MlCommand::decode(message).map_err(|error| invalid_plan(format!("MlCommand: {error}")))?;
    let (host, objects) = (InSession { cx, names: None }, &cx.session.ml_objects);
    let kept = |model: Model, about| of_ids(objects.keep(Object::Model(Box::new(model))), about);
    Ok(match command.command.ok_or_else(|| invalid_plan("an MlCommand is empty"))? {
        Command::Fit(fit) => {
            let estimator = reader.ml_model(fit.operator, None, fit.params)?;
            let mut cx = cx.clone();
            cx.label = format!("{}: {}", estimator.name(), cx.label);
            let dataset = bound(&cx, reader.child(&fit.dataset)?)?;
            let model = cx.as_one_job(|| Ok(estimator.fit(&InSession { cx: &cx, names: None }, dataset)?))?;
            kept(model, MlOperatorInfo::default())
        }
        Command::Evaluate(given) => {
            let (evaluator, dataset) =
                (reader.ml_model(given.operator, None, given.params)?, reader.child(&given.dataset)?);
            of_value(cx.as_one_job(|| Ok(evaluate(&evaluator, &host, &dataset)?))?)
        }
        Command::Fetch(asked) => {
            let (target, mut steps) = reader.ml_fetch(asked)?;
            for argument in steps.iter_mut().flat_map(|step| &mut step.arguments) {
                if let Argument::Dataset(dataset) = argument {
                    *dataset = bound(cx, dataset.clone())?;
                }
            }
            match cx.as_one_job(|| fetch(&host, &target, &steps))? {
                Answer::Value(value) => of_value(value),
                Answer::Objects(all) => of_ids(
                    all.into_iter().map(|object| objects.keep(object)).collect::<Vec<_>>().join(","),
                    MlOperatorInfo::default(),
                ),
                Answer::Rows(_) => {
                    return Err(Condition::new(
                        "ML_ATTRIBUTE_IS_DATAFRAME",
                        "22023",
                        "this attribute is a DataFrame, and is asked for as a relation",
                    ));
                }
            }
        }
        Command::Write(write) => {
            write.options.keys().for_each(|name| {
                cx.engine.notify(format!("the option {name} is ignored when a model is saved"))
            });
            let model = reader.ml_model(write.operator, write.obj_ref, write.params)?;
            cx.as_one_job(|| Ok(model.save(&host, &write.path, write.should_overwrite)?))?;
            of_value(true)
        }
        Command::Read(read) => {
            let model = cx.as_one_job(|| {
                Ok(Model::load(&host, &read.operator.unwrap_or_default().name, &read.path)?)
            })?;
            let params =
                model.params().iter().map(|(name, value)| (name.clone(), ml_literal(value))).collect();
            let about =
                MlOperatorInfo { obj_ref: None, uid: model.uid.clone(), params: Some(MlParams { params }) };
            kept(model, about)
        }
        // Nothing is ever evicted, so no summary is lost.
        Command::Delete(delete) => {
            let ids = delete
                .obj_refs
                .into_iter()
                .map(|reference| reference.id)
                .filter(|id| delete.evict_only || objects.remove(id));
            of_ids(ids.collect::<Vec<_>>().join(","), MlOperatorInfo::default())
        }
        Command::CreateSummary(_) => of_value(true),
        // PySpark sends this as Python exits, and ignores its error. Only an error ends the call there: the client fails at any other answer
        // and abandons the call, whose finalizer may then wait for ever for a thread that Python has stopped.
        Command::CleanCache(_) => {
            return Err(Condition::new(
                "ML_CACHE_CLEANED",
                "02000",
                format!("{} models and summaries were freed", objects.clear()),
            ));
        }
        Command::GetCacheInfo(_) => of_value(objects.described()),
        Command::GetModelSize(of) => of_value(objects.model(&of.model_ref.unwrap_or_default().id)?.bytes()),
    })
}
