//! SQL scripting: `BEGIN … END` with its control flow. The statements and conditions inside are parsed as texts of their own.

use firesteel_spark_tree::syntax::moved;
use firesteel_spark_tree::tokens::Kind;
use firesteel_spark_tree::{Catch, Compound, Condition, Handler, LoopKind, ScriptStep, Statement};

use crate::Arguments;
use crate::parser::Parser;

type Result<T> = std::result::Result<T, Condition>;

/// The labels of the blocks around a statement, each with whether it is a loop's.
type Labels = Vec<(String, bool)>;

impl Parser<'_> {
    pub fn script(&mut self) -> Result<Statement> {
        if !self.arguments.conf.flag("spark.sql.scripting.enabled", true) {
            let message = "BEGIN … END needs spark.sql.scripting.enabled=true.";
            return Err(self.fault("UNSUPPORTED_FEATURE.SQL_SCRIPTING", "0A000", message));
        }
        self.compound(None, &mut Labels::new()).map(Statement::Script)
    }

    fn compound(&mut self, label: Option<String>, around: &mut Labels) -> Result<Compound> {
        self.expect("BEGIN")?;
        self.take_all(&["NOT", "ATOMIC"]);
        let mut block = Compound { label, ..Compound::default() };
        while self.sees("DECLARE") {
            if self.sees_at(2, "HANDLER") {
                let handler = self.handler(&block.handlers)?;
                block.handlers.push(handler);
            } else if !block.handlers.is_empty() {
                break;
            } else if self.sees_at(2, "CONDITION") && !self.sees_any_at(1, &["VAR", "VARIABLE"]) {
                let name = self.declared_condition()?;
                if block.conditions.contains(&name) {
                    let message = format!("The block declares the condition {name} twice.");
                    return Err(self.fault("DUPLICATE_CONDITION_IN_SCOPE", "42734", message));
                }
                block.conditions.push(name);
            } else if self.sees_any_at(2, &["CURSOR", "ASENSITIVE", "INSENSITIVE"]) {
                return Err(self.unsupported("a cursor").instead("FOR row AS SELECT … DO … END FOR"));
            } else {
                block.steps.push(self.single_statement()?);
            }
            self.expect(";")?;
        }
        block.steps.extend(self.steps(around)?);
        self.expect("END")?;
        Ok(block)
    }

    /// `DECLARE name CONDITION [FOR SQLSTATE '…']`
    fn declared_condition(&mut self) -> Result<String> {
        self.advance();
        let name = self.name()?.to_uppercase();
        self.advance();
        self.take("FOR").then(|| self.sql_state()).transpose()?;
        Ok(name)
    }

    fn sql_state(&mut self) -> Result<String> {
        self.expect("SQLSTATE")?;
        self.take("VALUE");
        let state = self.string()?.to_uppercase();
        let is_error = !["00", "01", "XX"].iter().any(|class| state.starts_with(class));
        if state.len() == 5 && state.bytes().all(|byte| byte.is_ascii_alphanumeric()) && is_error {
            return Ok(state);
        }
        let message = format!(
            "'{state}' is no SQLSTATE: that has five letters or digits, and does not begin with 00, 01 or XX."
        );
        Err(self.fault("INVALID_SQLSTATE", "428B3", message).with("sqlState", state))
    }

    fn handler(&mut self, earlier: &[Handler]) -> Result<Handler> {
        self.advance();
        if self.sees("CONTINUE") {
            let message =
                "A CONTINUE handler is not supported; put the statement into a block with an EXIT handler.";
            return Err(self.fault("UNSUPPORTED_FEATURE.CONTINUE_EXCEPTION_HANDLER", "0A000", message));
        }
        self.expect_all(&["EXIT", "HANDLER", "FOR"])?;
        let catches = self.items(Self::catch)?;
        let is_taken = |catch: &&Catch| earlier.iter().any(|handler| handler.catches.contains(catch));
        if let Some(catch) = catches.iter().find(is_taken) {
            let kind = if matches!(catch, Catch::SqlState(_)) { "SQLSTATE" } else { "CONDITION" };
            let message = "Two handlers of this block catch the same.";
            return Err(self.fault(&format!("DUPLICATE_EXCEPTION_HANDLER.{kind}"), "42734", message));
        }
        // A handler cannot leave or repeat the blocks around it.
        let body = self.nested(|p| p.step(&mut Labels::new()))?;
        Ok(Handler { catches, body })
    }

    fn catch(&mut self) -> Result<Catch> {
        if self.sees("SQLSTATE") {
            return self.sql_state().map(Catch::SqlState);
        }
        if self.take("SQLEXCEPTION") {
            return Ok(Catch::SqlException);
        }
        if self.take_all(&["NOT", "FOUND"]) {
            return Ok(Catch::NotFound);
        }
        // As in Spark, a declared condition goes by its name, too, and not by its SQLSTATE.
        Ok(Catch::Condition(self.qualified_name()?.join(".").to_uppercase()))
    }

    /// Up to the word that ends them.
    fn steps(&mut self, around: &mut Labels) -> Result<Vec<ScriptStep>> {
        let mut steps = Vec::new();
        while !self.sees_any(&["END", "ELSE", "ELSEIF", "WHEN", "UNTIL"]) {
            if self.sees("DECLARE") {
                let name = if self.sees_at(2, "HANDLER") {
                    "INVALID_HANDLER_DECLARATION.WRONG_PLACE_OF_DECLARATION"
                } else {
                    "INVALID_VARIABLE_DECLARATION.ONLY_AT_BEGINNING"
                };
                let message =
                    "Declarations stand right behind BEGIN: variables and conditions, then handlers.";
                return Err(self.fault(name, "42K0M", message));
            }
            steps.push(self.nested(|p| p.step(around))?);
            self.expect(";")?;
        }
        Ok(steps)
    }

    fn step(&mut self, around: &mut Labels) -> Result<ScriptStep> {
        if self.sees_at(1, ":") && self.sees_any_at(2, &["BEGIN", "WHILE", "REPEAT", "LOOP", "FOR"]) {
            let label = self.name()?.to_lowercase();
            self.advance();
            return self.labelled(Some(label), around);
        }
        match self.text_of(self.token()).to_ascii_uppercase().as_str() {
            "BEGIN" | "WHILE" | "REPEAT" | "LOOP" | "FOR" => self.labelled(None, around),
            "IF" => self.branch("IF", "ELSEIF", around),
            "CASE" => self.branch("CASE", "WHEN", around),
            word @ ("LEAVE" | "ITERATE") => {
                self.advance();
                let label = self.name()?.to_lowercase();
                let wrong = |kind: &str, why: &str| {
                    self.fault(
                        &format!("INVALID_LABEL_USAGE.{kind}"),
                        "42K0L",
                        format!("{word} {label}: {why}."),
                    )
                };
                match around.iter().rfind(|(known, _)| *known == label) {
                    None => Err(wrong("DOES_NOT_EXIST", "no block or loop around it has this label")),
                    Some(_) if word == "LEAVE" => Ok(ScriptStep::Leave(label)),
                    Some((_, true)) => Ok(ScriptStep::Iterate(label)),
                    Some(_) => Err(wrong("ITERATE_IN_COMPOUND", "only a loop can be repeated")),
                }
            }
            _ => self.single_statement(),
        }
    }

    /// A block or a loop, and the label behind it.
    fn labelled(&mut self, label: Option<String>, around: &mut Labels) -> Result<ScriptStep> {
        let (outer, is_loop) = (around.len(), !self.sees("BEGIN"));
        if let Some(label) = &label {
            self.check_label(label, around)?;
            around.push((label.clone(), is_loop));
        }
        let step = match is_loop {
            true => self.repetition(label.clone(), around)?,
            false => ScriptStep::Compound(self.compound(label.clone(), around)?),
        };
        around.truncate(outer);
        if self.sees(";") {
            return Ok(step);
        }
        match (label, self.name()?.to_lowercase()) {
            (Some(begin), end) if begin == end => Ok(step),
            (Some(begin), end) => Err(self.fault(
                "LABELS_MISMATCH",
                "42K0L",
                format!("The block {begin} ends with the label {end}."),
            )),
            (None, end) => {
                let message = format!("The block ends with the label {end}, and begins without one.");
                Err(self.fault("END_LABEL_WITHOUT_BEGIN_LABEL", "42K0L", message))
            }
        }
    }

    fn check_label(&self, label: &str, around: &Labels) -> Result<()> {
        let (name, why) = if around.iter().any(|(known, _)| known == label) {
            ("LABEL_OR_FOR_VARIABLE_ALREADY_EXISTS", "is that of a block around it")
        } else if ["system", "session", "builtin"].contains(&label) {
            ("LABEL_OR_FOR_VARIABLE_NAME_FORBIDDEN", "is reserved")
        } else {
            return Ok(());
        };
        Err(self.fault(name, "42K0L", format!("The label {label} {why}; choose another.")))
    }

    fn repetition(&mut self, label: Option<String>, around: &mut Labels) -> Result<ScriptStep> {
        let token = self.advance();
        let word = self.text_of(token).to_ascii_uppercase();
        let mut kind = match word.as_str() {
            "WHILE" => LoopKind::While(self.test(None, "DO")?),
            "FOR" => {
                let is_named = self.sees_at(1, "AS") && self.sees_query_at(2);
                let variable = is_named.then(|| self.name()).transpose()?.map(|name| name.to_lowercase());
                self.skip(usize::from(is_named));
                variable.iter().try_for_each(|name| self.check_label(name, around))?;
                let (text, arguments) = self.text_before("DO")?;
                LoopKind::For { variable, query: self.parsed(text, text, &arguments)? }
            }
            _ => LoopKind::Forever,
        };
        if kind != LoopKind::Forever {
            self.expect("DO")?;
        }
        let body = self.steps(around)?;
        if word == "REPEAT" {
            self.expect("UNTIL")?;
            kind = LoopKind::Until(self.test(None, "END")?);
        }
        self.expect_all(&["END", &word])?;
        Ok(ScriptStep::Loop { label, kind: Box::new(kind), body })
    }

    /// `word` opens the statement, and `next` each arm but the first of an `IF`.
    fn branch(&mut self, word: &str, next: &str, around: &mut Labels) -> Result<ScriptStep> {
        self.advance();
        let subject = (word == "CASE" && !self.sees("WHEN")).then(|| self.text_before("WHEN")).transpose()?;
        let mut arms = Vec::new();
        while (word == "IF" && arms.is_empty()) || self.take(next) {
            let test = self.test(subject.as_ref(), "THEN")?;
            self.expect("THEN")?;
            arms.push((test, self.steps(around)?));
        }
        let otherwise = if self.take("ELSE") { self.steps(around)? } else { Vec::new() };
        self.expect_all(&["END", word])?;
        Ok(ScriptStep::Branch { arms, otherwise })
    }

    /// A condition, or a value that the subject of a `CASE` is compared with.
    fn test(&mut self, subject: Option<&(&str, Arguments)>, end: &str) -> Result<Statement> {
        let (text, mut arguments) = self.text_before(end)?;
        let query = match subject {
            Some((subject, own)) => {
                arguments.positional.splice(..0, own.positional.iter().cloned());
                format!("SELECT ({subject}) = ({text})")
            }
            None => format!("SELECT ({text})"),
        };
        self.parsed(&query, text, &arguments)
    }

    fn single_statement(&mut self) -> Result<ScriptStep> {
        let is_assignment = self.sees("SET") && !self.sees_any_at(1, &["VAR", "VARIABLE"]);
        let (text, arguments) = self.text_before(";")?;
        let statement = match is_assignment {
            true => self.parsed(&format!("SET VAR {}", &text["SET".len()..]), text, &arguments),
            false => self.parsed(text, text, &arguments),
        };
        match statement {
            Ok(statement) => Ok(ScriptStep::Statement(Box::new(statement))),
            Err(error) if error.state == "0A000" => Ok(ScriptStep::Refused(Box::new(error))),
            Err(error) => Err(error),
        }
    }

    /// Parses `text`, which stands for the part `written` of the script.
    fn parsed(&self, text: &str, written: &str, arguments: &Arguments) -> Result<Statement> {
        crate::parse_statement_with(text, arguments).map_err(|mut error| {
            // It has its hint, and must not be told again at the place of this parser.
            error.parameters.remove("hint");
            let offset = written.as_ptr() as usize - self.text().as_ptr() as usize;
            moved(error, self.text()[..offset].matches('\n').count(), 0)
        })
    }
}

impl<'a> Parser<'a> {
    /// Skips to the next `end` outside brackets and `CASE` expressions. Returns the text before it, and the values of its parameters.
    fn text_before(&mut self, end: &str) -> Result<(&'a str, Arguments)> {
        let (start, mut stop) = (self.token().start, None);
        let (mut depth, mut positional) = (0usize, Vec::new());
        while !(self.sees(";") || self.token().kind == Kind::End || (depth == 0 && self.sees(end))) {
            if self.sees_any(&["(", "CASE"]) {
                depth += 1;
            } else if self.sees_any(&[")", "END"]) {
                depth = depth.saturating_sub(1);
            }
            stop = Some(self.token().end);
            if self.sees("?") {
                positional.push(self.parameter()?);
            } else {
                // What follows a dot is a name, whatever word it is.
                let tokens = if self.sees(".") && self.ahead(1).kind == Kind::Word { 2 } else { 1 };
                stop = Some(self.ahead(tokens - 1).end);
                self.skip(tokens);
            }
        }
        let stop = stop.filter(|_| self.sees(end)).ok_or_else(|| self.unexpected())?;
        Ok((&self.text()[start..stop], Arguments { positional, ..self.arguments.clone() }))
    }
}
