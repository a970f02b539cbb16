//! `pyspark.ml` in a session: its relations, and the models that the client holds by their ids.

mod host;
mod objects;

pub use host::InSession;
pub use objects::{MlObjects, Target};

use crate::catalog::Names;
use crate::context::StatementContext;
use crate::errors::invalid_plan;
use firesteel_spark_ml::{Answer, Argument, Call, Host, Model, helper};
use firesteel_spark_plans::Rows;
use firesteel_spark_tree::Condition;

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
            _ => Err(invalid_plan("this attribute is no DataFrame")),
        },
        (MlCall::Transform(_), None) => Err(invalid_plan("a transformer has no input")),
    }
}

pub fn fetch(host: &dyn Host, target: &Target, steps: &[Step]) -> Result<Answer, Condition> {
    let mut answer = None;
    for Step { method, arguments } in steps {
        let call = Call { host, method, arguments };
        answer = Some(match (&answer, target) {
            (None, Target::Helper) => helper(&call)?,
            (None, Target::Object(object)) => object.call(&call)?,
            (Some(Answer::Objects(objects)), _) if objects.len() == 1 => objects[0].call(&call)?,
            (Some(_), _) => {
                return Err(invalid_plan(format!("{method} is called on something that has no methods")));
            }
        });
    }
    answer.ok_or_else(|| invalid_plan("no method is called"))
}
