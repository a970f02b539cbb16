//! The commands behind `firesteel/jvm/driver_manager.py`. A connection ends with its session at the latest.

use firesteel_jdbc::error::condition;
use firesteel_jdbc::statements::ScriptConnection;
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::errors::invalid_plan;
use firesteel_spark_session::extensions::lock;
use firesteel_spark_tree::{Condition, Options};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Mutex;

#[derive(Default)]
struct OpenConnections(Mutex<BTreeMap<String, ScriptConnection>>);

pub fn execute(cx: &StatementContext<'_>, command: &str, mut options: Options) -> Result<Value, Condition> {
    let open = cx.session.extensions.get::<OpenConnections>();
    let id = options.remove("connection id").unwrap_or_default();
    // It is taken out while it works, so a cancelled statement closes it.
    let connection = lock(&open.0).remove(&id);

    let (connection, result) = match (command, connection) {
        ("open", _) => (
            cx.wait(ScriptConnection::open(options, cx.functions.conf.all()))?.map_err(condition)?,
            Ok(Value::Null),
        ),
        ("run", Some(mut connection)) => {
            let parts: Vec<String> = serde_json::from_str(options.get("parts").map_or("", String::as_str))
                .map_err(|_| invalid_plan("a statement needs its text"))?;
            let result = cx.wait(connection.run(&parts))?;
            (connection, result.map(|result| json!(result)).map_err(condition))
        }
        ("run", None) => {
            return Err(Condition::new("FAILED_JDBC.CONNECTION", "08003", "the connection is closed"));
        }
        ("close", _) => return Ok(Value::Null),
        _ => return Err(Condition::unsupported("executeCommand")),
    };
    lock(&open.0).insert(id, connection);
    result
}
