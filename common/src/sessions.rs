//! Sessions of Spark Connect as applications: which one a session's id leads to, and what a client's words make of a new one.

use crate::settings::{self, About, InvalidSetting, Property, Reader};
use crate::submission::{InvalidSubmission, Submission};
use crate::{ApplicationKind, ApplicationSpec, Program, PySpark, nearest, pyspark};

/// A driver's own directory below its scratch directory, and the name of its socket for Spark Connect.
pub const SOCKET: [&str; 2] = [".firesteel", "session"];
/// On a worker, sockets lie in a directory whose name begins so and ends in a random number. Landlock keeps other applications from
/// listing that name, but not from connecting to a path that they know.
pub const SOCKETS: &str = "sockets-";
/// Tells a child process where they lie. Its arguments would tell everybody.
pub const SOCKETS_VARIABLE: &str = "FIRESTEEL_SOCKETS";

/// The header by which an admin's call is another user's. Masters that do not know it refuse a session with it, as an unknown setting.
pub const PROXY_USER: &str = "firesteel.proxy-user";

const CLONE_MARK: u128 = 0xc10e_c10e;
const CLONE_MARK_SHIFT: u32 = 96;
/// The bits that a clone has in common with the session that began its application.
const FAMILY: u128 = u64::MAX as u128;

/// The key of a session's submission: masters that are asked at once start one application.
pub fn key(id: u128) -> String {
    format!("session/{id:032x}")
}

/// The id of a session that a driver makes of another one. Masters hear nothing of it, so the id itself leads to the application.
pub fn clone_id(parent: u128, random: u128) -> u128 {
    let own = random & !FAMILY & ((1 << CLONE_MARK_SHIFT) - 1);
    CLONE_MARK << CLONE_MARK_SHIFT | own | parent & FAMILY
}

/// If `id` is a clone's: what the key of its application ends with.
pub fn clone_key_end(id: u128) -> Option<String> {
    (id >> CLONE_MARK_SHIFT == CLONE_MARK).then(|| format!("{:016x}", id & FAMILY))
}

/// Those that have flags of `submit` and mean something for a session.
const FLAGS: [&About; 8] = [
    &settings::NAME.about,
    &settings::QUEUE.about,
    &settings::DRIVER_MEMORY.about,
    &settings::DRIVER_CORES.about,
    &settings::EXECUTOR_MEMORY.about,
    &settings::EXECUTOR_CORES.about,
    &settings::EXECUTORS.about,
    &settings::TOTAL_CORES.about,
];

/// The setting that a parameter of an `sc://` address names. Parameters come as headers, so in lower case and among those of proxies.
pub fn parameter(name: &str, value: &str) -> Result<Option<Property>, InvalidSetting> {
    let origin = format!(";{name} in the address");
    let property =
        |key: &str| Some(Property { key: key.to_owned(), value: value.to_owned(), origin: origin.clone() });
    let flag = |about: &'static About| about.flag.trim_start_matches('-');
    let dashed = name.replace('_', "-");
    if let Some(about) = FLAGS.into_iter().find(|about| flag(about) == dashed) {
        return Ok(property(about.name));
    }
    if let Some((prefix @ ("spark" | "firesteel"), short)) = name.split_once('.') {
        let mut known =
            settings::ALL.iter().filter_map(|setting| setting.about().name.strip_prefix("firesteel."));
        let short = known.find(|known| known.eq_ignore_ascii_case(short)).unwrap_or(short);
        return Ok(property(&format!("{prefix}.{short}")));
    }
    match nearest(&dashed, FLAGS.into_iter().map(flag).chain(["session-id"])) {
        Some(meant) => {
            let hint = format!("did you mean {}?", meant.replace('-', "_"));
            Err(InvalidSetting::Unknown { origin, key: name.to_owned(), hint })
        }
        None => Ok(None),
    }
}

/// What somebody who types gets unless they say otherwise: no executor is held while they think.
pub fn interactive_defaults() -> Vec<Property> {
    vec![Property { origin: "built-in".to_owned(), ..Property::of(settings::DYNAMIC.about.name, "true") }]
}

