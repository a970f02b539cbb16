//! Dynamic allocation: within which bounds, and how fast, an application's executors follow its work.

use crate::ApplicationSpec;
use crate::settings::{self, InvalidSetting};
use std::collections::BTreeMap;
use std::time::Duration;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Allocation {
    pub min: u32,
    pub max: u32,
    /// What it begins with, also after it has given all back; one at least.
    pub initial: u32,
    pub idle_timeout: Duration,
    /// Tasks that wait for so long bring more executors.
    pub backlog_timeout: Duration,
}

impl Allocation {
    /// `None` unless it is switched on.
    pub fn of(conf: &BTreeMap<String, String>) -> Result<Option<Self>, InvalidSetting> {
        if !settings::DYNAMIC.read(conf)? {
            return Ok(None);
        }
        let min = settings::DYNAMIC_MIN.read(conf)?.max(settings::GANG.given(conf)?.unwrap_or(0));
        let max = settings::DYNAMIC_MAX.read(conf)?;
        let initial = settings::DYNAMIC_INITIAL.given(conf)?.unwrap_or(0).max(min).max(1);
        if initial > max {
            return Err(InvalidSetting::Range {
                name: settings::DYNAMIC_MAX.about.name,
                max,
                least: initial,
            });
        }
        let (idle_timeout, backlog) =
            (settings::DYNAMIC_IDLE.read(conf)?, settings::DYNAMIC_BACKLOG.read(conf)?);
        Ok(Some(Self { min, max, initial, idle_timeout, backlog_timeout: backlog }))
    }
}

impl ApplicationSpec {
    pub fn is_elastic(&self) -> bool {
        self.said(&settings::DYNAMIC).eq_ignore_ascii_case("true")
    }

    /// Makes the number of executors that it is submitted for agree with its settings. `is_said`: somebody has named that number.
    pub(crate) fn settle_executors(&mut self, is_said: bool) -> Result<(), InvalidSetting> {
        let (target, gang) = (self.executor_target(), settings::GANG.given(&self.conf)?.unwrap_or(0));
        let is_total = matches!(self.executors, crate::ExecutorCount::TotalCores(_));
        if is_total && self.is_elastic() {
            // As in Spark, spark.cores.max is a ceiling then.
            let max = settings::DYNAMIC_MAX.read(&self.conf)?.min(target.max(1));
            self.conf.insert(settings::DYNAMIC_MAX.about.name.to_owned(), max.to_string());
        }
        if self.kind.is_interactive() && self.is_elastic() && !is_total {
            // It begins without executors, so what it was submitted for is what a query asks for first.
            let initial = target.min(settings::DYNAMIC_MAX.read(&self.conf)?);
            self.conf.entry(settings::DYNAMIC_INITIAL.about.name.to_owned()).or_insert(initial.to_string());
        }
        let count = match Allocation::of(&self.conf)? {
            Some(Allocation { initial, max, .. }) if is_said && !is_total => target.clamp(initial, max),
            Some(allocation) => allocation.initial,
            None if gang <= target => return Ok(()),
            None if is_said => {
                return Err(InvalidSetting::Range {
                    name: "the number of executors",
                    max: target,
                    least: gang,
                });
            }
            None => gang,
        };
        self.executors = crate::ExecutorCount::Exactly(count);
        Ok(())
    }
}
