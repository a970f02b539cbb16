//! Parses a text by a pattern, as Java's `SimpleDateFormat` does: numbers have any length, and anything may follow.
//!
//! It counts in the Julian calendar before 15 October 1582, and Spark then rebases the result. The lenient parser of CSV and
//! JSON is Apache's `FastDateFormat`.

use super::names::{ERAS, strip_generic_zone_name, strip_legacy_zone_name, strip_name};
use super::pattern::{Item, Pattern};
use super::pattern_parse::read_offset;
use super::{DAY, HOUR, MINUTE, SECOND, civil, parse::Moment, zone::Zone};
use firesteel_sources::columnar::gregorian_day;

/// 15 October 1582.
pub(super) const FIRST_GREGORIAN_DAY: i64 = -141_427;
/// Rebasing changes no later instant.
const YEAR_1900: i64 = -25_567 * DAY;

/// The fields of a text by their letters, in their order. Later ones decide.
#[derive(Default)]
struct Fields {
    values: Vec<(char, i64)>,
    has_short_year: bool,
    /// Whether `S` is a fraction of a second, and not a number of milliseconds.
    has_fraction: bool,
    /// With a name such as `PDT`, also whether it is that of summer time.
    zone: Option<(Zone, Option<bool>)>,
}

impl Fields {
    fn get(&self, letter: char) -> Option<i64> {
        self.values.iter().rev().find(|(known, _)| *known == letter).map(|(_, value)| *value)
    }

    /// Which of these letters came last.
    fn last(&self, letters: &str) -> Option<char> {
        self.values.iter().rev().map(|(letter, _)| *letter).find(|letter| letters.contains(*letter))
    }

    /// Days since 1970, with excess months and days carried over.
    fn days(&self) -> i64 {
        Some(self.days_in(civil::days))
            .filter(|days| *days >= FIRST_GREGORIAN_DAY && !self.is_of_short_year())
            .unwrap_or_else(|| self.days_in(julian_days))
    }

    /// The days of 1582 are counted without a gap.
    fn is_of_short_year(&self) -> bool {
        self.get('y') == Some(1582) && self.last("dD") == Some('D')
    }

    fn days_in(&self, days: fn(i64, i64, i64) -> i64) -> i64 {
        let of_era = |year: i64| if self.get('G') == Some(0) { 1 - year } else { year };
        let in_week = |first: i64, week: i64| {
            first - civil::weekday(first) % 7 + 7 * (week - 1) + self.get('u').unwrap_or(7) % 7
        };
        if let (Some('Y'), Some(year)) = (self.last("yY"), self.get('Y')) {
            return in_week(days(of_era(year), 1, 1), self.get('w').unwrap_or(1));
        }
        let year = of_era(self.get('y').unwrap_or(1970));
        let (new_year, first) = (days(year, 1, 1), days(year, self.get('M').unwrap_or(1), 1));
        let letter = self.last("dD").or(self.last("wWF")).or(self.last("u").map(|_| 'F')).unwrap_or('d');
        let value = self.get(letter).unwrap_or(1);
        match letter {
            'd' => first + value - 1,
            'D' => new_year + value - 1,
            'w' => in_week(new_year, value),
            'W' => in_week(first, value),
            _ => first + (self.get('u').unwrap_or(7) - civil::weekday(first)).rem_euclid(7) + 7 * (value - 1),
        }
    }

    fn local(&self) -> Option<i64> {
        let field = |letter| self.get(letter).unwrap_or(0);
        let hour = if self.last("HK") == Some('H') { field('H') } else { field('K') + 12 * field('a') };
        let time = hour * HOUR + field('m') * MINUTE + field('s') * SECOND + field('S');
        self.days().checked_mul(DAY)?.checked_add(time)
    }

    /// Whether every field has the value that it was given.
    fn agrees(&self, local: i64) -> bool {
        let (days, time) = (local.div_euclid(DAY), local.rem_euclid(DAY));
        let (year, month, day) = match civil::date(gregorian_day(days)) {
            // Only the Julian calendar has this leap day.
            (year, 3, 1) if gregorian_day(days + 1) == gregorian_day(days) => (year, 2, 29),
            date => date,
        };
        let new_year = if year <= 1582 { julian_days(year, 1, 1) } else { civil::days(year, 1, 1) };
        let by_week = self.last("yY") == Some('Y');
        self.values.iter().all(|(letter, value)| {
            let actual = match letter {
                'y' | 'M' | 'd' if by_week => *value,
                'y' if self.get('G') == Some(0) => 1 - year,
                'y' => year.max(1),
                'M' => month,
                'd' => day,
                'D' => days - new_year + 1,
                'u' => civil::weekday(days),
                'w' => civil::us_week(days).1,
                'W' => civil::us_week_of_month(days),
                'F' => (day - 1) / 7 + 1,
                'H' => time / HOUR,
                'K' => time / HOUR % 12,
                'a' => time / HOUR / 12,
                'm' => time / MINUTE % 60,
                's' => time / SECOND % 60,
                'S' => time % SECOND,
                _ => *value,
            };
            Some(actual) == self.get(*letter)
        })
    }
}

