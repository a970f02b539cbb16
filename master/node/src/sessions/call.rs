//! What a master reads of a call: whose it is, and for a session's first what its application shall be.

use super::head::{self, Head};
use super::{SERVICE, unary};
use crate::access::{Principal, Proxy};
use crate::audit::By;
use axum::body::Body;
use axum::extract::Request;
use axum::response::Response;
use firesteel_common::settings::{Property, SESSION_PROXY};
use firesteel_common::{ApplicationSpec, sessions};
use firesteel_proto::v1::{SessionCall, SessionConfigCall};
use firesteel_security::Caller;
use http::request::Parts;
use tonic::Status;
use uuid::Uuid;

/// Only these begin a session. The others are about what one has done.
const BEGINNING: [&str; 6] =
    ["Config", "ExecutePlan", "AnalyzePlan", "AddArtifacts", "ArtifactStatus", "CloneSession"];

pub struct Call {
    pub session: Uuid,
    pub by: By,
    /// The admin who calls in the name of `by`.
    pub proxy: Option<By>,
    /// As the client spells it.
    session_id: String,
    parts: Parts,
    head: Head,
}

impl Call {
    pub async fn read(request: Request) -> Result<(Self, Body), Status> {
        let (head, request) = head::read(request).await?;
        let (mut parts, body) = request.into_parts();
        parts.headers.remove(sessions::PROXY_USER);
        let SessionCall { session_id, user } = head.fields();
        let session = Uuid::try_parse(&session_id).map_err(|_| {
            Status::invalid_argument("[INVALID_HANDLE.FORMAT] a session's id has to be a UUID")
        })?;
        let peer = parts.extensions.get::<Caller>().map(|caller| caller.address);
        let claimed = user.unwrap_or_default().id;
        let called = |principal: &Principal| By { principal: principal.clone(), peer }.called(&claimed);
        let by = parts.extensions.get().map_or_else(By::nobody, called);
        let proxy = parts
            .extensions
            .get()
            .map(|Proxy(admin)| called(admin))
            .filter(|proxy| proxy.name() != by.name());
        Ok((Self { session, by, proxy, session_id, parts, head }, body))
    }

    fn method(&self) -> &str {
        self.parts.uri.path().trim_start_matches(SERVICE)
    }

    pub fn is_release(&self) -> bool {
        self.method() == "ReleaseSession"
    }

    /// The application that this call starts if its session is unknown.
    pub fn specification(&self) -> Result<Option<ApplicationSpec>, Status> {
        if !BEGINNING.contains(&self.method()) || sessions::clone_key_end(self.session.as_u128()).is_some() {
            return Ok(None);
        }
        let config = (self.method() == "Config").then(|| self.head.fields::<SessionConfigCall>());
        let builder = config.and_then(|config| config.operation?.set).unwrap_or_default().pairs;
        let builder = builder.iter().map(|(key, value)| Property::of(key, value)).collect();
        let address = self.parts.headers.iter().filter_map(|(name, value)| {
            sessions::parameter(name.as_str(), &String::from_utf8_lossy(value.as_bytes())).transpose()
        });
        let specified = || {
            let address = address.collect::<Result<_, _>>()?;
            sessions::specification(&self.session.to_string(), self.by.name(), builder, address)
        };
        let mut spec = specified().map_err(|why| Status::invalid_argument(why.to_string()))?;
        spec.conf.extend(
            self.proxy.iter().map(|proxy| (SESSION_PROXY.about.name.to_owned(), proxy.name().to_owned())),
        );
        Ok(Some(spec))
    }

    /// What has ended, or never began, can be stopped without a complaint.
    pub fn without_session(&self, why: Status) -> Result<Response, Status> {
        match self.is_release() {
            true => Ok(unary(&SessionCall { session_id: self.session_id.clone(), user: None })),
            false => Err(why),
        }
    }

    /// The call for the driver. A driver is a payload: it does not get the user's token.
    pub fn into_request(self, body: Body) -> http::Request<tonic::body::Body> {
        let mut request = http::Request::new(tonic::body::Body::new(body));
        (*request.method_mut(), *request.uri_mut()) = (self.parts.method, self.parts.uri);
        *request.version_mut() = self.parts.version;
        for name in [http::header::CONTENT_TYPE, http::header::TE] {
            request.headers_mut().extend(self.parts.headers.get(&name).map(|value| (name, value.clone())));
        }
        request
    }
}
