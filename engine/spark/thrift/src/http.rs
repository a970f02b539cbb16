//! The HTTP transport: one call in each POST, with Basic authentication. Sessions outlive connections.

use crate::calls::Client;
use crate::sessions::Sessions;
use crate::wire::{CALL_BYTES_MAX, Call};
use axum::Router;
use axum::body::to_bytes;
use axum::extract::Request;
use axum::http::{Method, StatusCode, header};
use axum::response::{IntoResponse, Response};
use firesteel_security::{BasicLogin, Listener, do_as, is_from_a_browser};
use std::sync::Arc;

const MEDIA_TYPE: &str = "application/x-thrift";

pub async fn serve(listener: Listener, path: &str, sessions: Arc<Sessions>) -> std::io::Result<()> {
    let path: Arc<str> = path.trim_matches('/').into();
    let routes = Router::new().fallback(async move |request: Request| answer(request, &path, sessions).await);
    axum::serve(listener.without_idle(), routes).await
}

async fn answer(request: Request, path: &str, sessions: Arc<Sessions>) -> Response {
    let (parts, body) = request.into_parts();
    if parts.method != Method::POST || parts.uri.path().trim_matches('/') != path {
        return (StatusCode::NOT_FOUND, format!("Thrift's calls are posted to /{path}\n")).into_response();
    }
    if is_from_a_browser(&parts.headers, sessions.has_security) {
        let message = "this port serves no web page, and without security only the name localhost\n";
        return (StatusCode::FORBIDDEN, message).into_response();
    }
    let login = match BasicLogin::of(&parts.headers) {
        Some(basic) => sessions.login(&basic.user, basic.password.expose()),
        None if sessions.has_security => {
            let challenge = [(header::WWW_AUTHENTICATE, "Basic realm=\"Firesteel\"")];
            return (StatusCode::UNAUTHORIZED, challenge, "give your token as the password\n")
                .into_response();
        }
        None => sessions.login("", ""),
    };
    let login = login.acting_as(do_as(&parts.uri));

    let Ok(bytes) = to_bytes(body, CALL_BYTES_MAX).await else {
        return (StatusCode::PAYLOAD_TOO_LARGE, crate::wire::DecodeError::TooLarge.to_string())
            .into_response();
    };
    match Call::decode(&bytes, CALL_BYTES_MAX) {
        Ok(call) => {
            let reply = Client::of_request(sessions, login).answer(&call).await;
            ([(header::CONTENT_TYPE, MEDIA_TYPE)], reply).into_response()
        }
        Err(error) => (StatusCode::BAD_REQUEST, error.to_string()).into_response(),
    }
}