fn julian_days(year: i64, month: i64, day: i64) -> i64 {
    let centuries = (year + (month - 3).div_euclid(12)).div_euclid(100);
    civil::days(year, month, day) + centuries - centuries.div_euclid(4) - 2
}

/// The instant at which clocks show this. Twice shown: the second; never: as if they had not gone forward.
fn instant_in(zone: &Zone, local: i64) -> i64 {
    let [before, after] = [-DAY, DAY].map(|step| zone.legacy_offset(local.saturating_add(step)));
    let is_after = zone.legacy_offset(local.saturating_sub(after)) == after;
    local.saturating_sub(if is_after { after } else { before })
}

/// What Spark makes of an instant of the old calendar: the one at which clocks show the same in the new.
fn rebased(instant: i64, zone: &Zone) -> Option<Moment> {
    let offset = zone.legacy_offset(instant);
    let local = instant.checked_add(offset)?;
    if instant >= YEAR_1900 {
        return Some(Moment { local, zone: Some(Zone::Fixed(offset)), only_time: false });
    }
    let local = gregorian_day(local.div_euclid(DAY)).checked_mul(DAY)? + local.rem_euclid(DAY);
    Some(Moment { local, zone: None, only_time: false })
}

/// Two digits name a year of the century that began eighty years ago.
fn century_start() -> i64 {
    let now = std::time::SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs();
    civil::add_months((now / 86_400) as i64, -80 * 12) * DAY
}

fn is_numeric(item: Option<&Item>) -> bool {
    matches!(item, Some(Item::Field(letter, count)) if !"GEazZX".contains(*letter) && (!"ML".contains(*letter) || *count < 3))
}

impl Pattern {
    /// Without the session's zone, it reads a date.
    pub(super) fn read_legacy(&self, mut text: &str, session: Option<&Zone>) -> Option<Moment> {
        let mut fields = Fields { has_fraction: self.is_lenient && session.is_some(), ..Fields::default() };
        let (items, session) = (self.legacy_items.as_ref()?, session.unwrap_or(&Zone::UTC));
        for (at, item) in items.iter().enumerate() {
            text = match item {
                Item::Field(letter, count) if is_numeric(Some(item)) => {
                    let width = is_numeric(items.get(at + 1)).then_some(*count);
                    self.read_legacy_number((*letter, *count), width, text, &mut fields)?
                }
                Item::Field(letter @ ('z' | 'Z' | 'X'), count) => {
                    let (zone, is_summer, rest) = self.read_legacy_zone(*letter, *count, text, session)?;
                    fields.zone = Some((zone, is_summer));
                    rest
                }
                Item::Field(letter, _) => self.read_legacy_word(*letter, text, &mut fields)?,
                Item::Text(expected) => text.strip_prefix(expected.as_str())?,
                Item::Optional(_) => return None,
            };
        }
        if fields.has_short_year && fields.local()? < century_start() {
            fields
                .values
                .iter_mut()
                .filter(|(letter, _)| "yY".contains(*letter))
                .for_each(|(_, year)| *year += 100);
        }
        let local = fields.local()?;
        // The lenient parser takes a name for today's offset.
        let year = if self.is_lenient { 2037 } else { civil::date(local.div_euclid(DAY)).0 };
        let zone = match fields.zone {
            Some((zone, Some(is_summer))) => {
                let standard = zone.standard_offset(if year < 1900 { 2037 } else { year });
                Zone::Fixed(standard + i64::from(is_summer) * HOUR)
            }
            Some((zone, None)) => zone,
            None => *session,
        };

        // The strict parser refuses a time that the clocks have skipped.
        let instant = instant_in(&zone, local);
        (self.is_lenient || fields.agrees(instant.checked_add(zone.legacy_offset(instant))?)).then_some(())?;
        rebased(instant, session)
    }

