//! Who may call what on the port for submit, workers and drivers. Decided before a call reaches its service.

use super::unproven::Unproven;
use crate::access::{Access, Principal, Proxy};
use crate::audit::{Audit, By};
use crate::cluster::{Cluster, status};
use crate::lapse::{LastWord, lapse, until};
use axum::extract::{Request, State};
use axum::http::HeaderMap;
use axum::middleware::Next;
use axum::response::Response;
use firesteel_common::Secret;
use firesteel_common::sessions::PROXY_USER;
use firesteel_proto::channel::bearer;
use firesteel_security::{Caller, Tokens};
use http_body::Frame;
use std::time::Duration;
use tonic::{Code, Status};

/// What a method takes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Need {
    /// Nothing: it only tells where the masters are. Drivers ask it before their application is known everywhere.
    Nothing,
    /// A certificate of the workers' authority.
    Worker,
    /// The application's token, in the message: the service looks.
    Application,
    /// A person's token.
    User(Access),
}

/// What each method takes; one that is not here takes no call.
pub const NEEDS: [(&str, Need); 37] = [
    ("Client/UploadArtifact", Need::User(Access::Operate)),
    ("Client/SubmitApplication", Need::User(Access::Operate)),
    ("Client/WatchApplication", Need::User(Access::View)),
    ("Client/ListApplications", Need::User(Access::View)),
    ("Client/KillApplication", Need::User(Access::Operate)),
    ("Client/HoldApplication", Need::User(Access::Operate)),
    ("Client/ResumeApplication", Need::User(Access::Operate)),
    ("Client/GetUsage", Need::User(Access::View)),
    ("Client/ReportDriverEnd", Need::Application),
    ("Client/ReachDriver", Need::User(Access::Operate)),
    ("Client/ListWorkers", Need::User(Access::View)),
    ("Client/PreviewApplication", Need::User(Access::View)),
    ("Client/ReadLog", Need::User(Access::View)),
    ("Client/PutStanding", Need::User(Access::Operate)),
    ("Client/ChangeStanding", Need::User(Access::Operate)),
    ("Client/ListStanding", Need::User(Access::View)),
    ("Client/RunSyncStatements", Need::User(Access::Operate)),
    ("Masters/WhoLeads", Need::Nothing),
    ("Masters/ListMembers", Need::User(Access::View)),
    ("Masters/AddVoter", Need::User(Access::Admin)),
    ("Masters/RemoveMember", Need::User(Access::Admin)),
    ("Masters/TransferLeadership", Need::User(Access::Admin)),
    ("Masters/TakeSnapshot", Need::User(Access::Admin)),
    ("Backups/Create", Need::User(Access::Admin)),
    ("Fleet/DrainWorker", Need::User(Access::Admin)),
    ("Fleet/UndrainWorker", Need::User(Access::Admin)),
    ("Fleet/GetHandover", Need::User(Access::View)),
    ("Fleet/ListQueues", Need::User(Access::View)),
    ("Fleet/SetQueue", Need::User(Access::Admin)),
    ("Fleet/RemoveQueue", Need::User(Access::Admin)),
    ("Fleet/GetPrices", Need::User(Access::View)),
    ("Fleet/SetPrices", Need::User(Access::Admin)),
    ("Workers/Attach", Need::Worker),
    ("Workers/GetArtifact", Need::Worker),
    ("Drivers/Attach", Need::Application),
    ("Drivers/Tell", Need::Application),
    ("Drivers/Finish", Need::Application),
];

/// What all callers together may send before they have proved anything, and how long each may take for it.
const UNPROVEN_BYTES_MAX: usize = 4 * super::MAX_REQUEST_BYTES;
const PROOF_TIMEOUT: Duration = Duration::from_secs(10);

pub const PACKAGE: &str = "/firesteel.v1.";

pub fn need(path: &str) -> Option<Need> {
    if path.starts_with(crate::sessions::SERVICE) {
        return Some(Need::User(Access::Operate));
    }
    let method = path.strip_prefix(PACKAGE)?;
    NEEDS.iter().find(|(name, _)| *name == method).map(|(_, need)| *need)
}

/// What admission looks at.
#[derive(Clone)]
pub struct Gate {
    /// `None`: everybody may do everything.
    tokens: Option<Tokens>,
    audit: Audit,
    unproven: Unproven,
}

impl Gate {
    pub fn new(cluster: &Cluster) -> Self {
        let tokens = cluster.security().map(|security| security.tokens.clone());
        let unproven = Unproven::new(UNPROVEN_BYTES_MAX, PROOF_TIMEOUT);
        Self { tokens, audit: cluster.audit().clone(), unproven }
    }

    /// Who calls, and with what; `None` where the service itself asks for a proof.
    fn check(&self, path: &str, headers: &HeaderMap, certified: bool) -> Result<Option<Admitted>, Refused> {
        let Some(need) = need(path) else {
            return Err(Refused::of("", Status::unimplemented("this master knows no such method")));
        };
        let Some(tokens) = &self.tokens else { return Ok(Some(Admitted::anonymous())) };
        let wanted = match need {
            Need::Nothing | Need::Application => return Ok(None),
            Need::Worker if certified => return Ok(None),
            Need::Worker => {
                return Err(Refused::of(
                    "",
                    Status::unauthenticated(
                        "only workers may call this, and the caller has shown no certificate of theirs\n\
                     hint: start the worker with --security-dir and the files in worker/",
                    ),
                ));
            }
            Need::User(wanted) => wanted,
        };
        let Some(token) = bearer(headers) else {
            return Err(Refused::of(
                "",
                Status::unauthenticated(
                    "a token is needed, and none came\n\
                 hint: give --security-dir, with the files that the cluster's operator has for you",
                ),
            ));
        };
        Ok(Some(Admitted { principal: whose(tokens, token, wanted)?, token: Secret::new(token), wanted }))
    }

