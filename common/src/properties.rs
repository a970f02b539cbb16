//! Properties files. One may hold the settings of several programs, so all read it by the same rules: those of Java, as files written
//! for Spark are read here, too.

use std::str::Chars;

/// A line that is no setting.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("expected NAME=VALUE or NAME VALUE")]
pub struct InvalidProperty {
    /// From 1.
    pub line: usize,
}

/// Each setting: the number of its first line, its name, its value. `=`, `:` or a blank ends a name, comments begin with `#` or `!`,
/// `\` at a line's end goes on in the next line. Unlike in Java, `\` stays where nothing follows that it could stand for, blanks at
/// a value's end do not count, and a name alone is an error.
pub fn properties(text: &str) -> impl Iterator<Item = Result<(usize, String, String), InvalidProperty>> {
    // Files that were concatenated have a mark each.
    let mut lines =
        text.lines().map(|line| line.trim_start_matches(crate::text::BYTE_ORDER_MARK)).enumerate();
    std::iter::from_fn(move || {
        let (index, first) = lines
            .by_ref()
            .map(|(index, line)| (index, line.trim_start()))
            .find(|(_, line)| !line.is_empty() && !line.starts_with(['#', '!']))?;
        let mut whole = first.to_owned();
        while is_continued(&whole) {
            whole.pop();
            let Some((_, next)) = lines.next() else { break };
            whole.push_str(next.trim_start());
        }
        let line = index + 1;
        Some(match setting(&whole) {
            Some((name, value)) => Ok((line, name, value)),
            None => Err(InvalidProperty { line }),
        })
    })
}

/// The line that [`properties`] reads as this setting.
pub fn property_line(name: &str, value: &str) -> String {
    let mut line = String::with_capacity(name.len() + value.len() + 1);
    for c in name.chars() {
        if matches!(c, '=' | ':' | '#' | '!' | ' ') {
            line.push('\\');
        }
        push_escaped(&mut line, c);
    }
    line.push('=');
    let last = value.char_indices().next_back().map(|(at, _)| at);
    for (at, c) in value.char_indices() {
        if c == ' ' && (at == 0 || Some(at) == last) {
            line.push('\\');
        }
        push_escaped(&mut line, c);
    }
    line
}

fn push_escaped(line: &mut String, c: char) {
    match c {
        '\\' => line.push_str("\\\\"),
        '\n' => line.push_str("\\n"),
        '\r' => line.push_str("\\r"),
        '\t' => line.push_str("\\t"),
        c if c.is_control() => line.push_str(&format!("\\u{:04x}", u32::from(c))),
        c => line.push(c),
    }
}

/// Whether the last backslash stands for itself alone.
fn is_continued(line: &str) -> bool {
    line.bytes().rev().take_while(|b| *b == b'\\').count() % 2 == 1
}

fn setting(text: &str) -> Option<(String, String)> {
    let mut escaped = false;
    let end = text.find(|c: char| {
        let ends = !escaped && (matches!(c, '=' | ':') || c.is_whitespace());
        escaped = !escaped && c == '\\';
        ends
    });
    let (name, rest) = text.split_at(end.filter(|end| *end > 0)?);
    let rest = rest.trim_start();
    let value = rest.strip_prefix(['=', ':']).unwrap_or(rest).trim_start();
    (!rest.is_empty()).then(|| (unescaped(name), unescaped(value)))
}

fn unescaped(text: &str) -> String {
    let mut plain = String::with_capacity(text.len());
    // Blanks behind it do not count, unless they were written with a backslash.
    let mut end = 0;
    let mut rest = text.chars();
    while let Some(c) = rest.next() {
        if c == '\\' {
            match escape(&mut rest) {
                Some(meant) => plain.push(meant),
                None => plain.push(c),
            }
        } else {
            plain.push(c);
            if c.is_whitespace() {
                continue;
            }
        }
        end = plain.len();
    }
    plain.truncate(end);
    plain
}

/// What a backslash and what follows it stand for; takes nothing if that is not known.
fn escape(rest: &mut Chars<'_>) -> Option<char> {
    let mut after = rest.clone();
    let meant = match after.next()? {
        'n' => '\n',
        'r' => '\r',
        't' => '\t',
        'f' => '\u{c}',
        'u' => code_point(&mut after)?,
        c @ ('\\' | '=' | ':' | '#' | '!' | ' ' | '\t') => c,
        _ => return None,
    };
    *rest = after;
    Some(meant)
}