/// The application of a new session. `builder`: what its first call sets, which counts before the `address`.
pub fn specification(
    id: &str,
    user: &str,
    mut builder: Vec<Property>,
    address: Vec<Property>,
) -> Result<ApplicationSpec, InvalidSubmission> {
    // The call itself brings all others to the driver, which checks them.
    builder.retain(|said| {
        said.key.starts_with("firesteel.")
            || settings::find(&said.key).is_some()
            || pyspark::our_name(&said.key).is_some()
    });
    let fixed = [(&settings::DEPLOY_MODE.about, "cluster"), (&settings::SUPERVISE.about, "false")];
    let fixed = fixed.map(|(about, value)| Property::of(about.name, value)).to_vec();
    let defaults =
        [interactive_defaults(), vec![Property::of(settings::NAME.about.name, "notebook")]].concat();
    let submission = Submission {
        kind: ApplicationKind::Program(Program {
            name: "session".to_owned(),
            arguments: Vec::new(),
            files: Vec::new(),
            pyspark: Some(PySpark { is_interactive: true, ..PySpark::default() }),
        }),
        resource: format!("session_id={id}"),
        user: user.to_owned(),
        layers: vec![fixed, builder.clone(), address, defaults],
        ..Submission::default()
    };
    let mut spec = submission.resolve()?.spec;
    // The driver would take these for news that come too late.
    let is_decided = |said: &Property| {
        said.key.starts_with("spark.")
            && settings::find(&said.key).is_some_and(|setting| setting.about().reader == Reader::Submission)
    };
    spec.conf.extend(builder.into_iter().filter(is_decided).map(|said| (said.key, said.value)));
    Ok(spec)
}

impl ApplicationSpec {
    /// Whether it is a session that its client reaches through the masters.
    pub fn is_session(&self) -> bool {
        self.kind.is_interactive() && self.deploy_mode == crate::DeployMode::Cluster
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn spec(
        builder: &[(&str, &str)],
        address: &[(&str, &str)],
    ) -> Result<ApplicationSpec, InvalidSubmission> {
        let builder = builder.iter().map(|(key, value)| Property::of(key, value)).collect();
        let address = address.iter().filter_map(|(name, value)| parameter(name, value).transpose());
        specification("1", "ana", builder, address.collect::<Result<_, _>>()?)
    }

    #[test]
    fn the_builder_counts_before_the_address() {
        let builder = [("spark.app.name", "b"), ("spark.submit.deployMode", "client"), ("own", "1")];
        let address = [
            ("name", "a"),
            ("queue", "etl"),
            ("executor_memory", "2g"),
            ("num-executors", "3"),
            ("spark.dynamicallocation.maxexecutors", "5"),
            ("user-agent", "grpc"),
        ];
        let spec = spec(&builder, &address).unwrap();
        assert!(spec.is_session() && spec.is_elastic() && !spec.conf.contains_key("own"));
        assert_eq!((spec.name.as_str(), spec.queue.as_str(), spec.executor.memory_mib), ("b", "etl", 2048));
        assert_eq!(spec.said(&settings::DYNAMIC_MAX), "5");
        assert_eq!(spec.said(&settings::DYNAMIC_INITIAL), "3");
    }

    #[test]
    fn what_is_mistyped_is_refused() {
        for (builder, address, words) in [
            (None, Some(("qeue", "etl")), "did you mean queue?"),
            (None, Some(("sessionid", "1")), "did you mean session_id?"),
            (None, Some((PROXY_USER, "bob")), "is not a setting"),
            (None, Some(("driver_memory", "much")), ";driver_memory in the address"),
            (Some(("firesteel.session.timout", "1h")), None, "did you mean firesteel.session.timeout?"),
        ] {
            let refused = spec(builder.as_slice(), address.as_slice()).unwrap_err().to_string();
            assert!(refused.contains(words), "{refused}");
        }
    }

    #[test]
    fn a_clone_of_a_clone_leads_to_the_first_session() {
        let first = 0x1234_5678_9abc_4def_8123_4567_89ab_cdef;
        let second = clone_id(clone_id(first, u128::MAX), 7 << 64);
        assert!(key(first).ends_with(&clone_key_end(second).unwrap()));
        assert_eq!(clone_key_end(first), None);
    }
}
