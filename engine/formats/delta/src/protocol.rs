//! Table features: which of them can be read and written, and which protocol a table's metadata needs. Pure.

use crate::properties::{self, FEATURE, MIN_READER, MIN_WRITER};
use crate::{DeltaError, Metadata, Protocol, Result};
use serde_json::Value;
use std::collections::BTreeSet;

/// From these versions on, a protocol lists its features.
const LISTING: (i32, i32) = (3, 7);

/// The features that older protocols imply, with the reader and writer version that bring each.
const LEGACY: [(&str, i32, i32); 7] = [
    ("appendOnly", 1, 2),
    ("invariants", 1, 2),
    ("checkConstraints", 1, 3),
    ("changeDataFeed", 1, 4),
    ("generatedColumns", 1, 4),
    ("columnMapping", 2, 5),
    ("identityColumns", 1, 6),
];

/// The features that concern readers, as far as they are supported.
const READABLE: [&str; 11] = [
    "columnMapping",
    "deletionVectors",
    "timestampNtz",
    "typeWidening",
    "typeWidening-preview",
    "v2Checkpoint",
    "vacuumProtocolCheck",
    "variantShredding",
    "variantShredding-preview",
    "variantType",
    "variantType-preview",
];

/// `DROP FEATURE` leaves it. It restricts only the cleanup of the log.
pub(crate) const CHECKPOINT_PROTECTION: &str = "checkpointProtection";

/// Supported for writing, beside the readable and the legacy ones.
const WRITABLE: [&str; 6] = [
    "allowColumnDefaults",
    CHECKPOINT_PROTECTION,
    "clustering",
    "domainMetadata",
    "inCommitTimestamp",
    "rowTracking",
];

impl Protocol {
    pub fn features(&self) -> BTreeSet<&str> {
        let implied = LEGACY.iter().filter(|(_, reader, writer)| {
            self.min_writer_version < LISTING.1
                && *reader <= self.min_reader_version
                && *writer <= self.min_writer_version
        });
        let listed = self.reader_features.iter().chain(&self.writer_features).flatten().map(String::as_str);
        implied.map(|(name, ..)| *name).chain(listed).collect()
    }
}

pub(crate) fn check_readable(protocol: &Protocol, table: &str) -> Result<()> {
    let mut lacking = protocol.reader_features.clone().unwrap_or_default();
    lacking.retain(|feature| !READABLE.contains(&feature.as_str()));
    if protocol.min_reader_version > LISTING.0 {
        lacking.push(format!("reader version {}", protocol.min_reader_version));
    }
    if lacking.is_empty() {
        return Ok(());
    }
    let message = format!("{table} cannot be read: it needs {}, which is not supported", lacking.join(", "));
    Err(DeltaError::new("DELTA_UNSUPPORTED_FEATURES_FOR_READ", "56038", message))
}

pub fn check_writable(protocol: &Protocol, table: &str) -> Result<()> {
    let is_known = |name: &&str| {
        READABLE.contains(name) || WRITABLE.contains(name) || LEGACY.iter().any(|(legacy, ..)| legacy == name)
    };
    let unknown = protocol.features().into_iter().filter(|name| !is_known(name));

    let mut lacking: Vec<String> = unknown.map(str::to_owned).collect();
    if protocol.min_writer_version > LISTING.1 {
        lacking.push(format!("writer version {}", protocol.min_writer_version));
    }
    if lacking.is_empty() {
        return Ok(());
    }
    let message = format!(
        "{table} can be read but not written: it needs {}, which is not supported",
        lacking.join(", ")
    );
    Err(DeltaError::new("DELTA_UNSUPPORTED_FEATURES_FOR_WRITE", "56038", message))
}

