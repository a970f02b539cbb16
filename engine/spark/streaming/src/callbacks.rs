//! What a query has its script do: call the function of `foreachBatch`, or print. `firesteel/streaming.py` is the other side.
//!
//! Nobody dials a script, so a thread of it asks for the next request, and with that answers the last.

use crate::StreamingQuery;
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::errors::invalid_plan;
use firesteel_spark_session::extensions::lock;
use firesteel_spark_tree::Condition;
use serde_json::Value;
use std::sync::Mutex;
use tokio::sync::{mpsc, oneshot};

/// Takes the traceback, if the script has raised.
type Reply = oneshot::Sender<Option<String>>;

pub struct Callbacks {
    requests: tokio::sync::Mutex<mpsc::UnboundedReceiver<(Value, Reply)>>,
    open: Mutex<Option<Reply>>,
}

/// The query's end of them. When it is dropped, the script's thread ends.
pub struct Script(mpsc::UnboundedSender<(Value, Reply)>);

pub fn channel() -> (Script, Callbacks) {
    let (sender, receiver) = mpsc::unbounded_channel();
    (Script(sender), Callbacks { requests: receiver.into(), open: Mutex::default() })
}

impl Script {
    pub fn call(&self, cx: &StatementContext<'_>, request: Value) -> Result<(), Condition> {
        let (reply, answer) = oneshot::channel();
        // Without a receiver the reply is dropped, which is seen below.
        let _ = self.0.send((request, reply));
        match cx.wait(answer)?.unwrap_or_else(|_| Some("the script does not answer".to_owned())) {
            None => Ok(()),
            Some(traceback) => {
                let message = format!("the function of foreachBatch has failed: {}", traceback.trim_end());
                Err(Condition::new("FOREACH_BATCH_USER_FUNCTION_ERROR", "39000", message))
            }
        }
    }
}

/// The next request as JSON; `null` when the query has ended.
/// `error` is the traceback of the last request, if the script has raised.
pub async fn next_request(query: &StreamingQuery, error: Option<&str>) -> Result<String, Condition> {
    let callbacks =
        query.callbacks.as_ref().ok_or_else(|| invalid_plan("the query has nothing for its script to do"))?;
    if let Some(reply) = lock(&callbacks.open).take() {
        let _ = reply.send(error.map(str::to_owned));
    }
    let mut requests = callbacks.requests.lock().await;
    while let Some((request, reply)) = requests.recv().await {
        if !reply.is_closed() {
            *lock(&callbacks.open) = Some(reply);
            return Ok(request.to_string());
        }
    }
    Ok(Value::Null.to_string())
}
