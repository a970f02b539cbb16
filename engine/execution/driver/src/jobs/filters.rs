//! Run-time filters of a query in stages: tasks report the keys that they have seen when they end, and an executor has a
//! filter before it gets a task that applies it.

use firesteel_proto::v1;
use firesteel_proto::v1::filters_client::FiltersClient;
use firesteel_runtime::filters::{Keys, Merger, Part};
use firesteel_runtime::transport::ApplicationChannels;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use tokio::sync::OnceCell;
use tonic::{Status, Streaming};

/// The filters of one run of a query.
pub struct JobFilters {
    scope: String,
    merger: Merger,
    whole: HashMap<u64, Arc<v1::FilterKeys>>,
    told: HashMap<u32, Arc<Told>>,
}

/// What an executor has.
#[derive(Default)]
struct Told {
    /// The call for whose duration it keeps filters: `None` if it could not be made.
    open: OnceCell<Mutex<Option<Streaming<v1::FilterPart>>>>,
    filters: Mutex<HashMap<u64, Arc<OnceCell<()>>>>,
}

/// What an executor has to be told before an attempt.
pub struct Delivery {
    scope: String,
    told: Arc<Told>,
    filters: Vec<(u64, Arc<v1::FilterKeys>)>,
}

impl JobFilters {
    pub fn new(scope: &str) -> Self {
        let scope = scope.to_owned();
        Self { scope, merger: Merger::default(), whole: HashMap::new(), told: HashMap::new() }
    }

    /// A task's contribution. That of another attempt at it says the same: only repeatable stages make filters.
    pub fn add(&mut self, part: v1::FilterPart) {
        match Part::try_from(part) {
            Ok(part) => {
                let filter = part.filter;
                if let Some(keys) = self.merger.add(part) {
                    self.whole.insert(filter, Arc::new((&keys).into()));
                }
            }
            Err(invalid) => tracing::debug!("run-time filters: {invalid}"),
        }
    }

    /// For an attempt on `executor` that applies `filters`. One that is not whole, because a task ended that nobody needed, lets
    /// everything pass.
    pub fn delivery(&mut self, executor: u32, filters: &[u64]) -> Delivery {
        let keys =
            |id: &u64| self.whole.get(id).cloned().unwrap_or_else(|| Arc::new((&Keys::Everything).into()));
        let filters = filters.iter().map(|id| (*id, keys(id))).collect();
        let told = Arc::clone(self.told.entry(executor).or_default());
        Delivery { scope: self.scope.clone(), told, filters }
    }
}

impl Delivery {
    /// Returns when the executor at `address` has the filters, or will not wait for them.
    pub async fn deliver(self, channels: &ApplicationChannels, address: &str) {
        if self.filters.is_empty() {
            return;
        }
        let open = self.told.open.get_or_init(async || match self.watch(channels, address).await {
            Ok(stream) => Mutex::new(Some(stream)),
            Err(status) => {
                tracing::warn!("{address} applies no run-time filters: {}", status.message());
                Mutex::new(None)
            }
        });
        let open = open.await;
        for (filter, keys) in &self.filters {
            let once = self.told.once(*filter);
            once.get_or_init(async || {
                let delivery = v1::DeliverFilter {
                    scope: self.scope.clone(),
                    filter: *filter,
                    keys: Some(v1::FilterKeys::clone(keys)),
                };
                if let Err(status) = self.send(channels, address, delivery).await {
                    tracing::warn!("{address} applies no run-time filters: {}", status.message());
                    // Whoever waits for one there goes on.
                    open.lock().unwrap_or_else(PoisonError::into_inner).take();
                }
            })
            .await;
        }
    }

    async fn watch(
        &self,
        channels: &ApplicationChannels,
        address: &str,
    ) -> Result<Streaming<v1::FilterPart>, Status> {
        let channel = channels.channel(address).await.map_err(|e| Status::unavailable(e.to_string()))?;
        let request = v1::WatchFilters { scope: self.scope.clone() };
        Ok(FiltersClient::new(channel).watch(request).await?.into_inner())
    }

    async fn send(
        &self,
        channels: &ApplicationChannels,
        address: &str,
        delivery: v1::DeliverFilter,
    ) -> Result<(), Status> {
        let channel = channels.channel(address).await.map_err(|e| Status::unavailable(e.to_string()))?;
        // Filters are larger than messages may be by default.
        let mut client = FiltersClient::new(channel).max_encoding_message_size(usize::MAX);
        client.deliver(delivery).await?;
        Ok(())
    }
}

impl Told {
    fn once(&self, filter: u64) -> Arc<OnceCell<()>> {
        let mut filters = self.filters.lock().unwrap_or_else(PoisonError::into_inner);
        Arc::clone(filters.entry(filter).or_default())
    }
}