    /// What a stream ends with when its holder would not be let in any more.
    fn lapsed(
        &self,
        admitted: &Admitted,
        by: By,
        method: &str,
    ) -> Option<impl Future<Output = Status> + use<>> {
        let (tokens, audit) = (self.tokens.clone()?, self.audit.clone());
        let (token, wanted, method) = (admitted.token.clone(), admitted.wanted, method.to_owned());
        Some(async move {
            let refused = lapse(|| whose(&tokens, token.expose(), wanted).map(drop)).await;
            audit.refused(&by, &method, "", refused.reason());
            refused.status
        })
    }
}

/// Whose token it is, if that is somebody who may do what is `wanted`.
fn whose(tokens: &Tokens, token: &str, wanted: Access) -> Result<Principal, Refused> {
    let user = tokens.check(token).map_err(|denied| {
        Refused::of("", status(Code::Unauthenticated, denied, "ask the cluster's operator for a new one"))
    })?;
    if user.access < wanted {
        let message = format!("{} may {}, and this takes somebody who may {wanted}", user.name, user.access);
        let hint = "ask the cluster's operator, or use another --security-dir";
        return Err(Refused::of(&user.name, status(Code::PermissionDenied, message, hint)));
    }
    Ok(Principal { name: user.name, access: user.access })
}

/// Somebody who has shown a token that opens what they asked for.
struct Admitted {
    principal: Principal,
    token: Secret,
    wanted: Access,
}

impl Admitted {
    fn anonymous() -> Self {
        Self { principal: Principal::anonymous(), token: Secret::new(""), wanted: Access::View }
    }
}

struct Refused {
    name: String,
    status: Status,
}

impl Refused {
    pub fn of(name: &str, status: Status) -> Self {
        Self { name: name.to_owned(), status }
    }

    /// Without the hint.
    fn reason(&self) -> &str {
        self.status.message().lines().next().unwrap_or_default()
    }
}

/// Lets a call pass, with its [`Principal`] as an extension, or answers in the service's place. What streams ends with the token.
pub async fn admit(State(gate): State<Gate>, mut request: Request, next: Next) -> Response {
    let caller = request.extensions().get::<Caller>().copied();
    let certified = caller.is_some_and(|caller| caller.certified);
    let by = |principal| By { principal, peer: caller.map(|caller| caller.address) };
    match gate.check(request.uri().path(), request.headers(), certified) {
        // Who proves who they are by what they send, or need not.
        Ok(admitted) if matches!(need(request.uri().path()), Some(Need::Nothing | Need::Application)) => {
            let (mut head, body) = request.into_parts();
            if let Some(admitted) = admitted {
                head.extensions.insert(admitted.principal);
            }
            let (body, call) = gate.unproven.bound(body);
            let answer = next.run(Request::from_parts(head, body)).await;
            drop(call);
            answer
        }
        Ok(None) => next.run(request).await,
        Ok(Some(admitted)) => {
            let by = by(admitted.principal.clone());
            request.extensions_mut().insert(admitted.principal.clone());
            if let Err(status) = follow_proxy_user(&mut request, &admitted) {
                gate.audit.refused(
                    &by,
                    "proxy",
                    method(&request),
                    status.message().lines().next().unwrap_or_default(),
                );
                return status.into_http();
            }
            let method = method(&request).to_owned();
            let lapsed = || gate.lapsed(&admitted, by.clone(), &method);
            if let Some(lapsed) = lapsed() {
                request = request.map(|body| until(body, async { Err(axum::Error::new(lapsed.await)) }));
            }
            let response = next.run(request).await;
            match lapsed() {
                Some(lapsed) => response.map(|body| until(body, async { trailers(&lapsed.await) })),
                None => response,
            }
        }
        Err(refused) => {
            if gate.tokens.is_some() {
                let by = by(Principal { name: refused.name.clone(), access: Access::View });
                gate.audit.refused(&by, method(&request), "", refused.reason());
            }
            refused.status.into_http()
        }
    }
}

/// Makes it a call of the proxy user that it names, if it names one. The header stays, for a relay to the leader.
fn follow_proxy_user(request: &mut Request, admitted: &Admitted) -> Result<(), Status> {
    let named = request.headers().get(PROXY_USER);
    let named = named.map(|name| String::from_utf8_lossy(name.as_bytes()).into_owned());
    if let Some(name) = named.filter(|name| *name != admitted.principal.name) {
        request.extensions_mut().insert(admitted.principal.acting_for(&name, admitted.wanted)?);
        request.extensions_mut().insert(Proxy(admitted.principal.clone()));
    }
    Ok(())
}

pub fn method(request: &Request) -> &str {
    request.uri().path().trim_start_matches(PACKAGE)
}

/// The end of an answer of which the beginning is on its way.
pub(crate) fn trailers(status: &Status) -> LastWord {
    let mut headers = HeaderMap::new();
    status.add_header(&mut headers).map_err(axum::Error::new)?;
    Ok(Frame::trailers(headers))
}
