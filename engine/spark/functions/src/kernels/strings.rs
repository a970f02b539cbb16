//! Text. Positions and lengths count characters, from 1; of bytes they count those.

use crate::call::{Call, rows};
use crate::error::Result;
use arrow::array::{Array, ArrayRef, AsArray, StringArray};

/// The bytes at which characters `from` to `to` (from 0) of a text stand.
fn slice(text: &str, from: i64, to: i64) -> &str {
    if to <= from || to <= 0 {
        return "";
    }
    let at = |n: i64| {
        let n = usize::try_from(n).unwrap_or(0);
        if text.is_ascii() {
            n.min(text.len())
        } else {
            text.char_indices().nth(n).map_or(text.len(), |(at, _)| at)
        }
    };
    &text[at(from)..at(to)]
}

fn length(text: &str) -> i64 {
    if text.is_ascii() { text.len() as i64 } else { text.chars().count() as i64 }
}

/// Where `substring(…, position, length)` begins and ends.
fn bounds(position: i32, length: i32, size: i64) -> (i64, i64) {
    let start = match position {
        1.. => i64::from(position) - 1,
        0 => 0,
        _ => size + i64::from(position),
    };
    (start, start + i64::from(length))
}

pub(crate) fn substring(call: &Call<'_>) -> Result<ArrayRef> {
    if call.is_text(0) {
        return rows!(call.texts, |s: text, position: int, count: int| {
            let size = if position < 0 { length(s) } else { 0 };
            let (from, to) = bounds(position, count, size);
            Ok(Some(slice(s, from, to)))
        });
    }
    rows!(call.octets, |s: bytes, position: int, count: int| {
        let size = s.len() as i64;
        let (from, to) = bounds(position, count, size);
        let (from, to) = (from.clamp(0, size) as usize, to.clamp(0, size) as usize);
        Ok(Some(s.get(from..to).unwrap_or_default()))
    })
}

pub(crate) fn left(call: &Call<'_>) -> Result<ArrayRef> {
    if !call.is_text(0) {
        return rows!(call.octets, |bytes: bytes, count: int| {
            Ok(Some(&bytes[..usize::try_from(count).unwrap_or(0).min(bytes.len())]))
        });
    }
    rows!(call.texts, |s: text, count: int| Ok(Some(slice(s, 0, count.into()))))
}

pub(crate) fn right(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.texts, |s: text, count: int| {
        let size = length(s);
        Ok(Some(if count <= 0 { "" } else { slice(s, (size - i64::from(count)).max(0), size) }))
    })
}

/// What `lpad` and `rpad` put beside a text, and what is left of that.
fn padding<'a>(text: &'a str, size: i32, pad: &str) -> (&'a str, impl Iterator<Item = char>) {
    let missing = usize::try_from(i64::from(size) - length(text)).unwrap_or(0);
    (if missing == 0 { slice(text, 0, size.into()) } else { text }, pad.chars().cycle().take(missing))
}

fn padded(call: &Call<'_>, before: bool) -> Result<ArrayRef> {
    rows!(call.octets, |bytes: bytes, size: int, pad: bytes| {
        let size = usize::try_from(size).unwrap_or(0);
        let missing = if pad.is_empty() { 0 } else { size.saturating_sub(bytes.len()) };
        let padding: Vec<u8> = pad.iter().copied().cycle().take(missing).collect();
        let kept = &bytes[..bytes.len().min(size)];
        Ok(Some(if before { [&padding, kept].concat() } else { [kept, &padding].concat() }))
    })
}

pub(crate) fn lpad(call: &Call<'_>) -> Result<ArrayRef> {
    if !call.is_text(0) {
        return padded(call, true);
    }
    rows!(call.written(out), |s: text, size: int, pad: text| {
        let (kept, padding) = padding(s, size, pad);
        out.extend(padding);
        out.push_str(kept);
        Ok(Some(()))
    })
}

pub(crate) fn rpad(call: &Call<'_>) -> Result<ArrayRef> {
    if !call.is_text(0) {
        return padded(call, false);
    }
    rows!(call.written(out), |s: text, size: int, pad: text| {
        let (kept, padding) = padding(s, size, pad);
        out.push_str(kept);
        out.extend(padding);
        Ok(Some(()))
    })
}

pub(crate) fn trim_both(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.texts, |s: text, set: text| Ok(Some(s.trim_matches(|c| set.contains(c)))))
}

pub(crate) fn trim_start(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.texts, |s: text, set: text| Ok(Some(s.trim_start_matches(|c| set.contains(c)))))
}

