//! Client mode beside a guarded warehouse. A user could change a driver on their own machine, so the masters get an application in
//! cluster mode. Only its client, the script or the shell, stays with `submit`, which leads its connections through the masters.

use crate::settings::REMOTE_CLIENT;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The driver's second socket. The SQL shell converses there, and a script's end is told there.
pub const CONTROL_SOCKET: &str = "control";

const SCRIPT: &str = "script";
const SHELL: &str = "shell";
const SPARK_SQL: &str = " of spark-sql";

/// What a driver in client mode would have been told by `submit`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RemoteClient {
    pub is_sql_shell: bool,
    pub is_spark_sql: bool,
}

impl RemoteClient {
    pub fn of(conf: &BTreeMap<String, String>) -> Option<Self> {
        let words = conf.get(REMOTE_CLIENT.about.name)?;
        Some(Self { is_sql_shell: words.starts_with(SHELL), is_spark_sql: words.ends_with(SPARK_SQL) })
    }

    pub fn add_to(self, conf: &mut BTreeMap<String, String>) {
        let kind = if self.is_sql_shell { SHELL } else { SCRIPT };
        let words = format!("{kind}{}", if self.is_spark_sql { SPARK_SQL } else { "" });
        conf.insert(REMOTE_CLIENT.about.name.to_owned(), words);
    }
}

/// How a script or a jar has ended.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScriptEnd {
    pub code: u8,
    /// The last line of its traceback.
    pub failure: Option<String>,
}

impl crate::ApplicationSpec {
    pub fn has_remote_client(&self) -> bool {
        RemoteClient::of(&self.conf).is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_driver_reads_what_submit_has_written() {
        assert_eq!(RemoteClient::of(&BTreeMap::new()), None);
        for (is_sql_shell, is_spark_sql) in [(false, false), (false, true), (true, false), (true, true)] {
            let (client, mut conf) = (RemoteClient { is_sql_shell, is_spark_sql }, BTreeMap::new());
            client.add_to(&mut conf);
            assert_eq!(RemoteClient::of(&conf), Some(client));
        }
    }
}
