//! The commands of `StreamingQuery`, `StreamingQueryManager` and the listener bus.

use crate::Sessions;
use crate::client_session::ClientSession;
use crate::convert::{Reader, invalid, pickled_function, write_stream};
use crate::operation::Answering;
use crate::protocol::command::CommandType;
use crate::protocol::execute_plan_response::ResponseType;
use crate::protocol::{self as wire, StreamingQueryInstanceId, StreamingQueryListenerEventsResult};
use firesteel_spark_session::errors::of_engine;
use firesteel_spark_session::{StatementContext, StreamFunction, now_ms};
use firesteel_spark_streaming::{ListenerEvent, StreamingQuery, Streams, next_request};
use firesteel_spark_tree::Condition;
use std::sync::Arc;
use std::time::Duration;

pub fn is_command(command: &CommandType) -> bool {
    matches!(
        command,
        CommandType::WriteStreamOperationStart(_)
            | CommandType::StreamingQueryCommand(_)
            | CommandType::StreamingQueryManagerCommand(_)
            | CommandType::StreamingQueryListenerBusCommand(_)
    )
}

pub fn execute(
    cx: &StatementContext<'_>,
    session: &ClientSession,
    mut reader: Reader<'_>,
    command: CommandType,
    answers: &Answering<'_>,
) -> Result<(), Condition> {
    answers.send(match command {
        CommandType::WriteStreamOperationStart(start) => {
            let function = pickled_function(&start).cloned();
            let query = firesteel_spark_streaming::start(
                cx,
                session,
                reader.child(&start.input)?,
                write_stream(cx, start)?,
            )?;
            if query.callbacks.is_some() {
                session.begin_callbacks(&query.run_id, cx.session);
            }
            if let Some(function) = function {
                start_python(cx, session, Arc::clone(&query), function)?;
            }
            ResponseType::WriteStreamOperationStartResult(wire::WriteStreamOperationStartResult {
                query_id: Some(instance_id(&query)),
                name: query.name.clone().unwrap_or_default(),
                query_started_event_json: Some(
                    firesteel_spark_streaming::progress::event(&query, now_ms()).to_string(),
                ),
            })
        }
        CommandType::StreamingQueryCommand(command) => {
            ResponseType::StreamingQueryCommandResult(of_query(cx, command)?)
        }
        CommandType::StreamingQueryManagerCommand(command) => {
            ResponseType::StreamingQueryManagerCommandResult(of_manager(cx, command)?)
        }
        CommandType::StreamingQueryListenerBusCommand(command) => {
            return of_listener(cx, command, answers);
        }
        _ => return Err(invalid("this is no command of a stream")),
    })
}

fn start_python(
    cx: &StatementContext<'_>,
    session: &ClientSession,
    query: Arc<StreamingQuery>,
    function: wire::PythonUdf,
) -> Result<(), Condition> {
    /// For a function that is still running when its query ends.
    const GRACE: Duration = Duration::from_secs(2);

    let python = cx.engine.serve_callbacks(StreamFunction {
        session_id: session.id.clone(),
        run_id: query.run_id.clone(),
        python_version: function.python_ver,
        command: function.command.into(),
        artifacts: session.artifacts.all(),
    });
    let watching = async move {
        let ended = async {
            query.ended().await;
            tokio::time::sleep(GRACE).await;
        };
        let why = tokio::select! {
            why = python => why,
            () = ended => return,
        };
        // Nobody else would answer the query.
        while next_request(&query, Some(&why)).await.is_ok_and(|request| request != "null") {}
    };
    cx.wait(async { drop(tokio::spawn(watching)) })
}

fn instance_id(query: &StreamingQuery) -> StreamingQueryInstanceId {
    StreamingQueryInstanceId { id: query.id.clone(), run_id: query.run_id.clone() }
}

/// Waits for at most so long, if a time is given.
fn wait_for(
    cx: &StatementContext<'_>,
    timeout_ms: Option<i64>,
    end: impl Future<Output = ()>,
) -> Result<(), Condition> {
    cx.wait(async {
        match timeout_ms {
            Some(ms) => tokio::time::timeout(Duration::from_millis(ms.try_into().unwrap_or(0)), end)
                .await
                .unwrap_or(()),
            None => end.await,
        }
    })
}

fn of_query(
    cx: &StatementContext<'_>,
    command: wire::StreamingQueryCommand,
) -> Result<wire::StreamingQueryCommandResult, Condition> {
    use wire::streaming_query_command::Command;
    use wire::streaming_query_command_result::{self as results, ResultType};
    let query = Streams::of(cx.session).run(&command.query_id.unwrap_or_default().run_id)?;
    let progress = |most: usize| {
        let all = &query.status.borrow().progress;
        let recent_progress_json = all.iter().skip(all.len().saturating_sub(most)).cloned().collect();
        Some(ResultType::RecentProgress(results::RecentProgressResult { recent_progress_json }))
    };
    let result_type = match command
        .command
        .ok_or_else(|| invalid("the command for a streaming query is missing"))?
    {
        Command::Status(_) => {
            let status = query.status.borrow();
            Some(ResultType::Status(results::StatusResult {
                status_message: status.message.to_owned(),
                is_data_available: status.is_data_available,
                is_trigger_active: status.is_trigger_active,
                is_active: status.end.is_none(),
            }))
        }
        Command::LastProgress(_) => progress(1),
        Command::RecentProgress(_) => progress(usize::MAX),
        Command::Stop(_) => cx.wait(query.stop()).map(|()| None)?,
        Command::ProcessAllAvailable(_) => {
            cx.wait(query.process_all_available())?;
            query.failure().map_or(Ok(None), Err)?
        }
        Command::Explain(explain) => Some(ResultType::Explain(results::ExplainResult {
            result: explained(cx, &query, explain.extended)?,
        })),
        Command::Exception(_) => Some(ResultType::Exception(results::ExceptionResult {
            // The client cuts off the name of the class.
            exception_message: query.failure().map(|failure| format!("StreamingQueryException: {failure}")),
            error_class: query.failure().map(|failure| failure.name),
        })),
        Command::AwaitTermination(wait) => {
            wait_for(cx, wait.timeout_ms, query.ended())?;
            let end = query.status.borrow().end.clone();
            Some(ResultType::AwaitTermination(results::AwaitTerminationResult {
                terminated: end.transpose()?.is_some(),
            }))
        }
    };
    Ok(wire::StreamingQueryCommandResult { query_id: Some(instance_id(&query)), result_type })
}