pub(crate) fn trim_end(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.texts, |s: text, set: text| Ok(Some(s.trim_end_matches(|c| set.contains(c)))))
}

/// The position of `part` from character `start` on, or 0.
fn find(part: &str, text: &str, start: i32) -> i32 {
    if start < 1 {
        return 0;
    }
    if part.is_empty() {
        return 1;
    }
    let before = slice(text, 0, i64::from(start) - 1);
    if i64::from(start) > length(text) + 1 {
        return 0;
    }
    match text[before.len()..].find(part) {
        Some(at) => (length(&text[..before.len() + at]) + 1) as i32,
        None => 0,
    }
}

/// `instr(text, part, start, occurrence)`: a negative start counts from the end, and looks backwards.
pub(crate) fn instr(call: &Call<'_>) -> Result<ArrayRef> {
    let (texts, parts, starts, counts) = (call.text(0)?, call.text(1)?, call.int(2).ok(), call.int(3).ok());
    call.ints(|row| {
        let [start, count] =
            [&starts, &counts].map(|given| given.as_ref().map_or(Some(1), |given| given.get(row)));
        let (Some(text), Some(part), Some(start), Some(count)) =
            (texts.get(row), parts.get(row), start, count)
        else {
            return Ok(None);
        };
        if count < 1 {
            return Err(crate::error::invalid_parameter(
                "OCCURRENCE",
                "instr",
                "occurrence",
                &count.to_string(),
            )
            .into());
        }
        let places = text.char_indices().map(|(at, _)| at);
        let is_there = |at: &usize| text[*at..].starts_with(part);
        let found = match (start, count as usize - 1) {
            (1, 0) => text.find(part),
            (0, _) => None,
            (1.., nth) => places.skip(start as usize - 1).filter(is_there).nth(nth),
            (_, nth) => places.rev().skip(start.unsigned_abs() as usize - 1).filter(is_there).nth(nth),
        };
        Ok(Some(found.map_or(0, |at| text[..at].chars().count() as i32 + 1)))
    })
}

/// A start that is NULL finds nothing.
pub(crate) fn locate(call: &Call<'_>) -> Result<ArrayRef> {
    let (parts, texts, starts) = (call.text(0)?, call.text(1)?, call.int(2)?);
    call.ints(|row| {
        Ok(starts.get(row).map_or(Some(0), |start| Some(find(parts.get(row)?, texts.get(row)?, start))))
    })
}

pub(crate) fn char_length(call: &Call<'_>) -> Result<ArrayRef> {
    let is_ascii = |texts: &StringArray| {
        texts.values()[texts.offsets()[0] as usize..texts.offsets()[texts.len()] as usize].is_ascii()
    };
    if !call.column(0)?.array.as_string_opt().is_none_or(is_ascii) {
        return rows!(call.ints, |s: text| Ok(Some(length(s) as i32)));
    }
    octet_length(call)
}

pub(crate) fn octet_length(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.ints, |s: bytes| Ok(Some(s.len() as i32)))
}

pub(crate) fn bit_length(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.ints, |s: bytes| Ok(Some(s.len() as i32 * 8)))
}

pub(crate) fn contains(call: &Call<'_>) -> Result<ArrayRef> {
    let mut finder = memchr::memmem::Finder::new(b"");
    rows!(call.booleans, |s: bytes, part: bytes| {
        if finder.needle() != part {
            finder = memchr::memmem::Finder::new(part);
        }
        Ok(Some(finder.find(s).is_some()))
    })
}

pub(crate) fn starts_with(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.booleans, |s: bytes, part: bytes| Ok(Some(s.starts_with(part))))
}

pub(crate) fn ends_with(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.booleans, |s: bytes, part: bytes| Ok(Some(s.ends_with(part))))
}

/// Words begin behind blanks.
pub(crate) fn initcap(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.written(out), |s: text| {
        if s.is_ascii() {
            let cased = |(before, c): (char, char)| {
                if before == ' ' { c.to_ascii_uppercase() } else { c.to_ascii_lowercase() }
            };
            out.extend(" ".chars().chain(s.chars()).zip(s.chars()).map(cased));
            return Ok(Some(()));
        }
        // The capital is made of the first letter as it is given: the small İ is two characters.
        let (lower, mut first) = (s.to_lowercase(), true);
        let mut lower = lower.chars();
        for c in s.chars() {
            let small = lower.by_ref().take(c.to_lowercase().len());
            if first {
                small.for_each(drop);
                let mut upper = c.to_uppercase();
                out.extend(upper.next());
                out.extend(upper.flat_map(char::to_lowercase))
            } else {
                out.extend(small)
            }
            first = c == ' ';
        }
        Ok(Some(()))
    })
}

