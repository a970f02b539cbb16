//! Puts a query's run-time filters together: contributions come from the executors' tasks, whole filters go to all executors.

use datafusion::common::runtime::SpawnedTask;
use datafusion_distributed::grpc::BoxCloneSyncChannel;
use firesteel_proto::v1;
use firesteel_proto::v1::filters_client::FiltersClient;
use firesteel_runtime::filters::{Keys, Merger, Part};
use firesteel_runtime::transport::ApplicationChannels;
use futures::future::{join_all, try_join_all};
use futures::stream::{self, FuturesUnordered, StreamExt};
use tonic::Status;

type Client = FiltersClient<BoxCloneSyncChannel>;

/// Lives as long as the query runs; dropped, it lets every scan that still waits go on.
pub struct FilterExchange {
    _task: SpawnedTask<()>,
}

impl FilterExchange {
    /// Listens to the executors at `addresses`. Without an exchange, as after an error here, a query runs unfiltered.
    pub async fn open(
        channels: &ApplicationChannels,
        addresses: &[String],
        scope: &str,
    ) -> Result<Self, Status> {
        let watched = try_join_all(addresses.iter().map(|address| async move {
            let channel = channels.channel(address).await.map_err(|e| Status::unavailable(e.to_string()))?;
            // Filters are larger than messages may be by default.
            let mut client = FiltersClient::new(channel)
                .max_decoding_message_size(usize::MAX)
                .max_encoding_message_size(usize::MAX);
            let parts = client.watch(v1::WatchFilters { scope: scope.to_owned() }).await?.into_inner();
            Ok::<_, Status>((client, parts))
        }));
        let (clients, parts): (Vec<_>, Vec<_>) = watched.await?.into_iter().unzip();
        let scope = scope.to_owned();
        let task = SpawnedTask::spawn(async move {
            let mut parts = stream::select_all(parts);
            let mut merger = Merger::default();
            // Contributions are read while filters are sent: unread, they would use up the connection's window, and the
            // answers to what is sent could not come through.
            let mut sending = FuturesUnordered::new();
            loop {
                let part = tokio::select! {
                    Some(()) = sending.next() => continue,
                    part = parts.next() => part,
                };
                let part = match part.map(|part| part.map(Part::try_from)) {
                    None => break,
                    Some(Ok(Ok(part))) => part,
                    Some(Ok(Err(invalid))) => {
                        tracing::debug!("run-time filters: {invalid}");
                        continue;
                    }
                    Some(Err(status)) => {
                        tracing::debug!("run-time filters: {status}");
                        continue;
                    }
                };
                let filter = part.filter;
                if let Some(keys) = merger.add(part) {
                    sending.push(deliver(&clients, &scope, filter, keys));
                }
            }
        });
        Ok(Self { _task: task })
    }
}

/// An executor that cannot take it will not end its tasks either: the query's own calls tell why.
async fn deliver(clients: &[Client], scope: &str, filter: u64, keys: Keys) {
    let keys = v1::FilterKeys::from(&keys);
    let sent = clients.iter().cloned().map(|mut client| {
        let delivery = v1::DeliverFilter { scope: scope.to_owned(), filter, keys: Some(keys.clone()) };
        async move { client.deliver(delivery).await }
    });
    for status in join_all(sent).await.into_iter().filter_map(Result::err) {
        tracing::debug!("run-time filter {filter}: {status}");
    }
}
