//! Numbers as people write them: `1,250.50`, `1.250,50`, `1'250`, `１２`, `+3`, `−4`.

use super::Decimal;

/// The number as programs write it, if the text is one where `decimal` stands before decimals.
pub fn read(text: &str, decimal: Decimal) -> Option<String> {
    let (point, thousands) = match decimal {
        Decimal::Point => ('.', ','),
        Decimal::Comma => (',', '.'),
    };
    let mut chars = text.trim().chars().map(narrow).peekable();
    let mut number = String::with_capacity(text.len());
    match chars.peek() {
        Some('-' | '\u{2212}' | '\u{2013}') => {
            chars.next();
            number.push('-');
        }
        Some('+') => {
            chars.next();
        }
        _ => {}
    }
    let (mut digits, mut group, mut separator) = (0, 0, None);
    while let Some(&c) = chars.peek() {
        match c {
            '0'..='9' => {
                number.push(c);
                digits += 1;
                group += 1;
            }
            // Before the first one are one to three digits, after each three.
            _ if c == thousands || is_thin(c) => {
                let fits = match separator {
                    None => (1..=3).contains(&group),
                    Some(separator) => separator == c && group == 3,
                };
                if !fits {
                    return None;
                }
                (separator, group) = (Some(c), 0);
            }
            _ => break,
        }
        chars.next();
    }
    if separator.is_some() && group != 3 {
        return None;
    }
    if chars.next_if_eq(&point).is_some() {
        if digits == 0 {
            number.push('0');
        }
        number.push('.');
        let mut decimals = 0;
        while let Some(c) = chars.next_if(char::is_ascii_digit) {
            number.push(c);
            decimals += 1;
        }
        if decimals == 0 {
            number.push('0');
        }
        digits += decimals;
    }
    if digits == 0 {
        return None;
    }
    if chars.next_if(|c| matches!(c, 'e' | 'E')).is_some() {
        number.push('e');
        number.extend(chars.next_if(|c| matches!(c, '+' | '-')));
        number.push(chars.next_if(char::is_ascii_digit)?);
        while let Some(c) = chars.next_if(char::is_ascii_digit) {
            number.push(c);
        }
    }
    chars.next().is_none().then_some(number)
}

/// What full-width forms, as East Asian keyboards type them, stand for.
fn narrow(c: char) -> char {
    match c {
        '\u{ff01}'..='\u{ff5e}' => char::from_u32(u32::from(c) - 0xfee0).unwrap_or(c),
        _ => c,
    }
}

/// Separators of thousands in any country. An ordinary space is not among them: `555 123` may be a telephone's.
fn is_thin(c: char) -> bool {
    matches!(c, '\u{a0}' | '\u{202f}' | '\u{2009}' | '\'' | '\u{2019}')
}

/// Whether programs read the text as it is: `-12`, `12.5`, `1e6`.
pub fn is_plain(text: &[u8]) -> bool {
    let digits = text.strip_prefix(b"-").unwrap_or(text);
    let whole = digits.iter().take_while(|b| b.is_ascii_digit()).count();
    let rest = &digits[whole..];
    let (decimals, rest) = match rest.strip_prefix(b".") {
        Some(rest) => rest.split_at(rest.iter().take_while(|b| b.is_ascii_digit()).count()),
        None => (&[][..], rest),
    };
    if whole + decimals.len() == 0 {
        return false;
    }
    match rest {
        [] => true,
        [b'e' | b'E', rest @ ..] => {
            let rest = rest.strip_prefix(b"-").or(rest.strip_prefix(b"+")).unwrap_or(rest);
            !rest.is_empty() && rest.iter().all(u8::is_ascii_digit)
        }
        _ => false,
    }
}

/// Digits, perhaps after a minus; or nothing.
pub fn is_whole(text: &[u8]) -> bool {
    text.strip_prefix(b"-").unwrap_or(text).iter().all(u8::is_ascii_digit)
}

/// A whole number without its `.0`; `None` if it has decimals that count.
pub fn whole(number: &str) -> Option<&str> {
    let Some((whole, decimals)) = number.split_once('.') else {
        return (!number.contains('e')).then_some(number);
    };
    decimals.bytes().all(|b| b == b'0').then_some(whole)
}