pub(crate) fn repeat(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.texts, |s: text, count: int| Ok(Some(s.repeat(usize::try_from(count).unwrap_or(0)))))
}

pub(crate) fn space(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.texts, |count: int| Ok(Some(" ".repeat(usize::try_from(count).unwrap_or(0)))))
}

/// Nothing is replaced by nothing else.
pub(crate) fn replace(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.texts, |s: text, part: text, by: text| {
        Ok(Some(if part.is_empty() { s.to_owned() } else { s.replace(part, by) }))
    })
}

pub(crate) fn translate(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.written(out), |s: text, from: text, to: text| {
        let change = |c: char| match from.chars().position(|known| known == c) {
            Some(at) => to.chars().nth(at),
            None => Some(c),
        };
        out.extend(s.chars().filter_map(change));
        Ok(Some(()))
    })
}

pub(crate) fn overlay(call: &Call<'_>) -> Result<ArrayRef> {
    let is_text = call.is_text(0);
    rows!(call.octets, |s: bytes, by: bytes, position: int, count: int| {
        // Where characters begin; each byte is one in bytes.
        let starts = |bytes: &[u8]| {
            (0..bytes.len()).filter(|at| !is_text || bytes[*at] & 0xC0 != 0x80).collect::<Vec<_>>()
        };
        let (places, count) = (starts(s), if count < 0 { starts(by).len() as i32 } else { count });
        let offset = |n: i64| places.get(n.max(0) as usize).copied().unwrap_or(s.len());
        let (rest, _) = bounds(position.saturating_add(count), 0, places.len() as i64);
        Ok(Some([&s[..offset(i64::from(position) - 1)], by, &s[offset(rest)..]].concat()))
    })
}

pub(crate) fn ascii(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.ints, |s: text| Ok(Some(s.chars().next().map_or(0, |c| c as i32))))
}

pub(crate) fn chr(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.texts, |code: long| {
        let letter = char::from((code & 0xff) as u8);
        Ok(Some(if code < 0 { String::new() } else { letter.to_string() }))
    })
}

pub(crate) fn substring_index(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.texts, |s: text, delimiter: text, count: int| {
        let wanted = count.unsigned_abs() as usize;
        if delimiter.is_empty() || wanted == 0 {
            return Ok(Some(""));
        }
        // Delimiters may overlap.
        let mut places = s.char_indices().map(|(at, _)| at).filter(|at| s[*at..].starts_with(delimiter));
        let found = match count {
            1.. => places.nth(wanted - 1).map(|at| &s[..at]),
            _ => places.nth_back(wanted - 1).map(|at| &s[at + delimiter.len()..]),
        };
        Ok(Some(found.unwrap_or(s)))
    })
}

pub(crate) fn split_part(call: &Call<'_>) -> Result<ArrayRef> {
    let mut parts = Vec::new();
    rows!(call.texts, |s: text, delimiter: text, part: int| {
        parts.clear();
        if delimiter.is_empty() {
            parts.push(s)
        } else {
            parts.extend(s.split(delimiter))
        }
        let at = match part {
            0 => return Err(crate::error::index_of_zero()),
            1.. => part as usize - 1,
            _ => match parts.len().checked_sub(part.unsigned_abs() as usize) {
                Some(at) => at,
                None => return Ok(Some("")),
            },
        };
        Ok(Some(parts.get(at).copied().unwrap_or_default()))
    })
}

pub(crate) fn find_in_set(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.ints, |wanted: text, all: text| {
        let found = (!wanted.contains(',')).then(|| all.split(',').position(|one| one == wanted)).flatten();
        Ok(Some(found.map_or(0, |at| at as i32 + 1)))
    })
}

/// Texts or bytes one behind the other.
pub(crate) fn concat(call: &Call<'_>) -> Result<ArrayRef> {
    if let Ok(texts) = (0..call.columns.len()).map(|at| call.text(at)).collect::<Result<Vec<_>>>() {
        return call.written(|row, out| {
            Ok(texts.iter().try_for_each(|texts| texts.get(row).map(|text| out.push_str(text))))
        });
    }
    let parts = (0..call.columns.len()).map(|at| call.bytes(at)).collect::<Result<Vec<_>>>()?;
    call.octets(|row| {
        let mut all = Vec::new();
        for part in &parts {
            let Some(part) = part.get(row) else { return Ok(None) };
            all.extend_from_slice(part);
        }
        Ok(Some(all))
    })
}

