//! Reading tokens one after the other, and faults with their place in the text.

use crate::tokens::{DoubledQuote, Kind, Token, tokens, unescape, unescape_with};
use crate::{Condition, DataType, SqlConf};

/// How deeply expressions, queries and types may stand in each other. Each level takes some stack, in every room behind this one, too.
const DEPTH_MAX: usize = 2_000;

/// A place in a text of SQL.
pub struct Reader<'a> {
    text: &'a str,
    tokens: Vec<Token>,
    at: usize,
    depth: usize,
    conf: SqlConf,
}

impl<'a> Reader<'a> {
    pub fn new(text: &'a str) -> Result<Self, Condition> {
        let tokens = tokens(text)?;
        if tokens.len() == 1 {
            return Err(Condition::new("PARSE_EMPTY_STATEMENT", "42617", "There is nothing to read here.")
                .at(&place(text, text.len(), text.len())));
        }
        Ok(Self { text, tokens, at: 0, depth: 0, conf: SqlConf::default() })
    }

    /// Follows the settings that change what quotes mean.
    #[must_use]
    pub fn with_conf(mut self, conf: &SqlConf) -> Self {
        self.conf = conf.clone();
        if conf.flag("spark.sql.ansi.doubleQuotedIdentifiers", false)
            && conf.flag("spark.sql.ansi.enabled", true)
        {
            for token in &mut self.tokens {
                if token.kind == Kind::DoubleText && self.text[token.start..].starts_with('"') {
                    token.kind = Kind::Quoted;
                }
            }
        }
        self
    }

    pub fn conf(&self) -> &SqlConf {
        &self.conf
    }

    pub fn text(&self) -> &'a str {
        self.text
    }

    /// The number of the token that comes next, to come back to.
    pub fn position(&self) -> usize {
        self.at
    }

    pub fn back_to(&mut self, position: usize) {
        self.at = position.min(self.tokens.len() - 1);
    }

    /// Goes on behind the next `tokens`.
    pub fn skip(&mut self, tokens: usize) {
        self.back_to(self.at + tokens);
    }

    pub fn token(&self) -> Token {
        self.ahead(0)
    }

    /// The token `n` behind the next one.
    pub fn ahead(&self, n: usize) -> Token {
        self.tokens[(self.at + n).min(self.tokens.len() - 1)]
    }

    pub fn text_of(&self, token: Token) -> &'a str {
        self.text.get(token.start..token.end).unwrap_or_default()
    }

    pub fn advance(&mut self) -> Token {
        let token = self.token();
        self.at = (self.at + 1).min(self.tokens.len() - 1);
        token
    }

    /// Whether the token `n` behind the next one is this keyword (in any case) or symbol.
    pub fn sees_at(&self, n: usize, word: &str) -> bool {
        let token = self.ahead(n);
        matches!(token.kind, Kind::Word | Kind::Symbol) && self.text_of(token).eq_ignore_ascii_case(word)
    }

    pub fn sees(&self, word: &str) -> bool {
        self.sees_at(0, word)
    }

    pub fn sees_any(&self, words: &[&str]) -> bool {
        words.iter().any(|word| self.sees(word))
    }

    pub fn sees_any_at(&self, n: usize, words: &[&str]) -> bool {
        words.iter().any(|word| self.sees_at(n, word))
    }

    /// Whether these words come next, one after the other.
    pub fn sees_all(&self, words: &[&str]) -> bool {
        words.iter().enumerate().all(|(n, word)| self.sees_at(n, word))
    }

    pub fn take(&mut self, word: &str) -> bool {
        let seen = self.sees(word);
        if seen {
            self.advance();
        }
        seen
    }

    pub fn take_all(&mut self, words: &[&str]) -> bool {
        let seen = self.sees_all(words);
        if seen {
            self.at += words.len();
        }
        seen
    }

    pub fn expect(&mut self, word: &str) -> Result<(), Condition> {
        if self.take(word) { Ok(()) } else { Err(self.unexpected()) }
    }

    pub fn expect_all(&mut self, words: &[&str]) -> Result<(), Condition> {
        words.iter().try_for_each(|word| self.expect(word))
    }

    pub fn expect_end(&self) -> Result<(), Condition> {
        if self.token().kind == Kind::End { Ok(()) } else { Err(self.unexpected()) }
    }

    /// A name: any word, or one in backticks.
    pub fn name(&mut self) -> Result<String, Condition> {
        let token = self.token();
        match token.kind {
            Kind::Word if self.text_of(token).is_ascii() => {
                self.advance();
                Ok(self.text_of(token).to_owned())
            }
            Kind::Word => {
                let name = self.text_of(token);
                let message = format!("The name {name} needs backticks: `{name}`.");
                Err(self.fault("INVALID_IDENTIFIER", "42602", message).with("ident", name))
            }
            Kind::Quoted if token.end - token.start > 2 => {
                self.advance();
                Ok(unescape(self.text_of(token)))
            }
            _ => Err(self.unexpected()),
        }
    }

    /// Items with commas between them.
    pub fn list<T>(
        &mut self,
        mut item: impl FnMut(&mut Self) -> Result<T, Condition>,
    ) -> Result<Vec<T>, Condition> {
        let mut items = vec![item(self)?];
        while self.take(",") {
            items.push(item(self)?);
        }
        Ok(items)
    }

    /// Texts that follow each other are one: `'a' 'b'`.
    pub fn string(&mut self) -> Result<String, Condition> {
        if !self.sees_string() {
            return Err(self.unexpected());
        }
        let mut said = String::new();
        let joins = self.conf.flag("spark.sql.legacy.consecutiveStringLiterals.enabled", false);
        let doubled = if joins { DoubledQuote::JoinsStrings } else { DoubledQuote::IsOne };
        let keeps_escapes = self.conf.flag("spark.sql.parser.escapedStringLiterals", false);
        while self.sees_string() {
            let token = self.advance();
            match self.text_of(token) {
                quoted if keeps_escapes && quoted.starts_with(['\'', '"']) => {
                    said.push_str(&quoted[1..quoted.len() - 1]);
                }
                quoted => said.push_str(&unescape_with(quoted, doubled)),
            }
        }
        Ok(said)
    }

    pub fn sees_string(&self) -> bool {
        matches!(self.token().kind, Kind::Text | Kind::DoubleText)
    }

    pub fn integer<T: std::str::FromStr>(&mut self) -> Result<T, Condition> {
        let token = self.token();
        let number = (token.kind == Kind::Integer).then(|| self.text_of(token).parse().ok()).flatten();
        let number = number.ok_or_else(|| self.unexpected())?;
        self.advance();
        Ok(number)
    }

    /// One level deeper, so that a text fails before it overflows the stack. [`Self::leave`] belongs to it, also after an error.
    pub fn enter(&mut self) -> Result<(), Condition> {
        if self.depth == DEPTH_MAX {
            return Err(self.too_deep());
        }
        self.depth += 1;
        Ok(())
    }

    pub fn leave(&mut self) {
        self.depth = self.depth.saturating_sub(1);
    }

    pub fn too_deep(&self) -> Condition {
        let message = "This is nested too deeply. Split it into several parts.";
        self.fault("FAILED_TO_PARSE_TOO_COMPLEX", "54001", message)
    }

    /// The next token cannot stand here.
    pub fn unexpected(&self) -> Condition {
        self.unexpected_with("")
    }

    /// The same, with a hint about what was probably meant.
    pub fn unexpected_with(&self, hint: &str) -> Condition {
        let token = self.token();
        fault(self.text, token.start, token.end, hint)
    }

    /// Another fault than syntax, at the next token.
    pub fn fault(&self, name: &str, state: &'static str, message: impl Into<String>) -> Condition {
        let token = self.token();
        Condition::new(name, state, message).at(&place(self.text, token.start, token.end))
    }

    /// What this text says, which Spark knows and we do not offer.
    pub fn unsupported(&self, what: impl Into<String>) -> Condition {
        let token = self.token();
        Condition::unsupported(what).at(&place(self.text, token.start, token.end))
    }

    pub fn data_type(&mut self) -> Result<DataType, Condition> {
        crate::ddl::data_type(self, 0)
    }
}