/// Four digits, or a pair of them with `\u` in between for what takes two in UTF-16.
fn code_point(rest: &mut Chars<'_>) -> Option<char> {
    let first = code_unit(rest)?;
    if let Some(c) = char::from_u32(first.into()) {
        return Some(c);
    }
    let second = rest.as_str().strip_prefix("\\u").map(str::chars).and_then(|mut after| {
        let unit = code_unit(&mut after)?;
        *rest = after;
        Some(unit)
    })?;
    char::decode_utf16([first, second]).next()?.ok()
}

fn code_unit(rest: &mut Chars<'_>) -> Option<u16> {
    let digits = rest.as_str().get(..4).filter(|digits| digits.bytes().all(|b| b.is_ascii_hexdigit()))?;
    *rest = rest.as_str()[4..].chars();
    u16::from_str_radix(digits, 16).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Vec<(usize, String, String)> {
        properties(text).map(Result::unwrap).collect()
    }

    fn values(text: &str) -> Vec<String> {
        read(text).into_iter().map(|(_, _, value)| value).collect()
    }

    #[test]
    fn names_end_at_the_first_space_or_sign() {
        let text = "# a\n! b\n\n a=b=c \nd  e f\ng = =h\ni=\nj: k\nl : m:n\no firesteel://h:1\np\t:q";
        let found = read(text);
        let found: Vec<_> = found.iter().map(|(line, n, v)| (*line, n.as_str(), v.as_str())).collect();
        let expected = [
            (4, "a", "b=c"),
            (5, "d", "e f"),
            (6, "g", "=h"),
            (7, "i", ""),
            (8, "j", "k"),
            (9, "l", "m:n"),
            (10, "o", "firesteel://h:1"),
            (11, "p", "q"),
        ];
        assert_eq!(found, expected);
        for bad in ["\nlonely", "\nlonely  ", "\n=v", "\n: v"] {
            assert_eq!(properties(bad).next(), Some(Err(InvalidProperty { line: 2 })), "{bad}");
        }
    }

    #[test]
    fn a_line_goes_on_behind_a_backslash() {
        let text = "a=1,\\\n   2,\\\r\n\t# 3\n# c\\\nb=x\\\\\nc=y\\\\\\\n z\nlast=w\\";
        let found: Vec<_> = read(text).into_iter().map(|(line, _, value)| (line, value)).collect();
        let expected = [(1, "1,2,# 3"), (5, "x\\"), (6, "y\\z"), (8, "w")];
        assert_eq!(found, expected.map(|(line, value)| (line, value.to_owned())));
    }

    #[test]
    fn escapes_are_javas_and_other_backslashes_stay() {
        assert_eq!(values(r"a=\u00e9\u20AC\ud83d\ude00\t|\n"), ["é€😀\t|\n"]);
        assert_eq!(values(r"a=\d+\.\w \user \ud83d \u00"), [r"\d+\.\w \user \ud83d \u00"]);
        assert_eq!(values("a=\\ x \\ \nb=x  "), [" x  ", "x"]);
        assert_eq!(read(r"a\:b\=c\ d e"), [(1, "a:b=c d".to_owned(), "e".to_owned())]);
        assert_eq!(read("\u{feff}a=b")[0].1, "a", "Windows marks files so");
        assert_eq!(read("a=b\r\n\u{feff}c=d")[1].1, "c");
    }

    #[test]
    fn what_is_written_is_read() {
        for (name, value) in [
            ("a", ""),
            ("a.b", "=x"),
            ("#a:b c=d!", ": x "),
            ("a", " "),
            ("a", "\\"),
            ("a", "C:\\new\\u00e9\\"),
            ("a\\b", "line\nline\r\n\ttab\u{c}\u{1b}\u{85}"),
            ("é", "# 😀 !"),
        ] {
            let line = property_line(name, value);
            assert_eq!(read(&line), [(1, name.to_owned(), value.to_owned())], "{line}");
            assert!(!line.contains('\n'));
        }
        assert_eq!(property_line("firesteel.master", "firesteel://h:1"), "firesteel.master=firesteel://h:1");
    }
}
