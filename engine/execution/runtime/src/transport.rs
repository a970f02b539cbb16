//! Channels between the processes of one application: every call carries the application's token.

use crate::panics::lock;
use crate::parcels::Outbox;
use datafusion::common::exec_datafusion_err;
use datafusion::error::{DataFusionError, Result};
use datafusion_distributed::grpc::{BoxCloneSyncChannel, create_worker_client};
use datafusion_distributed::{ChannelResolver, WorkerChannel};
use firesteel_common::Secret;
use firesteel_proto::channel::{connect_for_streams, connect_transport};
use firesteel_proto::v1;
use firesteel_proto::v1::shuffle_client::ShuffleClient;
use firesteel_security::ApplicationSecurity;
use futures::FutureExt;
use futures::future::{BoxFuture, Shared};
use http::{HeaderValue, header::AUTHORIZATION};
use std::collections::HashMap;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::{Duration, Instant};
use tokio::runtime::Handle;
use tonic::{Request, Status};
use tower::util::MapRequest;
use url::Url;

/// Who does not answer within this is out of reach.
pub const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);

/// Connects to executors, once each, and presents the application's token on every request.
#[derive(Debug, Clone)]
pub struct ApplicationChannels {
    authorization: HeaderValue,
    /// `None`: connections are plain.
    security: Option<ApplicationSecurity>,
    /// Where connections live.
    network: Handle,
    connections: Arc<Mutex<HashMap<String, Connection>>>,
    /// In local mode, where every address leads there.
    in_process: Option<InProcess>,
    /// What executors get before their tasks.
    pub outbox: Arc<Outbox>,
}

#[derive(Debug, Clone, Copy)]
enum Peer {
    Executor,
    Worker,
}

type Dialed = Result<tonic::transport::Channel, Arc<DataFusionError>>;

/// All who need an address wait for the same dial.
#[derive(Debug, Clone)]
struct Connection {
    began: Instant,
    dial: Shared<BoxFuture<'static, Dialed>>,
}

/// The services of an executor in this process, once it has started. They are called directly, without a socket.
pub type InProcess = Arc<OnceLock<BoxCloneSyncChannel>>;

/// The token cannot be sent as a header.
#[derive(Debug, thiserror::Error)]
#[error("the application's token is not a valid header value")]
pub struct InvalidToken;

impl ApplicationChannels {
    pub fn new(
        token: &Secret,
        security: Option<ApplicationSecurity>,
        network: Handle,
    ) -> Result<Self, InvalidToken> {
        let mut authorization =
            HeaderValue::from_str(&format!("Bearer {}", token.expose())).map_err(|_| InvalidToken)?;
        authorization.set_sensitive(true);
        let (connections, outbox) = Default::default();
        Ok(Self { authorization, security, network, connections, in_process: None, outbox })
    }

    #[must_use]
    pub fn in_process(self, in_process: Option<InProcess>) -> Self {
        Self { in_process, ..self }
    }

    /// The same with connections of its own, whose calls do not queue behind the rows of these.
    pub fn apart(&self) -> Self {
        Self { connections: Arc::default(), ..self.clone() }
    }

    /// The channel to an executor at `HOST:PORT`; a failed connection is not remembered.
    pub async fn channel(&self, address: &str) -> Result<BoxCloneSyncChannel> {
        self.dial(address, Peer::Executor).await
    }

    /// As [`Self::channel`], to a worker's own service.
    pub async fn worker(&self, address: &str) -> Result<BoxCloneSyncChannel> {
        self.dial(address, Peer::Worker).await
    }

    /// On a new connection, and within [`ANSWER_TIMEOUT`]. Any answer will do.
    pub async fn worker_answers(&self, address: &str, application_id: String) -> bool {
        self.forget(address);
        tokio::time::timeout(ANSWER_TIMEOUT, self.ping_worker(address, application_id)).await.unwrap_or(false)
    }