/// Texts and arrays of texts with a separator between them; NULLs are left out.
pub(crate) fn concat_ws(call: &Call<'_>) -> Result<ArrayRef> {
    let separator = call.text(0)?;
    let argument =
        |at| Ok(if call.is_text(at) { (Some(call.text(at)?), None) } else { (None, Some(call.list(at)?)) });
    let arguments = (1..call.columns.len()).map(argument).collect::<Result<Vec<_>>>()?;
    call.written(|row, out| {
        let (Some(separator), mut before) = (separator.get(row), "") else { return Ok(None) };
        let mut push = |text: &str| out.extend([std::mem::replace(&mut before, separator), text]);
        for (texts, lists) in &arguments {
            texts.iter().filter_map(|texts| texts.get(row)).for_each(&mut push);
            if let Some(lists) = lists {
                let texts = lists.values().as_string::<i32>();
                lists
                    .get(row)
                    .unwrap_or_default()
                    .filter(|at| texts.is_valid(*at))
                    .for_each(|at| push(texts.value(at)));
            }
        }
        Ok(Some(()))
    })
}

/// `elt(2, a, b)` is `b`.
pub(crate) fn elt(call: &Call<'_>) -> Result<ArrayRef> {
    let index = call.int(0)?;
    let count = call.columns.len() - 1;
    let parts = (1..=count).map(|at| call.bytes(at)).collect::<Result<Vec<_>>>()?;
    call.octets(|row| {
        let Some(index) = index.get(row) else { return Ok(None) };
        match usize::try_from(index).ok().filter(|index| (1..=count).contains(index)) {
            Some(at) => Ok(parts[at - 1].get(row)),
            None if call.ansi => Err(crate::error::array_index(index.into(), count, false)),
            None => Ok(None),
        }
    })
}

pub(crate) fn levenshtein(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.ints, |a: text, b: text, most: int| {
        let (a, b): (Vec<char>, Vec<char>) = (a.chars().collect(), b.chars().collect());
        let mut costs: Vec<i32> = (0..=b.len() as i32).collect();
        for (i, x) in a.iter().enumerate() {
            let mut corner = costs[0];
            costs[0] = i as i32 + 1;
            for (j, y) in b.iter().enumerate() {
                let change = corner + i32::from(x != y);
                corner = costs[j + 1];
                costs[j + 1] = change.min(corner + 1).min(costs[j] + 1);
            }
        }
        let distance = costs[b.len()];
        Ok(Some(if most >= 0 && distance > most { -1 } else { distance }))
    })
}

pub(crate) fn soundex(call: &Call<'_>) -> Result<ArrayRef> {
    const CODES: &[u8; 26] = b"01230127022455012623017202";
    rows!(call.texts, |s: text| {
        let Some(first) = s.chars().next().filter(char::is_ascii_alphabetic) else {
            return Ok(Some(s.to_owned()));
        };
        let code = |c: char| CODES[(c.to_ascii_uppercase() as u8 - b'A') as usize];
        let mut out = first.to_ascii_uppercase().to_string();
        let mut last = code(first);
        for c in s.chars().skip(1) {
            let next = if c.is_ascii_alphabetic() { code(c) } else { b'0' };
            // H and W (7) do not part equal codes, vowels (0) do.
            if next == b'7' {
                continue;
            }
            if next != b'0' && next != last {
                out.push(char::from(next));
            }
            last = next;
            if out.len() == 4 {
                break;
            }
        }
        Ok(Some(format!("{out:0<4}")))
    })
}

/// Letters and digits replaced by one of their kind; NULL keeps them.
pub(crate) fn mask(call: &Call<'_>) -> Result<ArrayRef> {
    let (texts, upper, lower) = (call.text(0)?, call.text(1)?, call.text(2)?);
    let (digit, other) = (call.text(3)?, call.text(4)?);
    call.texts(|row| {
        let by = |with: Option<&str>, c: char| with.and_then(|with| with.chars().next()).unwrap_or(c);
        let masked = |c: char| match c {
            c if c.is_uppercase() => by(upper.get(row), c),
            c if c.is_lowercase() => by(lower.get(row), c),
            c if c.is_numeric() => by(digit.get(row), c),
            c => by(other.get(row), c),
        };
        Ok(texts.get(row).map(|text| text.chars().map(masked).collect::<String>()))
    })
}

pub(crate) fn quote(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.texts, |s: text| Ok(Some(format!("'{}'", s.replace('\'', "\\'")))))
}

