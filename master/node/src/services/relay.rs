//! Passes calls on as they came. The leader checks the caller's token again, so a relay lends no rights.

use super::admission::{Need, need, trailers};
use crate::cluster::Cluster;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::Response;
use firesteel_proto::channel::{self, RELAY};
use futures::StreamExt;
use http_body_util::{BodyStream, StreamBody};
use tonic::Status;
use tonic::codegen::Service;
use tonic::transport::Channel;

/// For a person who cannot reach the leader, and says so. The header is taken off, so no call goes round.
pub async fn to_leader(State(cluster): State<Cluster>, mut request: Request, next: Next) -> Response {
    let is_asked = request.headers_mut().remove(RELAY).is_some()
        && matches!(need(request.uri().path()), Some(Need::Nothing | Need::User(_)));
    let leader = cluster.published().borrow().leader_id.filter(|id| is_asked && *id != cluster.member_id());
    let Some(leader) = leader.and_then(|id| cluster.addresses().get(id)) else {
        return next.run(request).await;
    };

    let tls = cluster.security().map(|security| &security.to_leader);
    let answer = match channel::connect_transport(&leader.client, tls).await {
        Ok(channel) => send(channel, request.map(tonic::body::Body::new), "the leader").await,
        Err(error) => Err(Status::unavailable(error.to_string())),
    };
    answer.unwrap_or_else(Status::into_http)
}

/// Whatever breaks on the way is `Unavailable` to the client, which then asks again for what it has not got.
pub async fn send(
    mut channel: Channel,
    request: http::Request<tonic::body::Body>,
    peer: &'static str,
) -> Result<Response, Status> {
    let broken = move || Status::unavailable(format!("the connection to {peer} has ended"));
    std::future::poll_fn(|context| channel.poll_ready(context)).await.map_err(|_| broken())?;
    let response = channel.call(request).await.map_err(|_| broken())?;
    // An answer that is only a status has to stay one without a body.
    if response.headers().contains_key(Status::GRPC_STATUS) {
        return Ok(response.map(|_| Body::empty()));
    }
    let frames = move |body| {
        BodyStream::new(body).map(move |frame: Result<_, Status>| frame.or_else(|_| trailers(&broken())))
    };
    Ok(response.map(|body| Body::new(StreamBody::new(frames(body)))))
}
