//! Reads the statements about sources and syncs. Errors never repeat a string, which may be a password.

use super::{
    ColumnMapping, EVERYBODY, InvalidSync, JsonPath, LEVELS_MAX, MessageFormat, PartitionKey, Result,
    SourceChange, SourceDefinition, SyncChange, SyncDefinition, SyncStatement, Transform, check,
};
use std::collections::{BTreeMap, BTreeSet};
use std::str::FromStr;

const BEGINNINGS: [(&str, &[&str]); 11] = [
    ("CREATE", &["SOURCE", "SYNC"]),
    ("ALTER", &["SOURCE", "SYNC"]),
    ("DROP", &["SOURCE", "SYNC"]),
    ("SHOW", &["SOURCES", "SYNCS", "GRANTS ON SOURCE"]),
    ("GRANT", &["USAGE ON SOURCE"]),
    ("REVOKE", &["USAGE ON SOURCE"]),
    ("SAMPLE", &["SOURCE"]),
    ("START", &["SYNC"]),
    ("STOP", &["SYNC"]),
    ("VERIFY", &["SYNC"]),
    ("DESCRIBE", &["SYNC"]),
];
const SYNC_CLAUSES: [&str; 12] = [
    "USING",
    "LOCATION",
    "FORMAT",
    "KEYS",
    "START AT",
    "LEVELS",
    "EXCEPT",
    "PARTITIONED BY",
    "EVERY",
    "QUEUE",
    "CORES",
    "ON LOSS",
];

#[derive(Debug, Clone, PartialEq, Eq)]
enum Token {
    Word(String),
    /// In backticks.
    Name(String),
    Text(String),
    Sign(char),
    /// A quotation or a comment that does not end.
    Open,
}

/// Each with its line.
fn tokens(text: &str) -> Vec<(Token, usize)> {
    let is_word = |c: &char| c.is_alphanumeric() || *c == '_';
    let (mut found, mut rest, mut line) = (Vec::new(), text, 1);
    while let Some(first) = rest.chars().next() {
        let (token, length) = match first {
            _ if first.is_whitespace() || first == '\u{feff}' => (None, first.len_utf8()),
            '-' if rest.starts_with("--") => (None, rest.find('\n').unwrap_or(rest.len())),
            '/' if rest.starts_with("/*") => {
                rest[2..].find("*/").map_or((Some(Token::Open), rest.len()), |end| (None, end + 4))
            }
            '\'' | '"' | '`' => match quotation(rest, first) {
                Some((name, length)) if first == '`' => (Some(Token::Name(name)), length),
                Some((text, length)) => (Some(Token::Text(text)), length),
                None => (Some(Token::Open), rest.len()),
            },
            _ if is_word(&first) => {
                let word: String = rest.chars().take_while(is_word).collect();
                (Some(Token::Word(word.clone())), word.len())
            }
            _ => (Some(Token::Sign(first)), first.len_utf8()),
        };
        found.extend(token.map(|token| (token, line)));
        line += rest[..length].matches('\n').count();
        rest = &rest[length..];
    }
    found
}

/// Its content and its length. A quote is doubled; in a string a backslash may stand before it, or before another backslash.
fn quotation(text: &str, quote: char) -> Option<(String, usize)> {
    let (mut chars, mut content) = (text.char_indices().skip(1).peekable(), String::new());
    loop {
        let (at, c) = chars.next()?;
        let escapes = |next: char| {
            (c == quote && next == quote) || (c == '\\' && quote != '`' && "\\'\"".contains(next))
        };
        match chars.next_if(|(_, next)| escapes(*next)) {
            Some((_, escaped)) => content.push(escaped),
            None if c == quote => return Some((content, at + 1)),
            None => content.push(c),
        }
    }
}

/// `None` for a script without such statements.
pub fn parse_script(script: &str) -> Option<Result<Vec<SyncStatement>>> {
    let tokens = tokens(script);
    let statements =
        tokens.split(|(token, _)| *token == Token::Sign(';')).filter(|tokens| !tokens.is_empty());
    let mut parsers: Vec<_> = statements.map(|tokens| Parser { rest: tokens, line: tokens[0].1 }).collect();
    parsers.iter().any(Parser::is_ours).then(|| {
        let parse = |parser: &mut Parser<'_>| {
            let parsed = match parser.is_ours() {
                true => parser.statement(),
                false => Err(InvalidSync(
                    "statements about sources and syncs need a script of their own".to_owned(),
                )),
            };
            parsed.map_err(|InvalidSync(message)| InvalidSync(format!("line {}: {message}", parser.line)))
        };
        parsers.iter_mut().map(parse).collect()
    })
}