    /// As [`Self::worker_answers`], but over the connection that there is, and without a deadline.
    pub async fn ping_worker(&self, address: &str, application_id: String) -> bool {
        let Ok(channel) = self.worker(address).await else { return false };
        let request = v1::DiscardRequest { application_id, ..Default::default() };
        let answer = ShuffleClient::new(channel).discard(request).await;
        // While a worker is away, another kind of server may have got its port.
        !answer.is_err_and(|status| {
            matches!(status.code(), tonic::Code::Unavailable | tonic::Code::Unimplemented)
        })
    }

    async fn dial(&self, address: &str, peer: Peer) -> Result<BoxCloneSyncChannel> {
        if let Some(services) = &self.in_process {
            let services =
                services.get().ok_or_else(|| exec_datafusion_err!("the local executor has not started"))?;
            return Ok(self.with_token(services.clone()));
        }
        let connection = lock(&self.connections)
            .entry(address.to_owned())
            .or_insert_with(|| self.connect(address.to_owned(), peer))
            .clone();
        let channel = connection.dial.await.map_err(DataFusionError::Shared)?;
        Ok(self.with_token(BoxCloneSyncChannel::new(channel)))
    }

    /// A dial that fails forgets itself: those who have waited for it may have given up.
    fn connect(&self, address: String, peer: Peer) -> Connection {
        let began = Instant::now();
        let channels = self.clone();
        let dialing = self.network.spawn(async move {
            let security = channels.security.as_ref();
            let dialed = match peer {
                // The streams of a pipelined query stand still for as long as nobody fetches its result.
                Peer::Executor => {
                    connect_for_streams(&address, security.map(|known| known.own.client())).await
                }
                Peer::Worker => connect_transport(&address, security.map(|known| &known.to_workers)).await,
            };
            dialed.inspect_err(|_| channels.forget_as_of(&address, began))
        });

        let external = |error| Arc::new(DataFusionError::External(error));
        let dial = async move {
            dialing.await.map_err(|error| external(error.into()))?.map_err(|error| external(error.into()))
        };
        Connection { began, dial: dial.boxed().shared() }
    }

    fn with_token(&self, channel: BoxCloneSyncChannel) -> BoxCloneSyncChannel {
        let authorization = self.authorization.clone();
        BoxCloneSyncChannel::new(MapRequest::new(
            channel,
            move |mut request: http::Request<tonic::body::Body>| {
                request.headers_mut().insert(AUTHORIZATION, authorization.clone());
                request
            },
        ))
    }

    /// Forgets a connection, so that the next use dials again.
    pub fn forget(&self, address: &str) {
        lock(&self.connections).remove(address);
    }

    /// As [`Self::forget`], unless it has been dialed anew since that time: when a connection breaks, all its calls say so.
    pub fn forget_as_of(&self, address: &str, time: Instant) {
        let mut connections = lock(&self.connections);
        if connections.get(address).is_some_and(|connection| connection.began <= time) {
            connections.remove(address);
        }
    }
}

/// `HOST:PORT` of an executor's URL.
pub fn address_of(url: &Url) -> Result<String> {
    match (url.host_str(), url.port_or_known_default()) {
        (Some(host), Some(port)) => Ok(format!("{host}:{port}")),
        _ => Err(exec_datafusion_err!("{url} is not the URL of an executor")),
    }
}

#[async_trait::async_trait]
impl ChannelResolver for ApplicationChannels {
    async fn get_worker_client_for_url(&self, url: &Url) -> Result<Box<dyn WorkerChannel>> {
        Ok(create_worker_client(self.channel(&address_of(url)?).await?))
    }
}

/// Lets in only callers that know the application's token.
#[derive(Clone)]
pub struct RequireToken {
    token: Secret,
}

impl RequireToken {
    pub fn new(token: Secret) -> Self {
        Self { token }
    }
}

impl tonic::service::Interceptor for RequireToken {
    fn call(&mut self, request: Request<()>) -> Result<Request<()>, Status> {
        let presented = request
            .metadata()
            .get(AUTHORIZATION.as_str())
            .and_then(|value| value.to_str().ok())
            .and_then(|value| value.strip_prefix("Bearer "));
        match presented {
            Some(guess) if self.token.matches(guess) => Ok(request),
            _ => Err(Status::unauthenticated("this executor belongs to an application whose token you lack")),
        }
    }
}
