//! Refusals as PySpark's client reads them.

use firesteel_common::{ApplicationState, with_hint};
use firesteel_master_core::Application;
use firesteel_proto::v1::{SessionFault, session_fault};
use prost::Message;
use tonic::{Code, Status};
use uuid::Uuid;

/// A status travels in headers, twice, and clients take 8 KiB of those.
const MESSAGE_BYTES_MAX: usize = 1_000;
const ANOTHER: &str = "SparkSession.builder.getOrCreate() begins another, if the address has no ;session_id=";

/// The client has no session, for this reason. The class is the only one upon which PySpark forgets its session: with any other,
/// `getOrCreate()` would go on returning it, whatever address and settings it is given.
pub fn no_session(why: &Status) -> Status {
    classed(why.code(), why.message(), "INVALID_HANDLE.SESSION_CHANGED")
}

pub fn over(app: &Application) -> Status {
    let why = match app.message.as_str() {
        "" if app.state == ApplicationState::Finished => "it was stopped",
        message => message,
    };
    no_session(&Status::failed_precondition(with_hint(
        format!("the session {} is over: {why}", app.id),
        ANOTHER,
    )))
}

/// A client whose first call was lost on the way sends it again when it reads this class in the message.
pub fn unknown(session: Uuid) -> Status {
    let class = "INVALID_HANDLE.SESSION_NOT_FOUND";
    classed(Code::NotFound, &with_hint(format!("[{class}] there is no session {session}"), ANOTHER), class)
}

fn classed(code: Code, message: &str, class: &str) -> Status {
    let message = &message[..message.floor_char_boundary(MESSAGE_BYTES_MAX)];
    let metadata = [("errorClass", class), ("classes", r#"["org.apache.spark.SparkException"]"#)];
    let metadata = metadata.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
    let detail = session_fault::Detail {
        type_url: "type.googleapis.com/google.rpc.ErrorInfo".to_owned(),
        value: Some(session_fault::Info { metadata }),
    };
    let fault = SessionFault { code: code.into(), message: message.to_owned(), detail: Some(detail) };
    Status::with_details(code, message, fault.encode_to_vec().into())
}
