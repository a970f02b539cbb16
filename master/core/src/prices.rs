//! The operator's price list.

use crate::usage::Spent;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

const KEYS: [&str; 4] = ["core-hour", "gib-hour", "shuffle-gib", "storage-gib"];
/// Prices are whole numbers of billionths, so that states compare.
const UNIT: f64 = 1e9;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Prices {
    pub currency: String,
    by_key: BTreeMap<String, u64>,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidPrice {
    #[error("{0:?} has no price\nhint: there are currency, {keys}", keys = KEYS.join(", "))]
    Unknown(String),
    #[error("{0}: expected a number from 0 to 1000000, like 0.04")]
    Number(String),
    #[error("currency: expected up to 8 letters or signs, like EUR")]
    Currency,
}

impl Prices {
    /// An empty value takes a price off the list.
    pub fn set(&mut self, key: &str, value: &str) -> Result<(), InvalidPrice> {
        match key {
            "currency"
                if value.chars().count() > 8
                    || !value.chars().all(|c| c.is_alphabetic() || "$€£¥₹".contains(c)) =>
            {
                return Err(InvalidPrice::Currency);
            }
            "currency" => value.clone_into(&mut self.currency),
            _ if !KEYS.contains(&key) => return Err(InvalidPrice::Unknown(key.chars().take(100).collect())),
            _ if value.is_empty() => drop(self.by_key.remove(key)),
            _ => {
                let price = value.parse::<f64>().ok().filter(|price| (0.0..=1e6).contains(price));
                let price = price.ok_or_else(|| InvalidPrice::Number(key.to_owned()))?;
                self.by_key.insert(key.to_owned(), (price * UNIT).round() as u64);
            }
        }
        Ok(())
    }

    /// All of it, as [`Self::set`] takes it.
    pub fn settings(&self) -> BTreeMap<String, String> {
        let prices = KEYS.iter().map(|key| ((*key).to_owned(), self.price(key).to_string()));
        prices.chain([("currency".to_owned(), self.currency.clone())]).collect()
    }

    fn price(&self, key: &str) -> f64 {
        self.by_key.get(key).map_or(0.0, |price| *price as f64 / UNIT)
    }

    pub fn cost(&self, spent: Spent) -> f64 {
        let gib = |bytes: u64| bytes as f64 / f64::from(1 << 30);
        let amounts = [
            spent.core_seconds() / 3600.0,
            spent.gib_seconds() / 3600.0,
            gib(spent.traffic.shuffle_bytes),
            gib(spent.traffic.storage_bytes),
        ];
        KEYS.iter().zip(amounts).map(|(key, amount)| self.price(key) * amount).sum()
    }
}

impl crate::ClusterState {
    pub fn prices(&self) -> Option<&Prices> {
        self.prices.as_ref()
    }
}
