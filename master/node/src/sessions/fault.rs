//! Refusals as PySpark's client reads them.

use firesteel_common::{ApplicationState, with_hint};
use firesteel_master_core::Application;
use firesteel_proto::v1::{SessionFault, session_fault};
use prost::Message;
use tonic::{Code, Status};
use uuid::Uuid;

/// A status travels in headers, twice, and clients take 8 KiB of those.
const MESSAGE_BYTES_MAX: usize = 800;
/// Until then `getOrCreate()` returns the same session, whatever address it is given. The class `SESSION_CHANGED` would spare users
/// that call, but PySpark then never makes another session its default, and `udf()` needs one.
const ANOTHER: &str = "after SparkSession.getActiveSession().stop(), getOrCreate() begins another session";

/// The client gets no session, for this reason.
pub fn no_session(why: &Status) -> Status {
    rich(why.code(), why.message(), None)
}

pub fn over(app: &Application) -> Status {
    let why = match app.message.as_str() {
        "" if app.state == ApplicationState::Finished => "it was stopped",
        message => message,
    };
    let metadata = [
        ("errorClass", "INVALID_HANDLE.SESSION_CLOSED"),
        ("classes", r#"["org.apache.spark.SparkException"]"#),
    ];
    let metadata = metadata.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
    let detail = session_fault::Detail {
        type_url: "type.googleapis.com/google.rpc.ErrorInfo".to_owned(),
        value: Some(session_fault::Info { metadata }),
    };
    rich(Code::FailedPrecondition, &format!("the session {} is over: {why}", app.id), Some(detail))
}

/// A client whose first call was lost on the way sends it again when it reads this class in the message.
pub fn unknown(session: Uuid) -> Status {
    rich(Code::NotFound, &format!("[INVALID_HANDLE.SESSION_NOT_FOUND] there is no session {session}"), None)
}

/// Of such a status PySpark shows the message alone. With a `detail` it asks for a setting next, which would start a session that is unknown.
fn rich(code: Code, message: &str, detail: Option<session_fault::Detail>) -> Status {
    let message = with_hint(&message[..message.floor_char_boundary(MESSAGE_BYTES_MAX)], ANOTHER);
    let fault = SessionFault { code: code.into(), message: message.clone(), detail };
    Status::with_details(code, message, fault.encode_to_vec().into())
}
