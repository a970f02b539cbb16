//! The gRPC face of an executor's filters.

use crate::filters::{FilterHub, Keys};
use firesteel_proto::v1;
use firesteel_proto::v1::filters_server::Filters;
use futures::StreamExt;
use futures::stream::{self, BoxStream};
use tonic::{Request, Response, Status};

pub struct FilterService {
    hub: FilterHub,
}

impl FilterService {
    pub fn new(hub: FilterHub) -> Self {
        Self { hub }
    }
}

#[tonic::async_trait]
impl Filters for FilterService {
    type WatchStream = BoxStream<'static, Result<v1::FilterPart, Status>>;

    async fn watch(&self, request: Request<v1::WatchFilters>) -> Result<Response<Self::WatchStream>, Status> {
        let contributions = self.hub.open(&request.into_inner().scope);
        let parts = stream::unfold(contributions, |mut contributions| async move {
            let part = contributions.next().await?;
            Some((Ok((&part).into()), contributions))
        });
        Ok(Response::new(parts.boxed()))
    }

    async fn deliver(
        &self,
        request: Request<v1::DeliverFilter>,
    ) -> Result<Response<v1::FilterDelivered>, Status> {
        let v1::DeliverFilter { scope, filter, keys } = request.into_inner();
        let keys =
            Keys::try_from(keys.unwrap_or_default()).map_err(|e| Status::invalid_argument(e.to_string()))?;
        self.hub.deliver(&scope, filter, keys);
        Ok(Response::new(v1::FilterDelivered {}))
    }
}
