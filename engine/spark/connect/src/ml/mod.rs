//! `pyspark.ml` in a session: its commands, its relations, and the models that the client holds by their ids.

mod host;
mod objects;

pub use host::InSession;
pub use objects::{MlObjects, Target};

use crate::catalog::Names;
use crate::context::StatementContext;
use crate::convert::{Reader, invalid, ml_literal};
use crate::protocol::ml_command::Command;
use crate::protocol::ml_command_result::MlOperatorInfo;
use crate::protocol::{MlCommand, MlCommandResult, MlParams, ObjectRef};
use firesteel_spark_ml::{Answer, Argument, Call, Host, Model, Object, Value, evaluate, helper};
use firesteel_spark_plans::Rows;
use firesteel_spark_tree::{Condition, Node, Opaque, Relation};
use prost::Message;

pub struct Step {
    pub method: String,
    pub arguments: Vec<Argument>,
}

pub enum MlCall {
    Transform(Model),
    Fetch(Target, Vec<Step>),
}

pub fn rows(
    cx: &StatementContext<'_>,
    names: &Names<'_>,
    call: &MlCall,
    mut inputs: Vec<Rows>,
) -> Result<Rows, Condition> {
    let host = InSession { cx, names: Some(names) };
    match (call, inputs.pop()) {
        (MlCall::Transform(model), Some(input)) => Ok(model.transform(&host, input)?),
        (MlCall::Fetch(target, steps), _) => match cx.as_one_job(|| fetch(&host, target, steps))? {
            Answer::Rows(rows) => Ok(host.resolve(&rows.as_table())?),
            _ => Err(invalid("this attribute is no DataFrame")),
        },
        (MlCall::Transform(_), None) => Err(invalid("a transformer has no input")),
    }
}

fn fetch(host: &dyn Host, target: &Target, steps: &[Step]) -> Result<Answer, Condition> {
    let mut answer = None;
    for Step { method, arguments } in steps {
        let call = Call { host, method, arguments };
        answer = Some(match (&answer, target) {
            (None, Target::Helper) => helper(&call)?,
            (None, Target::Object(object)) => object.call(&call)?,
            (Some(Answer::Objects(objects)), _) if objects.len() == 1 => objects[0].call(&call)?,
            (Some(_), _) => {
                return Err(invalid(format!("{method} is called on something that has no methods")));
            }
        });
    }
    answer.ok_or_else(|| invalid("no method is called"))
}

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
    let command = MlCommand::decode(message).map_err(|error| invalid(format!("MlCommand: {error}")))?;
    let (host, objects) = (InSession { cx, names: None }, &cx.session.ml_objects);
    let kept = |model: Model, about| of_ids(objects.keep(Object::Model(Box::new(model))), about);
    Ok(match command.command.ok_or_else(|| invalid("an MlCommand is empty"))? {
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
                    return Err(invalid("this attribute is a DataFrame, and is asked for as a relation"));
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