pub(crate) fn luhn_check(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.booleans, |s: text| {
        if s.is_empty() || !s.bytes().all(|b| b.is_ascii_digit()) {
            return Ok(Some(false));
        }
        let digit = |(at, b): (usize, u8)| {
            let value = u32::from(b - b'0') * (1 + at as u32 % 2);
            if value > 9 { value - 9 } else { value }
        };
        Ok(Some(s.bytes().rev().enumerate().map(digit).sum::<u32>() % 10 == 0))
    })
}

/// Whether bytes are text.
pub(crate) fn is_valid_utf8(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.booleans, |bytes: bytes| Ok(Some(std::str::from_utf8(bytes).is_ok())))
}

pub(crate) fn make_valid_utf8(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.texts, |bytes: bytes| Ok(Some(String::from_utf8_lossy(bytes).into_owned())))
}

/// How alike two texts are, from 0 to 1; a common beginning counts more.
pub(crate) fn jaro_winkler(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.doubles, |a: text, b: text| {
        let (a, b): (Vec<char>, Vec<char>) = (a.chars().collect(), b.chars().collect());
        if a.is_empty() || b.is_empty() {
            return Ok(Some(if a == b { 1.0 } else { 0.0 }));
        }
        let reach = (a.len().max(b.len()) / 2).saturating_sub(1);
        let mut used = vec![false; b.len()];
        let mut matched = Vec::new();
        for (at, letter) in a.iter().enumerate() {
            let near = at.saturating_sub(reach)..(at + reach + 1).min(b.len());
            if let Some(place) = near.clone().find(|place| !used[*place] && b[*place] == *letter) {
                used[place] = true;
                matched.push(*letter);
            }
        }
        if matched.is_empty() {
            return Ok(Some(0.0));
        }
        let others = b.iter().zip(&used).filter(|(_, used)| **used).map(|(letter, _)| letter);
        let moved = matched.iter().zip(others).filter(|(a, b)| a != b).count() / 2;
        let count = matched.len() as f64;
        let jaro = (count / a.len() as f64 + count / b.len() as f64 + (count - moved as f64) / count) / 3.0;
        let common = a.iter().zip(&b).take(4).take_while(|(a, b)| a == b).count() as f64;
        Ok(Some(jaro + common * 0.1 * (1.0 - jaro)))
    })
}

pub(crate) fn validate_utf8(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.texts, |bytes: bytes| match std::str::from_utf8(bytes) {
        Ok(text) => Ok(Some(text)),
        Err(_) => {
            let shown = super::encoding::hex_of(bytes);
            let message = format!("the bytes {shown} are no text; `try_validate_utf8` gives NULL instead");
            Err(crate::error::runtime("INVALID_UTF8_STRING", "22029", message).with("str", shown).into())
        }
    })
}

pub(crate) fn try_validate_utf8(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.texts, |bytes: bytes| Ok(std::str::from_utf8(bytes).ok()))
}

/// `initcap` under `UTF8_LCASE`, where words are Unicode's and not what stands between blanks.
pub(crate) fn title_case(call: &Call<'_>) -> Result<ArrayRef> {
    use unicode_segmentation::UnicodeSegmentation;
    rows!(call.written(out), |s: text| {
        for word in s.split_word_bounds() {
            let (before, rest) = word.split_at(word.find(char::is_alphanumeric).unwrap_or(word.len()));
            let mut upper = rest.chars().take(1).flat_map(char::to_uppercase);
            let first_length = rest.chars().next().map_or(0, |first| first.to_lowercase().len());
            out.push_str(before);
            out.extend(upper.next());
            out.extend(upper.flat_map(char::to_lowercase));
            out.extend(rest.to_lowercase().chars().skip(first_length));
        }
        Ok(Some(()))
    })
}

/// A letter as `UTF8_LCASE` compares it. `İ` stays, because its small form is two characters.
fn letter_key(letter: char) -> char {
    match letter {
        'İ' => letter,
        'ς' => 'σ',
        _ => letter.to_lowercase().next().unwrap_or(letter),
    }
}

pub(crate) fn letter_keys(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.texts, |s: text| Ok(Some(s.chars().map(letter_key).collect::<String>())))
}

pub(crate) fn replace_in_any_case(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.written(out), |s: text, search: text, replacement: text| {
        let (letters, wanted) = (Vec::from_iter(s.chars()), Vec::from_iter(search.chars().map(letter_key)));
        let mut rest = &letters[..];
        while let [first, others @ ..] = rest {
            let start = rest.iter().take(wanted.len()).map(|letter| letter_key(*letter));
            if !wanted.is_empty() && start.eq(wanted.iter().copied()) {
                out.push_str(replacement);
                rest = &rest[wanted.len()..];
            } else {
                out.push(*first);
                rest = others;
            }
        }
        Ok(Some(()))
    })
}
