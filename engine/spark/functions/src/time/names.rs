//! Names of months, weekdays and time zones, as Java has them.

use super::zone::Zone;
use std::collections::HashMap;
use std::sync::LazyLock;

/// The names of one locale. Each pair is short, then long.
#[derive(Debug)]
pub(crate) struct Names {
    locales: &'static str,
    pub months: [Vec<&'static str>; 2],
    pub standalone_months: [Vec<&'static str>; 2],
    /// From Monday.
    pub weekdays: [Vec<&'static str>; 2],
    pub am_pm: Vec<&'static str>,
}

pub(super) const ERAS: [[&str; 2]; 2] = [["BC", "AD"], ["Before Christ", "Anno Domini"]];

fn rows(table: &'static str) -> impl Iterator<Item = Vec<&'static str>> {
    table.lines().filter(|line| !line.starts_with('#')).map(|line| line.split('\t').collect())
}

static LOCALES: LazyLock<Vec<Names>> = LazyLock::new(|| {
    let names = |row: Vec<&'static str>| {
        let list = |at: usize| row[at].split('|').collect::<Vec<_>>();
        let standalone = |at: usize| list(if row[at].is_empty() { at - 2 } else { at });
        Names {
            locales: row[0],
            months: [list(1), list(2)],
            standalone_months: [standalone(3), standalone(4)],
            weekdays: [list(5), list(6)],
            am_pm: list(7),
        }
    };
    rows(include_str!("../../data/locales.tsv")).map(names).collect()
});

impl Names {
    pub fn english() -> &'static Self {
        &LOCALES[0]
    }

    /// `locale` is a language tag, as `de-AT`.
    pub fn of(locale: &str) -> Option<&'static Self> {
        LOCALES.iter().find(|names| names.locales.split(' ').any(|tag| tag.eq_ignore_ascii_case(locale)))
    }
}

/// The index of the longest of `names` that a text begins with, in any case, and the rest of the text.
pub(super) fn strip_name<'a>(text: &'a str, names: &[&str]) -> Option<(usize, &'a str)> {
    let begins = |name: &str| {
        text.get(..name.len()).is_some_and(|start| {
            start.eq_ignore_ascii_case(name)
                || !name.is_ascii() && start.to_lowercase() == name.to_lowercase()
        })
    };
    let found = names.iter().enumerate().filter(|(_, name)| begins(name));
    found.max_by_key(|(_, name)| name.len()).map(|(index, name)| (index, &text[name.len()..]))
}

#[derive(Default)]
struct ZoneNames {
    /// Short standard, short summer, long standard, long summer.
    of_zone: HashMap<&'static str, Vec<&'static str>>,
    names: Vec<&'static str>,
    /// For each of `names`: its zone.
    meanings: Vec<&'static str>,
    /// The same for the legacy parsers, which take the first zone that has it; and whether it names summer time.
    legacy_meanings: Vec<(&'static str, bool)>,
}

static ZONES: LazyLock<ZoneNames> = LazyLock::new(|| {
    let mut all = ZoneNames::default();
    for row in rows(include_str!("../../data/zone_names.tsv")) {
        let (names, mut parsed_as) = (row[0].split('|').collect::<Vec<_>>(), "");
        for (at, (name, zone)) in names.iter().zip(row[1].split('|')).enumerate() {
            parsed_as = if zone.is_empty() { parsed_as } else { zone };
            if !name.is_empty() && !all.names.contains(name) {
                all.names.push(name);
                all.meanings.push(parsed_as);
                all.legacy_meanings.push((row[2].split(' ').next().unwrap_or_default(), at % 2 == 1));
            }
        }
        all.of_zone.extend(row[2].split(' ').map(|zone| (zone, names.clone())));
    }
    all
});

/// `PDT` or `Pacific Daylight Time`, if the zone with this id has names.
pub(super) fn zone_name(id: &str, is_long: bool, is_summer: bool) -> Option<&'static str> {
    ZONES
        .of_zone
        .get(id)?
        .get(2 * usize::from(is_long) + usize::from(is_summer))
        .copied()
        .filter(|name| !name.is_empty())
}

/// The region with this id, in any case.
pub(super) fn region(id: &str) -> Option<Zone> {
    Zone::find(id).or_else(|| Zone::find(ZONES.of_zone.keys().find(|known| known.eq_ignore_ascii_case(id))?))
}

/// Names that do not say whether it is summer.
pub(super) fn strip_generic_zone_name(text: &str) -> Option<(Zone, &str)> {
    const NAMES: [&str; 8] =
        ["ET", "Eastern Time", "CT", "Central Time", "MT", "Mountain Time", "PT", "Pacific Time"];
    const ZONES: [&str; 4] = ["America/New_York", "America/Chicago", "America/Denver", "America/Los_Angeles"];
    let (index, rest) = strip_name(text, &NAMES)?;
    Some((Zone::find(ZONES[index / 2])?, rest))
}

/// The zone whose name a text begins with, and the rest of the text.
pub(super) fn strip_zone_name(text: &str) -> Option<(Zone, &str)> {
    let (index, rest) = strip_name(text, &ZONES.names)?;
    Some((Zone::find(ZONES.meanings[index])?, rest))
}

/// The same for the legacy parsers, and whether it is the name of summer time. The session's zone has the first claim to a name.
pub(super) fn strip_legacy_zone_name<'a>(text: &'a str, session: &Zone) -> Option<(Zone, bool, &'a str)> {
    let (index, rest) = strip_name(text, &ZONES.names)?;
    let own = ZONES.of_zone.get(session.id("").as_str());
    if let Some(at) = own.and_then(|own| own.iter().position(|name| *name == ZONES.names[index])) {
        return Some((*session, at % 2 == 1, rest));
    }

    let (zone, is_summer) = ZONES.legacy_meanings[index];
    Some((Zone::find(zone)?, is_summer, rest))
}