/// The features that the table's properties and columns use.
fn required(metadata: &Metadata) -> BTreeSet<&'static str> {
    let by_properties = [
        ("appendOnly", properties::is_on(metadata, properties::APPEND_ONLY)),
        ("changeDataFeed", properties::is_on(metadata, properties::CHANGE_DATA_FEED)),
        ("checkConstraints", properties::constraints(metadata).next().is_some()),
        ("columnMapping", properties::column_mapping(metadata).is_some()),
        ("rowTracking", properties::is_on(metadata, properties::ROW_TRACKING)),
        ("deletionVectors", properties::is_on(metadata, properties::DELETION_VECTORS)),
        ("inCommitTimestamp", properties::is_on(metadata, properties::IN_COMMIT_TIMESTAMPS)),
        ("typeWidening", properties::is_on(metadata, properties::TYPE_WIDENING)),
        ("v2Checkpoint", properties::get(metadata, properties::CHECKPOINT_POLICY) == Some("v2")),
        ("variantShredding", properties::is_on(metadata, properties::VARIANT_SHREDDING)),
    ];
    let mut features =
        by_properties.into_iter().filter(|(_, is_used)| *is_used).map(|(name, _)| name).collect();
    add_features_of_type(&serde_json::from_str(&metadata.schema_string).unwrap_or_default(), &mut features);
    features
}

fn add_features_of_type(data_type: &Value, features: &mut BTreeSet<&'static str>) {
    match data_type.as_str() {
        Some("timestamp_ntz") => features.extend(["timestampNtz"]),
        Some("variant") => features.extend(["variantType"]),
        _ => {}
    }
    for part in ["elementType", "keyType", "valueType"].iter().filter_map(|part| data_type.get(part)) {
        add_features_of_type(part, features);
    }
    for field in data_type["fields"].as_array().into_iter().flatten() {
        let by_metadata = [
            ("CURRENT_DEFAULT", "allowColumnDefaults"),
            ("delta.generationExpression", "generatedColumns"),
            ("delta.identity.start", "identityColumns"),
            ("delta.invariants", "invariants"),
        ];
        let used = by_metadata.into_iter().filter(|(key, _)| field["metadata"].get(key).is_some());
        features
            .extend(used.map(|(_, name)| name).chain((field["nullable"] == false).then_some("invariants")));
        add_features_of_type(&field["type"], features);
    }
}

/// The lowest protocol that has all of `old` and all that the metadata needs. The properties that ask for versions and features are
/// taken out of the metadata, as they are not stored.
pub(crate) fn upgraded(old: Option<&Protocol>, metadata: &mut Metadata) -> Protocol {
    let new_table = Protocol { min_reader_version: 1, min_writer_version: 2, ..Protocol::default() };
    let old = old.unwrap_or(&new_table);
    let mut version =
        |key| metadata.configuration.remove(key).and_then(|text| text.parse().ok()).unwrap_or(1);
    let (mut reader, mut writer) =
        (version(MIN_READER).max(old.min_reader_version), version(MIN_WRITER).max(old.min_writer_version));
    let asked = metadata.configuration.extract_if(.., |key, _| key.to_lowercase().starts_with(FEATURE));
    let asked: Vec<String> =
        asked.filter_map(|(key, _)| Some(key.get(FEATURE.len()..)?.to_owned())).collect();
    let known = || READABLE.into_iter().chain(WRITABLE).chain(LEGACY.map(|(name, ..)| name));
    let spelt =
        asked.iter().map(|name| known().find(|known| known.eq_ignore_ascii_case(name)).unwrap_or(name));
    let mut features = old.features();
    for feature in spelt.chain(required(metadata).into_iter().map(|name| -> &str { name })) {
        // An older table may have the preview of a feature.
        if features.contains(format!("{feature}-preview").as_str()) || !features.insert(feature) {
            continue;
        }
        let legacy =
            LEGACY.iter().find(|(name, ..)| *name == feature).map(|(_, reader, writer)| (*reader, *writer));
        let needs = legacy.unwrap_or((if READABLE.contains(&feature) { LISTING.0 } else { 1 }, LISTING.1));
        (reader, writer) = (reader.max(needs.0), writer.max(needs.1));
    }
    if features.contains("rowTracking") {
        features.insert("domainMetadata");
    }
    if reader >= LISTING.0 {
        writer = writer.max(LISTING.1);
    }
    if (reader, writer) == (old.min_reader_version, old.min_writer_version) && features == old.features() {
        return old.clone();
    }
    let names = |only_readers: bool| {
        let names = features.iter().filter(|name| !only_readers || READABLE.contains(name));
        names.map(|name| (*name).to_owned()).collect()
    };
    Protocol {
        min_reader_version: reader,
        min_writer_version: writer,
        reader_features: (reader >= LISTING.0).then(|| names(true)),
        writer_features: (writer >= LISTING.1).then(|| names(false)),
    }
}
