//! The patterns of dates and times that the options and the session give a read or a write.

use crate::{Files, instants, options};
pub use firesteel_spark_functions::formats::clock::{Clock, Patterns};
use firesteel_spark_functions::time::pattern::ParserPolicy;
use firesteel_spark_tree::{Condition, Options};

pub fn given(options: &Options, files: &Files<'_>) -> Result<Patterns, Condition> {
    let zone = options::time_zone(options, files.session);
    if instants::zone(&zone).is_none() {
        return Err(options::invalid(format!("{zone} is no time zone")));
    }

    let patterns = Patterns::of(options, zone, files.session.now, ParserPolicy::of(files.session));
    Ok(Patterns { infers_ntz: files.infers_ntz(), ..patterns })
}

/// The value of a setting that has no default.
pub fn fallback(files: &Files<'_>, key: &str) -> Option<bool> {
    files.settings.contains_key(key).then(|| files.flag(key, false))
}