fn explained(
    cx: &StatementContext<'_>,
    query: &StreamingQuery,
    is_extended: bool,
) -> Result<String, Condition> {
    let plan = query.status.borrow().plan.clone();
    let Some(plan) = plan else {
        return Ok(format!(
            "No physical plan. {}",
            if query.is_active() { "Waiting for data." } else { "The query has ended." }
        ));
    };
    let plans = cx.wait(cx.engine.explain(cx.query(plan)))?.map_err(|error| of_engine(&error))?;
    let logical = if is_extended {
        format!("== Optimized Logical Plan ==\n{}\n\n", plans.logical.trim_end())
    } else {
        String::new()
    };
    Ok(format!("{logical}== Physical Plan ==\n{}\n", plans.physical.trim_end()))
}

fn of_manager(
    cx: &StatementContext<'_>,
    command: wire::StreamingQueryManagerCommand,
) -> Result<wire::StreamingQueryManagerCommandResult, Condition> {
    use wire::streaming_query_manager_command::Command;
    use wire::streaming_query_manager_command_result::{self as results, ResultType};
    let streams = &Streams::of(cx.session);
    let instance = |query: &Arc<StreamingQuery>| results::StreamingQueryInstance {
        id: Some(instance_id(query)),
        name: query.name.clone(),
    };
    let result_type =
        match command.command.ok_or_else(|| invalid("the command for spark.streams is missing"))? {
            Command::Active(_) => Some(ResultType::Active(results::ActiveResult {
                active_queries: streams.active().iter().map(instance).collect(),
            })),
            Command::GetQuery(id) => {
                streams.active().iter().find(|query| query.id == id).map(instance).map(ResultType::Query)
            }
            Command::AwaitAnyTermination(wait) => {
                let mut changes = streams.terminated.subscribe();
                wait_for(cx, wait.timeout_ms, async { drop(changes.wait_for(Option::is_some).await) })?;
                let end = streams.terminated.borrow().clone();
                Some(ResultType::AwaitAnyTermination(results::AwaitAnyTerminationResult {
                    terminated: end.transpose()?.is_some(),
                }))
            }
            Command::ResetTerminated(_) => {
                streams.terminated.send_replace(None);
                Some(ResultType::ResetTerminated(true))
            }
            Command::AddListener(_) | Command::RemoveListener(_) | Command::ListListeners(_) => {
                return Err(Condition::unsupported("a listener that runs in the server")
                    .instead("addListener of PySpark 4"));
            }
        };
    Ok(wire::StreamingQueryManagerCommandResult { result_type })
}

/// The command that adds the listener stays open, and carries the events.
fn of_listener(
    cx: &StatementContext<'_>,
    command: wire::StreamingQueryListenerBusCommand,
    answers: &Answering<'_>,
) -> Result<(), Condition> {
    use wire::streaming_query_listener_bus_command::Command;
    if !matches!(command.command, Some(Command::AddListenerBusListener(_))) {
        Streams::of(cx.session).stop_listening();
        return Ok(());
    }
    let send = |events, listener_bus_listener_added| {
        let result = StreamingQueryListenerEventsResult { events, listener_bus_listener_added };
        answers.send(ResponseType::StreamingQueryListenerEventsResult(result))
    };
    let mut events = Streams::of(cx.session).listen();
    send(Vec::new(), Some(true))?;
    while let Some(event) = cx.wait(events.recv())? {
        send(vec![listener_event(event)], None)?;
    }
    Ok(())
}

fn listener_event(event: ListenerEvent) -> wire::StreamingQueryListenerEvent {
    let (kind, json) = match event {
        ListenerEvent::Progress(json) => (wire::StreamingQueryEventType::QueryProgressEvent, json),
        ListenerEvent::Idle(json) => (wire::StreamingQueryEventType::QueryIdleEvent, json),
        ListenerEvent::Terminated(json) => (wire::StreamingQueryEventType::QueryTerminatedEvent, json),
    };
    wire::StreamingQueryListenerEvent { event_json: json.to_string(), event_type: kind.into() }
}

/// `StreamCallback`: a script answers its query's last request, and waits for the next.
pub async fn next_callback(sessions: &Sessions, asked: &str) -> Result<String, Condition> {
    let asked: serde_json::Value = serde_json::from_str(asked).map_err(|error| invalid(error.to_string()))?;
    let session = sessions.find(asked["session"].as_str().unwrap_or_default())?;
    let query = Streams::of(&session).run(asked["runId"].as_str().unwrap_or_default())?;

    let request = next_request(&query, asked["error"].as_str()).await?;
    if request == "null" {
        session.end_callbacks(&query.run_id);
    }
    Ok(request)
}
