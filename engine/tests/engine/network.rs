//! Calls are answered where operators run; signs of life are not held up by them.

use bytes::Bytes;
use firesteel_common::Secret;
use firesteel_engine::network::AnswerHere;
use firesteel_engine::transport::ApplicationChannels;
use firesteel_proto::channel;
use firesteel_proto::v1::TunnelChunk;
use firesteel_proto::v1::worker_sessions_client::WorkerSessionsClient;
use firesteel_proto::v1::worker_sessions_server::{WorkerSessions, WorkerSessionsServer};
use futures::stream::{self, StreamExt};
use http::{Request, Response};
use http_body::{Body as _, Frame};
use std::convert::Infallible;
use std::pin::Pin;
use std::sync::mpsc;
use std::task::{Context, Poll};
use std::time::Duration;
use tonic::body::Body;
use tonic::{Status, Streaming};
use tower::{Layer, Service};

fn request(path: &str) -> Request<Body> {
    Request::builder().uri(path).body(Body::empty()).unwrap()
}

fn operators() -> tokio::runtime::Runtime {
    tokio::runtime::Builder::new_multi_thread().worker_threads(1).thread_name("operators").build().unwrap()
}

/// Says which thread has made it; never ends.
struct Where {
    said: bool,
    dropped: mpsc::Sender<()>,
}

impl http_body::Body for Where {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        if self.said {
            return Poll::Pending;
        }
        self.said = true;
        let thread = std::thread::current().name().unwrap_or_default().to_owned();
        Poll::Ready(Some(Ok(Frame::data(thread.into()))))
    }
}

impl Drop for Where {
    fn drop(&mut self) {
        let _ = self.dropped.send(());
    }
}

#[tokio::test]
async fn a_sign_of_life_does_not_wait_for_a_thread_that_is_held() {
    let operators = operators();
    let (held, is_held) = mpsc::channel();
    let (release, released) = mpsc::channel::<()>();
    operators.spawn(async move {
        held.send(()).unwrap();
        released.recv().unwrap();
    });
    is_held.recv().unwrap();
    let answer =
        tower::service_fn(|_: Request<Body>| async { Ok::<_, Infallible>(Response::new(Body::empty())) });
    let mut service = AnswerHere::on(operators.handle().clone()).layer(answer);
    let mut others = service.clone();
    let mut other = tokio::spawn(others.call(request("/Worker/Other")));
    service.call(request("/Worker/GetWorkerInfo")).await.unwrap();
    service.call(request("/Tasks/Measure")).await.unwrap();
    assert!(futures::poll!(&mut other).is_pending());
    release.send(()).unwrap();
    other.await.unwrap().unwrap();
    operators.shutdown_background();
}

#[tokio::test]
async fn answers_are_made_where_operators_run_and_end_with_the_call() {
    let operators = operators();
    let (dropped, is_dropped) = mpsc::channel();
    let answer = tower::service_fn(move |_: Request<Body>| {
        let body = Body::new(Where { said: false, dropped: dropped.clone() });
        async { Ok::<_, Infallible>(Response::new(body)) }
    });
    let mut service = AnswerHere::on(operators.handle().clone()).layer(answer);
    let mut body = service.call(request("/Worker/Run")).await.unwrap().into_body();
    let frame = std::future::poll_fn(|cx| Pin::new(&mut body).poll_frame(cx)).await.unwrap().unwrap();
    assert_eq!(frame.into_data().unwrap(), "operators");
    drop(body);
    tokio::task::spawn_blocking(move || is_dropped.recv().unwrap()).await.unwrap();
    operators.shutdown_background();
}

#[tokio::test]
async fn all_who_need_an_address_share_one_connection() {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    listener.set_nonblocking(true).unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let channels =
        ApplicationChannels::new(&Secret::new("t"), None, tokio::runtime::Handle::current()).unwrap();
    let mut accepted = Vec::new();

    for dials in [1, 2] {
        futures::future::try_join_all((0..50).map(|_| channels.worker(&address))).await.unwrap();
        let broken = std::time::Instant::now();
        accepted.extend(listener.incoming().map_while(Result::ok));
        assert_eq!(accepted.len(), dials);

        if dials == 1 {
            // Each of its calls finds out by itself that it is broken.
            for _ in 0..50 {
                channels.forget_as_of(&address, broken);
                channels.worker(&address).await.unwrap();
            }
        }
    }
}

/// Answers each call with a stream that never ends.
struct Endless;

#[tonic::async_trait]
impl WorkerSessions for Endless {
    type TunnelStream = stream::Repeat<Result<TunnelChunk, Status>>;

    async fn tunnel(
        &self,
        _: tonic::Request<Streaming<TunnelChunk>>,
    ) -> Result<tonic::Response<Self::TunnelStream>, Status> {
        Ok(tonic::Response::new(stream::repeat(Ok(TunnelChunk {
            data: vec![0; 64 << 10],
            ..TunnelChunk::default()
        }))))
    }
}

#[tokio::test]
async fn streams_that_nobody_reads_hold_up_no_other_call_to_an_executor() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let server = channel::server().add_service(WorkerSessionsServer::new(Endless));
    tokio::spawn(server.serve_with_incoming(channel::incoming(
        listener,
        None,
        firesteel_security::Accounts::own(),
    )));
    let channels =
        ApplicationChannels::new(&Secret::new("t"), None, tokio::runtime::Handle::current()).unwrap();
    let mut client = WorkerSessionsClient::new(channels.channel(&address).await.unwrap());

    let calls = async {
        let mut unread = Vec::new();
        for _ in 0..8 {
            unread.push(client.tunnel(stream::empty()).await.unwrap());
        }
        let read = client.tunnel(stream::empty()).await.unwrap().into_inner();
        read.take(1_000).map(Result::unwrap).count().await
    };
    assert_eq!(tokio::time::timeout(Duration::from_secs(60), calls).await, Ok(1_000));
}
