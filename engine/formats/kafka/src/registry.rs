//! A schema registry with Confluent's REST API.

use crate::error::{Result, failure, invalid};
use crate::http_client::{BasicLogin, Server, encoded, is_url};
use crate::key_store::{self, StorePasswords};
use firesteel_common::redacted;
use firesteel_common::sync::REGISTRY_OPTIONS;
use firesteel_types::{Condition, Options};
use http::StatusCode;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// Before Confluent's names. Masters of every release store a source's options that begin so.
const PREFIX: &str = "kafka.schema.registry.";
const SCHEMA_NOT_FOUND: u64 = 40403;
const REFERENCES_MAX: usize = 1000;

pub struct SchemaRegistry {
    url: String,
    /// Wrong options fail only who asks.
    server: Result<Server>,
    /// An id never gets another schema.
    cached: BTreeMap<u32, Vec<String>>,
}

impl SchemaRegistry {
    /// Takes its own out of a source's options.
    pub fn take(options: &mut Options) -> Option<Self> {
        let [url, user, password] = REGISTRY_OPTIONS.map(|name| options.remove(name));
        let login =
            user.map(|user| BasicLogin { user, password: password.unwrap_or_default() }.authorization());
        let mut take = |name: &str| options.remove(&format!("{PREFIX}{name}"));
        let authorization =
            take("bearer.auth.token").map(|token| format!("Bearer {}", token.trim())).or(login);

        let password = take("ssl.truststore.password");
        let of_file = take("ssl.truststore.location").map(|path| {
            let unusable = |why: String| {
                invalid(format!("the truststore {path} of the schema registry cannot be used: {why}"))
            };
            let bytes = std::fs::read(&path).map_err(|error| unusable(error.to_string()))?;
            let content = key_store::read(&bytes, &StorePasswords { store: password.as_deref(), key: None });
            Ok(content.map_err(|why| unusable(why.to_owned()))?.trusted)
        });
        let authorities = take("ssl.truststore.certificates").map(Ok).or(of_file).transpose();

        let server = authorities.map(|authorities| Server { authorization, authorities });
        Some(Self { url: url?.trim().trim_end_matches('/').to_owned(), server, cached: BTreeMap::new() })
    }

    /// Those that it has. Each comes after the schemas that it refers to.
    pub async fn schemas(&mut self, ids: BTreeSet<u32>) -> Result<BTreeMap<u32, Vec<String>>> {
        if !is_url(&self.url) {
            return Err(invalid("schema.registry.url has to be one URL, such as https://registry:8081"));
        }

        for id in &ids {
            if !self.cached.contains_key(id)
                && let Some(texts) = self.fetch(*id).await?
            {
                self.cached.insert(*id, texts);
            }
        }
        Ok(ids.into_iter().filter_map(|id| Some((id, self.cached.get(&id)?.clone()))).collect())
    }

    /// JSON needs no schema, so it has no texts.
    async fn fetch(&self, id: u32) -> Result<Option<Vec<String>>> {
        let mut paths = VecDeque::from([format!("schemas/ids/{id}")]);
        let mut texts = Vec::new();
        while let Some(path) = paths.pop_front().filter(|_| texts.len() < REFERENCES_MAX) {
            let Some(found) = self.get(&path).await? else { return Ok(None) };
            match found["schemaType"].as_str().unwrap_or("AVRO") {
                "AVRO" => texts.insert(0, found["schema"].as_str().unwrap_or_default().to_owned()),
                "JSON" => break,
                other => {
                    return Err(Condition::unsupported(format!("a sync of {other}, as the schema {id} is,"))
                        .instead("a query with from_protobuf"));
                }
            }

            paths.extend(found["references"].as_array().into_iter().flatten().filter_map(|reference| {
                Some(format!(
                    "subjects/{}/versions/{}?deleted=true",
                    encoded(reference["subject"].as_str()?),
                    reference["version"].as_i64()?
                ))
            }));
        }
        Ok(Some(texts))
    }

    async fn get(&self, path: &str) -> Result<Option<Value>> {
        let failed = |state, what: String| {
            failure(
                "SCHEMA_REGISTRY_FAILED",
                state,
                redacted(&format!("the schema registry at {} {what}", self.url)),
            )
        };
        match self.server.as_ref().map_err(Clone::clone)?.call(&format!("{}/{path}", self.url), None).await {
            Ok((StatusCode::OK, found)) if found["schema"].is_string() => Ok(Some(found)),
            Ok((StatusCode::NOT_FOUND, error)) if error["error_code"] == SCHEMA_NOT_FOUND => Ok(None),
            Ok((status, _)) => Err(failed(
                "28000",
                format!("gives no schema ({status}); check {}", REGISTRY_OPTIONS.join(", ")),
            )),
            Err(error) => Err(failed("08001", format!("does not answer: {error}"))),
        }
    }
}
