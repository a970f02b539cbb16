//! Labels and custom resources: what the operator says of this machine, and what a process that is granted some of it may open.

use firesteel_common::placement::{Addresses, Equipment, is_resource_name, is_word};
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

const PATIENCE: Duration = Duration::from_secs(30);
/// NVIDIA's driver is spoken to through these, whichever card is used.
const GPU_CONTROLS: [&str; 3] = ["/dev/nvidiactl", "/dev/nvidia-uvm", "/dev/nvidia-uvm-tools"];

#[derive(Debug, thiserror::Error)]
#[error("--resource {name}={}: {reason}", .script.display())]
pub struct DiscoveryError {
    name: String,
    script: PathBuf,
    reason: String,
}

/// What a discovery script prints: Spark's form, and `devices` besides.
#[derive(Deserialize)]
struct Discovered {
    name: String,
    addresses: BTreeSet<String>,
    #[serde(default)]
    devices: BTreeMap<String, Vec<PathBuf>>,
}

/// The custom resources of this machine: by kind and address, the device files of each unit.
#[derive(Debug, Default)]
pub struct Inventory(BTreeMap<String, BTreeMap<String, Vec<PathBuf>>>);

impl Inventory {
    /// Runs each kind's script.
    pub async fn discover(scripts: &BTreeMap<String, PathBuf>) -> Result<Self, DiscoveryError> {
        let mut inventory = Self::default();
        for (name, script) in scripts {
            let units = run(script).await.and_then(|printed| units(name, &printed));
            let units = units.map_err(|reason| DiscoveryError {
                name: name.clone(),
                script: script.clone(),
                reason,
            })?;
            inventory.0.insert(name.clone(), units);
        }
        Ok(inventory)
    }

    pub fn addresses(&self) -> Addresses {
        self.0.iter().map(|(name, units)| (name.clone(), units.keys().cloned().collect())).collect()
    }

    /// The device files of granted units, without links. Only the inventory names files: a master cannot.
    pub fn devices(&self, granted: &Addresses) -> BTreeSet<PathBuf> {
        let units = granted.iter().flat_map(|(name, addresses)| {
            addresses.iter().filter_map(|address| self.0.get(name)?.get(address))
        });
        let real = units.flatten().filter_map(|path| path.canonicalize().ok());
        real.filter(|path| path.starts_with("/dev") && !path.is_dir()).collect()
    }
}

/// `FIRESTEEL_RESOURCE_GPU=0,1`
pub fn environment(granted: &Addresses) -> impl Iterator<Item = (String, String)> {
    granted.iter().map(|(name, addresses)| {
        (
            format!("FIRESTEEL_RESOURCE_{}", name.to_ascii_uppercase()),
            addresses.iter().map(String::as_str).collect::<Vec<_>>().join(","),
        )
    })
}

async fn run(script: &Path) -> Result<Vec<u8>, String> {
    let mut command = tokio::process::Command::new(Path::new(".").join(script));
    let output =
        tokio::time::timeout(PATIENCE, command.stdin(Stdio::null()).kill_on_drop(true).output()).await;
    let output = output
        .map_err(|_| format!("it has not ended within {} s", PATIENCE.as_secs()))?
        .map_err(|error| error.to_string())?;
    match output.status.success() {
        true => Ok(output.stdout),
        false => Err(format!(
            "{} {}",
            output.status,
            String::from_utf8_lossy(&output.stderr).lines().last().unwrap_or_default()
        )),
    }
}

fn units(name: &str, printed: &[u8]) -> Result<BTreeMap<String, Vec<PathBuf>>, String> {
    let mut found: Discovered = serde_json::from_slice(printed)
        .map_err(|error| format!("what it prints is not understood: {error}"))?;
    if found.name != name {
        return Err(format!("it has discovered {:?}", found.name));
    }
    if !(Equipment { resources: [(found.name, found.addresses.clone())].into(), ..Equipment::default() })
        .is_valid()
    {
        return Err("addresses are words of letters, digits and -_./:, at most 256".to_owned());
    }
    let with_devices = |address: String| {
        let devices = found.devices.remove(&address).unwrap_or_else(|| match name {
            _ if address.starts_with("/dev/") => vec![address.clone().into()],
            "gpu" => GPU_CONTROLS
                .iter()
                .map(PathBuf::from)
                .chain([format!("/dev/nvidia{address}").into()])
                .collect(),
            _ => Vec::new(),
        });
        (address, devices)
    };
    Ok(found.addresses.into_iter().map(with_devices).collect())
}

pub(crate) fn parse_label(text: &str) -> Result<(String, String), String> {
    match text.trim().split_once('=').unwrap_or((text.trim(), "")) {
        (name, value) if is_word(name) && (value.is_empty() || is_word(value)) => {
            Ok((name.to_owned(), value.to_owned()))
        }
        _ => Err("expected NAME or NAME=VALUE, of letters, digits and -_./:".to_owned()),
    }
}

pub(crate) fn parse_resource(text: &str) -> Result<(String, PathBuf), String> {
    let pair = text.split_once('=').filter(|(name, script)| is_resource_name(name) && !script.is_empty());
    pair.map(|(name, script)| (name.to_owned(), script.into()))
        .ok_or_else(|| "expected a name in lower case and a script, as in gpu=./gpus.sh".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_unit_opens_its_own_devices_and_nothing_else() {
        let printed = br#"{"name": "x", "addresses": ["/dev/zero", "b", "c"], "devices": {"b": ["/dev/null", "/etc/passwd", "/dev/shm"]}}"#;
        let inventory = Inventory([("x".to_owned(), units("x", printed).unwrap())].into());
        let devices = |address: &str| {
            Vec::from_iter(inventory.devices(&[("x".to_owned(), [address.to_owned()].into())].into()))
        };
        assert_eq!(
            (devices("/dev/zero"), devices("b")),
            (vec!["/dev/zero".into()], vec!["/dev/null".into()])
        );
        assert!(devices("c").is_empty() && devices("/dev/full").is_empty());
        assert!(
            units("gpu", br#"{"name": "gpu", "addresses": ["1"]}"#).unwrap()["1"]
                .contains(&"/dev/nvidia1".into())
        );
        for bad in [&b"0,1"[..], printed, br#"{"name": "gpu", "addresses": ["a b"]}"#] {
            assert!(units("gpu", bad).is_err());
        }
    }
}
