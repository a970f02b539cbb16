//! The HTTP client of `object_store`, for AWS's library. So both have the same proxy and trust the same authorities.

use aws_smithy_runtime_api::client::http::{
    HttpClient, HttpConnector, HttpConnectorFuture, HttpConnectorSettings, SharedHttpConnector,
};
use aws_smithy_runtime_api::client::orchestrator::{HttpRequest, HttpResponse};
use aws_smithy_runtime_api::client::result::ConnectorError;
use aws_smithy_runtime_api::client::runtime_components::RuntimeComponents;
use aws_smithy_types::body::SdkBody;
use object_store::ClientOptions;
use object_store::client::{HttpConnector as _, ReqwestConnector};
use std::error::Error;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// Unless the library says otherwise, as it does for the machine's metadata service.
const ANSWER_WAIT: Duration = Duration::from_secs(30);

const OF_MACHINE: &str = "169.254.0.0/16,fd00:ec2::/32,127.0.0.0/8,localhost";

type BoxError = Box<dyn Error + Send + Sync>;

#[derive(Debug, Clone)]
pub struct Transport {
    clients: Arc<Clients>,
    answer_wait: Duration,
}

/// Made when they are needed: loading the system's certificates takes time.
#[derive(Debug)]
struct Clients {
    options: ClientOptions,
    usual: OnceLock<object_store::client::HttpClient>,
    direct: OnceLock<object_store::client::HttpClient>,
}

impl Transport {
    pub fn new(options: ClientOptions) -> Self {
        // Requests are rare, and may come from a runtime that ends with them.
        let options = options.with_allow_http(true).with_pool_max_idle_per_host(0);
        let clients = Clients { options, usual: OnceLock::new(), direct: OnceLock::new() };
        Self { clients: Arc::new(clients), answer_wait: ANSWER_WAIT }
    }

    fn client(&self, host: &str) -> Result<&object_store::client::HttpClient, BoxError> {
        // A proxy would answer for its own machine.
        let is_of_machine =
            ["169.254.", "[fd00:ec2:", "127.", "localhost"].iter().any(|start| host.starts_with(start));
        let Clients { options, usual, direct } = self.clients.as_ref();
        let cell = if is_of_machine { direct } else { usual };
        if let Some(client) = cell.get() {
            return Ok(client);
        }

        let options = match is_of_machine {
            true => options.clone().with_proxy_url("http://unused.invalid").with_proxy_excludes(OF_MACHINE),
            false => options.clone(),
        };
        let client = ReqwestConnector::default().connect(&options)?;
        Ok(cell.get_or_init(|| client))
    }

    async fn send(&self, request: HttpRequest) -> Result<HttpResponse, BoxError> {
        let request = request.try_into_http1x()?.map(|body| body.bytes().unwrap_or_default().to_vec().into());
        let client = self.client(request.uri().host().unwrap_or_default())?;
        let (head, body) = client.execute(request).await?.into_parts();
        Ok(http::Response::from_parts(head, SdkBody::from(body.bytes().await?)).try_into()?)
    }
}

impl HttpClient for Transport {
    fn http_connector(&self, settings: &HttpConnectorSettings, _: &RuntimeComponents) -> SharedHttpConnector {
        let given = settings.connect_timeout().zip(settings.read_timeout());
        let answer_wait = given.map_or(ANSWER_WAIT, |(connect, read)| connect + read);
        SharedHttpConnector::new(Self { answer_wait, ..self.clone() })
    }
}

impl HttpConnector for Transport {
    fn call(&self, request: HttpRequest) -> HttpConnectorFuture {
        let transport = self.clone();
        HttpConnectorFuture::new(async move {
            let answer = tokio::time::timeout(transport.answer_wait, transport.send(request)).await;
            answer.map_err(|elapsed| ConnectorError::timeout(elapsed.into()))?.map_err(ConnectorError::io)
        })
    }
}
