//! librdkafka's clients. A process keeps idle ones, since connecting takes longer than a small batch.

use crate::config::ClientConfig;
use crate::error::{Result, invalid, other, permanent, unreachable};
use crate::oauth::TokenSource;
use firesteel_types::Condition;
use rdkafka::ClientContext;
use rdkafka::client::OAuthToken;
use rdkafka::config::{FromClientConfigAndContext, RDKafkaLogLevel};
use rdkafka::consumer::{BaseConsumer, Consumer as _, ConsumerContext};
use rdkafka::error::{KafkaError, KafkaResult, RDKafkaErrorCode as Code};
use rdkafka::message::Message;
use rdkafka::producer::{BaseProducer, DeliveryResult, Producer as _, ProducerContext};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

const IDLE_CLIENTS_MAX: usize = 16;

pub type Consumer = BaseConsumer<Errors>;
pub type Producer = BaseProducer<Errors>;

pub static CONSUMERS: Pool<Consumer> = Pool(Mutex::new(Vec::new()));
pub static PRODUCERS: Pool<Producer> = Pool(Mutex::new(Vec::new()));

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Must come before anything else uses OpenSSL. If librdkafka starts it, OpenSSL frees its state when the process exits,
/// and the thread of an idle client that reconnects just then crashes the process.
pub fn keep_openssl_until_exit() {
    openssl::init();
}

/// Idle clients, the longest idle first. One that has failed is not put back.
pub struct Pool<C>(Mutex<Vec<(ClientConfig, C)>>);

impl<C: FromClientConfigAndContext<Errors> + Send + 'static> Pool<C> {
    pub fn take(&self, config: &ClientConfig) -> Result<C> {
        let mut idle = lock(&self.0);
        if let Some(at) = idle.iter().rposition(|(own, _)| own == config) {
            return Ok(idle.remove(at).1);
        }
        drop(idle);
        keep_openssl_until_exit();
        let mut native: rdkafka::ClientConfig = config.properties.clone().into_iter().collect();
        // Otherwise it writes to standard error what its errors say too.
        native.set_log_level(RDKafkaLogLevel::Emerg).set("log_level", "0");
        let errors = Errors {
            servers: config.servers().to_owned(),
            tokens: config.tokens.clone(),
            seen: Mutex::default(),
        };
        native.create_with_context(errors).map_err(|error| match error {
            // Its text would have the value, which may be a secret.
            KafkaError::ClientConfig(_, why, name, _) => {
                invalid(format!("Kafka's client refuses {name}: {why}"))
            }
            KafkaError::ClientCreation(why) => invalid(format!("Kafka's client refuses its options: {why}")),
            error => other(error),
        })
    }

    pub fn put(&self, config: &ClientConfig, client: C) {
        let mut idle = lock(&self.0);
        idle.push((config.clone(), client));
        let oldest = (idle.len() > IDLE_CLIENTS_MAX).then(|| idle.remove(0));
        // Closing it takes a moment.
        drop(idle);
        drop(oldest);
    }
}

/// What has gone wrong in a client. A refused login fails a call as a mere timeout: only here is the cause told.
pub struct Errors {
    servers: String,
    tokens: Option<TokenSource>,
    seen: Mutex<Seen>,
}

#[derive(Default)]
struct Seen {
    permanent: Option<Condition>,
    last_reason: Option<String>,
}

impl Errors {
    pub fn check(&self) -> Result<()> {
        lock(&self.seen).permanent.clone().map_or(Ok(()), Err)
    }

    /// With the last reason that a connection has had, or else with this.
    pub fn unreachable(&self, reason: &str) -> Condition {
        unreachable(&self.servers, lock(&self.seen).last_reason.as_deref().unwrap_or(reason))
    }
}

impl ClientContext for Errors {
    const ENABLE_REFRESH_OAUTH_TOKEN: bool = true;

    fn generate_oauth_token(&self, _: Option<&str>) -> Result<OAuthToken, Box<dyn std::error::Error>> {
        Ok(self.tokens.as_ref().ok_or("no token is configured")?.token()?)
    }

    fn error(&self, error: KafkaError, reason: &str) {
        let (code, mut seen) = (error.rdkafka_error_code().unwrap_or(Code::Unknown), lock(&self.seen));
        match code {
            // The first two are the reader's to handle, and the third only counts the connections that have failed.
            Code::PartitionEOF | Code::AutoOffsetReset | Code::AllBrokersDown => {}
            _ if let Some(error) = permanent(&self.servers, code, reason) => {
                seen.permanent = seen.permanent.take().or(Some(error));
            }
            _ => seen.last_reason = Some(reason.to_owned()),
        }
    }
}

impl ConsumerContext for Errors {}

impl ProducerContext for Errors {
    type DeliveryOpaque = ();

    fn delivery(&self, result: &DeliveryResult<'_>, (): ()) {
        let Err((error, message)) = result else { return };
        let code = error.rdkafka_error_code().unwrap_or(Code::Unknown);
        let reason = format!("a message to {} was not delivered: {code}", message.topic());
        let error = match code {
            Code::UnknownPartition | Code::UnknownTopic | Code::UnknownTopicOrPartition => {
                invalid(format!("{reason}; create the topic, or correct the column partition"))
            }
            _ => permanent(&self.servers, code, &reason).unwrap_or_else(|| self.unreachable(&reason)),
        };
        lock(&self.seen).permanent.get_or_insert(error);
    }
}

/// Repeats a question until a broker answers it. `events` lets the client tell its errors.
fn repeat<T>(
    config: &ClientConfig,
    errors: &Errors,
    events: impl Fn(),
    question: impl Fn(Duration) -> KafkaResult<T>,
) -> Result<T> {
    // A client asks for its token by an event.
    if config.tokens.is_some() {
        events();
    }

    let (began, mut patience) = (Instant::now(), Duration::from_secs(1));
    loop {
        let answer = question(patience);
        let Err(error) = answer else { return answer.map_err(other) };
        events();
        errors.check()?;
        let code = error.rdkafka_error_code().unwrap_or(Code::Unknown);
        if let Some(error) = permanent(config.servers(), code, &code.to_string()) {
            return Err(error);
        }
        let left = config
            .api_timeout
            .checked_sub(began.elapsed())
            .ok_or_else(|| errors.unreachable(&code.to_string()))?;
        patience = patience.saturating_mul(2).min(left).max(Duration::from_millis(100));
    }
}

/// For a consumer that has no assignment.
pub fn ask<T>(
    config: &ClientConfig,
    consumer: &Consumer,
    question: impl Fn(Duration) -> KafkaResult<T>,
) -> Result<T> {
    let events = || while consumer.poll(Duration::from_millis(50)).is_some() {};
    let answer = repeat(config, consumer.context(), events, question);
    // Nobody else empties the queue of a consumer that only asks.
    while consumer.poll(Duration::ZERO).is_some() {}
    answer
}

/// Fails unless a producer can reach a broker and log in.
pub fn check_producer(config: &ClientConfig) -> Result<()> {
    let producer = PRODUCERS.take(config)?;
    let events = || producer.poll(Duration::from_millis(50));
    repeat(config, producer.context(), events, |timeout| producer.client().fetch_metadata(None, timeout))?;
    PRODUCERS.put(config, producer);
    Ok(())
}