    fn read_legacy_number<'a>(
        &self,
        (letter, count): (char, usize),
        width: Option<usize>,
        text: &'a str,
        fields: &mut Fields,
    ) -> Option<&'a str> {
        let field = match (width, self.is_lenient) {
            (Some(width), true) => &text[..text.floor_char_boundary(width)],
            (None, true) => text.trim_start_matches(|letter: char| letter.is_ascii_whitespace()),
            (Some(width), false) => text.get(..width)?.trim_start_matches([' ', '\t']),
            (None, false) => text.trim_start_matches([' ', '\t']),
        };
        let start = field.as_ptr().addr() - text.as_ptr().addr();
        let sign = usize::from(field.starts_with('-') && !self.is_lenient);
        let end = sign + field[sign..].bytes().take_while(u8::is_ascii_digit).count();
        let value =
            i64::from(field[..end].parse::<i32>().ok().filter(|value| value.unsigned_abs() < 1 << 30)?);
        // The lenient parser knows no week year.
        let letter = if self.is_lenient && letter == 'Y' { 'y' } else { letter };
        let within = |most: i64| (self.is_lenient || (1..=most).contains(&value)).then_some(value);
        fields.values.push(match letter {
            'y' | 'Y' if count <= 2 && if self.is_lenient { value < 100 } else { end == 2 && sign == 0 } => {
                fields.has_short_year = !self.is_lenient;
                let first = civil::date(century_start() / DAY).0;
                (letter, first + (value - first).rem_euclid(100))
            }
            'k' => ('H', if within(24)? == 24 { 0 } else { value }),
            'h' => ('K', if within(12)? == 12 { 0 } else { value }),
            'L' => ('M', value),
            'S' if fields.has_fraction => ('S', value * SECOND / 10i64.checked_pow(count as u32)?),
            'S' => ('S', value * 1_000),
            _ => (letter, value),
        });
        Some(&text[start + end..])
    }

    fn read_legacy_word<'a>(&self, letter: char, text: &'a str, fields: &mut Fields) -> Option<&'a str> {
        let either =
            |names: &[Vec<&str>; 2]| strip_name(text, &names[1]).or_else(|| strip_name(text, &names[0]));
        let (letter, first, (index, rest)) = match letter {
            'M' | 'L' => {
                ('M', 1, either(&self.names.months).or_else(|| either(&self.names.standalone_months))?)
            }
            'E' => ('u', 1, either(&self.names.weekdays)?),
            'a' if let Some(half) = strip_name(text, &self.names.am_pm) => ('a', 0, half),
            'a' => ('a', 0, strip_name(text, &["a", "p"]).filter(|_| self.is_lenient)?),
            _ => ('G', 0, strip_name(text, &ERAS[0])?),
        };
        fields.values.push((letter, index as i64 + first));
        Some(rest)
    }

    fn read_legacy_zone<'a>(
        &self,
        letter: char,
        count: usize,
        text: &'a str,
        session: &Zone,
    ) -> Option<(Zone, Option<bool>, &'a str)> {
        let text = if self.is_lenient { text } else { text.trim_start_matches([' ', '\t']) };
        let (zone, rest) = match (letter, count) {
            ('X', _) if text.starts_with('Z') => (Zone::UTC, &text[1..]),
            ('X', 1) => read_offset(text, "", 1..=1)?,
            ('X', 3) => read_offset(text, ":", 2..=2)?,
            _ if letter == 'X' || text.starts_with(['+', '-']) => read_offset(text, "", 2..=2)?,
            _ => match strip_name(text, &["GMT"]) {
                Some((_, rest)) if rest.starts_with(['+', '-']) => {
                    let end = rest.find(':')? + 3;
                    (Zone::find(rest.get(..end)?)?, &rest[end..])
                }
                _ if let Some((zone, is_summer, rest)) =
                    strip_legacy_zone_name(text, if self.is_lenient { &Zone::UTC } else { session }) =>
                {
                    return Some((zone, Some(is_summer), rest));
                }
                _ => {
                    let (zone, rest) = strip_generic_zone_name(text).filter(|_| self.is_lenient)?;
                    return Some((zone, Some(false), rest));
                }
            },
        };
        let offsets = if self.is_lenient { 1 - DAY..=DAY - 1 } else { -13 * HOUR..=14 * HOUR };
        offsets.contains(&zone.offset(0)).then_some((zone, None, rest))
    }
}