/// A syntax error over some bytes of a text.
pub(crate) fn fault(text: &str, start: usize, end: usize, hint: &str) -> Condition {
    let near = match text.get(start..end) {
        None | Some("") => "end of input".to_owned(),
        Some(token) => format!("'{token}'"),
    };
    let hint = if hint.is_empty() { String::new() } else { format!(": {hint}") };
    Condition::new("PARSE_SYNTAX_ERROR", "42601", format!("Syntax error at or near {near}{hint}."))
        .with("error", near)
        .with("hint", hint)
        .at(&place(text, start, end))
}

impl Condition {
    /// Points at the first place of a text of SQL that has the name which this fault is about.
    #[must_use]
    pub fn located_in(self, text: &str) -> Self {
        const NAMES: [&str; 6] =
            ["objectName", "relationName", "routineName", "functionName", "name", "expression"];
        let plain = |name: &str| name.replace(['`', '"'], "").to_lowercase();
        let Some(name) = NAMES.iter().find_map(|key| self.parameters.get(*key)).map(|name| plain(name))
        else {
            return self;
        };
        let all = tokens(text).unwrap_or_default();
        let mut spans = all
            .windows(2 * name.matches('.').count() + 1)
            .map(|span| (span[0].start, span[span.len() - 1].end));
        let is_it = |(start, end): &(usize, usize)| {
            text.get(*start..*end).is_some_and(|found| plain(found) == name) && !text[..*start].ends_with('.')
        };
        match spans.find(is_it) {
            Some((start, end)) => self.at(&place(text, start, end)),
            None => self,
        }
    }

    /// The line (from 1) and column (from 0) that it points at, and the text that it shows.
    pub fn position(&self) -> Option<(usize, usize, &str)> {
        let (line, rest) = self.place.strip_prefix(" (line ")?.split_once(", pos ")?;
        let (column, shown) = rest.split_once(")\n\n== SQL ==\n")?;
        Some((line.parse().ok()?, column.parse().ok()?, shown))
    }
}

/// ` (line 1, pos 7)`, then the text with carets below the line.
fn place(text: &str, start: usize, end: usize) -> String {
    let before = text.get(..start).unwrap_or(text);
    let line = before.matches('\n').count();
    let column = before.rsplit('\n').next().unwrap_or_default().chars().count();
    let carets =
        text.get(start..end).map_or(1, |token| token.lines().next().unwrap_or(" ").chars().count()).max(3);
    let mut shown = format!(" (line {}, pos {column})\n\n== SQL ==\n", line + 1);
    for (i, written) in text.split('\n').enumerate() {
        shown.push_str(written);
        shown.push('\n');
        if i == line {
            shown.push_str(&"-".repeat(column));
            shown.push_str(&"^".repeat(carets));
            shown.push('\n');
        }
    }
    shown
}

/// The same fault, found in a part of a longer text that begins after so many lines, and columns of the next one.
pub fn moved(mut fault: Condition, lines: usize, columns: usize) -> Condition {
    if let Some((line, column, shown)) = fault.position() {
        let column = if line == 1 { column + columns } else { column };
        fault.place = format!(" (line {}, pos {column})\n\n== SQL ==\n{shown}", line + lines).into();
    }
    fault
}