pub fn parse_statement(text: &str) -> Result<SyncStatement> {
    let statements = parse_script(text).unwrap_or(Ok(Vec::new()))?;
    let one = <[_; 1]>::try_from(statements).map(|[one]| one);
    one.map_err(|_| InvalidSync("expected one statement about a source or a sync".to_owned()))
}

/// What stands in the brackets behind the table's name.
pub fn parse_columns(text: &str) -> Result<Vec<ColumnMapping>> {
    parse_list(text, |parser| parser.column())
}

/// What stands in the brackets of `PARTITIONED BY`.
pub fn parse_partition_keys(text: &str) -> Result<Vec<PartitionKey>> {
    parse_list(text, |parser| parser.partition_key())
}

fn parse_list<T>(text: &str, item: impl Fn(&mut Parser<'_>) -> Result<T>) -> Result<Vec<T>> {
    if text.trim().is_empty() {
        return Ok(Vec::new());
    }
    let tokens = tokens(&format!("({text})"));
    let mut parser = Parser { rest: &tokens, line: 1 };
    let items = parser.list(item)?;
    parser.clauses(&[], |_, _| Ok(())).map(|()| items)
}

struct Parser<'a> {
    rest: &'a [(Token, usize)],
    line: usize,
}

impl Parser<'_> {
    fn is_at(&self, words: &str) -> bool {
        words.split(' ').enumerate().all(|(at, word)| match self.rest.get(at) {
            Some((Token::Word(own), _)) => own.eq_ignore_ascii_case(word),
            Some((Token::Sign(sign), _)) => word.chars().eq([*sign]),
            _ => false,
        })
    }

    /// `DESCRIBE sync` alone is about a table of that name.
    fn is_ours(&self) -> bool {
        let is_one =
            |(verb, nouns): &(&str, &[&str])| nouns.iter().any(|noun| self.is_at(&format!("{verb} {noun}")));
        let names_a_table =
            self.is_at("DESCRIBE") && !matches!(self.rest, [_, _, (Token::Word(_) | Token::Name(_), _)]);
        BEGINNINGS.iter().any(is_one) && !names_a_table
    }

    fn skip(&mut self, count: usize) {
        self.line = self.rest[count - 1].1;
        self.rest = &self.rest[count..];
    }

    fn take(&mut self, words: &str) -> bool {
        self.is_at(words) && {
            self.skip(words.split(' ').count());
            true
        }
    }

    fn expected(&mut self, what: &str) -> InvalidSync {
        self.line = self.rest.first().map_or(self.line, |(_, line)| *line);
        let found = match self.rest.first().map(|(token, _)| token) {
            None => "the end of the statement".to_owned(),
            Some(Token::Word(word) | Token::Name(word)) => word.chars().take(100).collect(),
            Some(Token::Text(_)) => "a string".to_owned(),
            Some(Token::Sign(sign)) => format!("{sign:?}"),
            Some(Token::Open) => "a quotation or a comment that does not end".to_owned(),
        };
        InvalidSync(format!("expected {what}, found {found}"))
    }

    fn expect(&mut self, words: &str) -> Result<()> {
        if self.take(words) { Ok(()) } else { Err(self.expected(words)) }
    }

    fn next(&mut self, what: &str, read: impl Fn(&Token) -> Option<&String>) -> Result<String> {
        let found = self.rest.first().and_then(|(token, _)| read(token)).cloned();
        found.ok_or_else(|| self.expected(what)).inspect(|_| self.skip(1))
    }

    fn name(&mut self) -> Result<String> {
        self.next(
            "a name",
            |token| if let Token::Word(name) | Token::Name(name) = token { Some(name) } else { None },
        )
    }

    fn text(&mut self) -> Result<String> {
        self.next("a string in quotes", |token| if let Token::Text(text) = token { Some(text) } else { None })
    }

    fn dotted(&mut self) -> Result<String> {
        let mut name = self.name()?;
        while self.take(".") {
            if self.take("*") {
                return Ok(name + ".*");
            }
            name = format!("{name}.{}", self.name()?);
        }
        Ok(name)
    }

    fn text_or_dotted(&mut self) -> Result<String> {
        self.text().or_else(|_| self.dotted())
    }

    fn number<T: FromStr>(&mut self) -> Result<T> {
        let digits = self.name().ok().and_then(|digits| digits.parse().ok());
        digits.ok_or_else(|| InvalidSync("expected a small whole number".to_owned()))
    }

    fn list<T>(&mut self, item: impl Fn(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        self.expect("(")?;
        let mut items = vec![item(self)?];
        while self.take(",") {
            items.push(item(self)?);
        }
        self.expect(")").map(|()| items)
    }

    /// In any order, each at most once, up to the statement's end.
    fn clauses(
        &mut self,
        clauses: &[&str],
        mut read: impl FnMut(&mut Self, &str) -> Result<()>,
    ) -> Result<()> {
        let mut seen = BTreeSet::new();
        while !self.rest.is_empty() {
            let Some(clause) = clauses.iter().find(|clause| self.take(clause)) else {
                return Err(self.expected(&[clauses, &["the end of the statement"]].concat().join(", ")));
            };
            check(seen.insert(clause), || format!("{clause} is given twice"))?;
            read(self, clause)?;
        }
        Ok(())
    }

    fn statement(&mut self) -> Result<SyncStatement> {
        let statement = match () {
            () if self.take("CREATE SOURCE") => SyncStatement::CreateSource(self.source()?),
            () if self.take("ALTER SOURCE") => {
                SyncStatement::AlterSource { name: self.name()?, change: self.change()? }
            }
            () if self.take("DROP SOURCE") => {
                SyncStatement::DropSource { if_exists: self.take("IF EXISTS"), name: self.name()? }
            }
            () if self.take("SHOW SOURCES") => SyncStatement::ShowSources,
            () if self.take("SHOW GRANTS ON SOURCE") => SyncStatement::ShowGrants(self.name()?),
            () if self.take("GRANT USAGE ON SOURCE") => self.share(true)?,
            () if self.take("REVOKE USAGE ON SOURCE") => self.share(false)?,
            () if self.take("SAMPLE SOURCE") => self.sample()?,
            () if self.take("CREATE SYNC") => SyncStatement::CreateSync(Box::new(self.sync()?)),
            () if self.take("START SYNC") => SyncStatement::StartSync(self.name()?),
            () if self.take("STOP SYNC") => SyncStatement::StopSync(self.name()?),
            () if self.take("DROP SYNC") => {
                SyncStatement::DropSync { if_exists: self.take("IF EXISTS"), name: self.name()? }
            }
            () if self.take("SHOW SYNCS") => SyncStatement::ShowSyncs,
            () if self.take("DESCRIBE SYNC") => SyncStatement::DescribeSync(self.name()?),
            () if self.take("VERIFY SYNC") => SyncStatement::VerifySync(self.name()?),
            () => {
                self.expect("ALTER SYNC")?;
                SyncStatement::AlterSync { name: self.name()?, change: self.sync_change()? }
            }
        };
        self.clauses(&[], |_, _| Ok(())).map(|()| statement)
    }

    fn share(&mut self, is_granted: bool) -> Result<SyncStatement> {
        let name = self.name()?;
        self.expect(if is_granted { "TO" } else { "FROM" })?;
        let user = if self.take("PUBLIC") { EVERYBODY.to_owned() } else { self.text_or_dotted()? };
        Ok(SyncStatement::ShareSource { name, user, is_granted })
    }

    fn options(&mut self) -> Result<BTreeMap<String, String>> {
        let option = |parser: &mut Self| {
            let name = parser.text_or_dotted()?.to_lowercase();
            parser.take("=");
            Ok((name, parser.text()?))
        };
        Ok(self.list(option)?.into_iter().collect())
    }

    fn source(&mut self) -> Result<SourceDefinition> {
        let mut source = SourceDefinition { name: self.name()?, ..SourceDefinition::default() };
        self.clauses(
            &["TYPE", "SERVERS", "TOPIC", "DATABASE", "TABLE", "COMMENT", "OPTIONS"],
            |parser, clause| {
                match clause {
                    "TYPE" => source.source_type = parser.name()?.parse()?,
                    "DATABASE" => source.database = parser.text()?,
                    "TABLE" => source.table = parser.text()?,
                    "SERVERS" => source.servers = parser.text()?,
                    "TOPIC" => source.topic = parser.text()?,
                    "COMMENT" => source.comment = parser.text()?,
                    _ => source.options = parser.options()?,
                }
                Ok(())
            },
        )?;
        source.validate().map(|()| source)
    }

    fn change(&mut self) -> Result<SourceChange> {
        let mut change = SourceChange::default();
        self.clauses(&["RENAME TO", "COMMENT", "SERVERS", "OPTIONS"], |parser, clause| {
            match clause {
                "RENAME TO" => change.name = Some(parser.name()?),
                "SERVERS" => change.servers = Some(parser.text()?),
                "COMMENT" => change.comment = Some(parser.text()?),
                _ => change.options = parser.options()?,
            }
            Ok(())
        })?;
        Ok(change)
    }

    fn sync_change(&mut self) -> Result<SyncChange> {
        let mut change = SyncChange::default();
        if self.rest.is_empty() {
            return Err(self.expected("a column list, EVERY, QUEUE, CORES, ON LOSS or COPY AGAIN"));
        }
        if self.is_at("(") {
            change.columns = self.list(Self::column)?;
        }

        self.clauses(&["EVERY", "QUEUE", "CORES", "ON LOSS", "COPY AGAIN"], |parser, clause| {
            match clause {
                "EVERY" => change.every_ms = Some(parse_interval_ms(&parser.text()?)?),
                "QUEUE" => change.queue = Some(parser.text_or_dotted()?),
                "CORES" => change.cores = Some(parser.number()?),
                "ON LOSS" => change.stops_on_loss = Some(parser.stops()?),
                _ => change.copies_again = true,
            }
            Ok(())
        })?;
        Ok(change)
    }

    fn stops(&mut self) -> Result<bool> {
        if self.take("CONTINUE") { Ok(false) } else { self.expect("STOP").map(|()| true) }
    }

    fn sample(&mut self) -> Result<SyncStatement> {
        let (name, mut levels, mut format) = (self.name()?, 1, MessageFormat::Json);
        self.clauses(&["LEVELS", "FORMAT"], |parser, clause| {
            match clause {
                "LEVELS" => levels = parser.number()?,
                _ => format = parser.name()?.parse()?,
            }
            check(levels <= LEVELS_MAX, || format!("the levels are 0 to {LEVELS_MAX}"))
        })?;
        Ok(SyncStatement::SampleSource { name, levels, format })
    }

    fn sync(&mut self) -> Result<SyncDefinition> {
        let mut sync = SyncDefinition { name: self.name()?, ..SyncDefinition::default() };
        sync.source = self.expect("FROM").and_then(|()| self.name())?;
        self.expect("INTO")?;
        sync.into_existing =
            !self.is_at("EXISTING .") && !self.is_at("EXISTING USING") && self.take("EXISTING");
        sync.table = self.dotted()?;
        if self.is_at("(") {
            sync.columns = self.list(Self::column)?;
        }
        self.clauses(&SYNC_CLAUSES, |parser, clause| {
            match clause {
                "USING" => sync.using = parser.name()?.parse()?,
                "LOCATION" => sync.location = parser.text()?,
                "FORMAT" => sync.format = parser.name()?.parse()?,
                "KEYS" => sync.keys = parser.list(Self::name)?,
                "START AT" => sync.start_at = start_at(parser.text_or_dotted()?),
                "LEVELS" => sync.levels = parser.number()?,
                "EXCEPT" => sync.except = parser.list(|parser| parser.text_or_dotted()?.parse())?,
                "PARTITIONED BY" => sync.partitioned_by = parser.list(Self::partition_key)?,
                "EVERY" => sync.every_ms = parse_interval_ms(&parser.text()?)?,
                "QUEUE" => sync.queue = parser.text_or_dotted()?,
                "CORES" => sync.cores = parser.number()?,
                _ => sync.stops_on_loss = parser.stops()?,
            }
            Ok(())
        })?;
        sync.validate().map(|()| sync)
    }

    /// Without a path, it is the key of its name.
    fn column(&mut self) -> Result<ColumnMapping> {
        let (name, mut data_type) = (self.name()?, self.name()?);
        if self.is_at("(") {
            data_type = format!("{data_type}({})", self.list(Self::name)?.join(","));
        }
        let path = if self.take("PATH") { self.text()?.parse()? } else { JsonPath(vec![name.clone()]) };

        let mut column = ColumnMapping::new(name, data_type.parse()?, path);
        while self.take("OR") {
            column.other_paths.push(self.text()?.parse()?);
        }
        Ok(column)
    }

    fn partition_key(&mut self) -> Result<PartitionKey> {
        let first = self.name()?;
        if !self.take("(") {
            return Ok(PartitionKey { column: first, transform: Transform::Identity });
        }
        let key =
            PartitionKey { column: self.name()?, transform: first.trim_end_matches(['s', 'S']).parse()? };
        self.expect(")").map(|()| key)
    }
}

fn start_at(text: String) -> String {
    if text.starts_with(char::is_alphabetic) { text.to_lowercase() } else { text }
}

/// `5 minutes`, or `5m`.
pub fn parse_interval_ms(text: &str) -> Result<u64> {
    let units = [("millisecond", "ms"), ("second", "s"), ("minute", "m"), ("hour", "h"), ("day", "d")];
    let short = units.iter().fold(text.to_lowercase().replace(' ', ""), |text, (long, short)| {
        text.replace(&format!("{long}s"), short).replace(long, short)
    });
    let ms = crate::parse_duration(&short).ok().and_then(|time| time.as_millis().try_into().ok());
    ms.ok_or_else(|| InvalidSync("a sync commits at an interval such as '5 minutes'".to_owned()))
}
