//! `GRANT`, `REVOKE`, `OWNER TO`, `UNDROP` and their `SHOW`s. Spark has none of them; the words are those of Databricks.

use crate::parser::Parser;
use crate::statement::{question, written};
use firesteel_spark_tree::{CatalogCommand, Condition, Statement};

type Result<T> = std::result::Result<T, Condition>;

impl Parser<'_> {
    pub fn grant_statement(&mut self) -> Result<Option<Statement>> {
        let statement = if self.take("GRANT") {
            self.grant(CatalogCommand::Grant, "TO")?
        } else if self.take("REVOKE") {
            self.grant(CatalogCommand::Revoke, "FROM")?
        } else if self.take_all(&["SHOW", "GRANTS"]) || self.take_all(&["SHOW", "GRANT"]) {
            question(CatalogCommand::ShowGrants, [self.securable()?])
        } else if self.take_all(&["SHOW", "TABLES", "DROPPED"]) {
            question(CatalogCommand::ShowDroppedTables, [("database", self.of_database()?)])
        } else if self.take("UNDROP") {
            self.expect("TABLE")?;
            question(CatalogCommand::UndropTable, [("table", Some(written(&self.identifier()?)))])
        } else {
            return Ok(None);
        };
        Ok(Some(statement))
    }

    /// `[SET] OWNER TO user`, behind the name of a `table` or `database`.
    pub fn new_owner(&mut self, kind: &str, name: &[String]) -> Result<Option<Statement>> {
        if !(self.take_all(&["OWNER", "TO"]) || self.take_all(&["SET", "OWNER", "TO"])) {
            return Ok(None);
        }
        Ok(Some(question(
            CatalogCommand::SetOwner,
            [(kind, Some(written(name))), ("users", Some(self.user()?))],
        )))
    }

    fn grant(&mut self, command: CatalogCommand, before_users: &str) -> Result<Statement> {
        let privileges = self.items(Self::privilege)?.join(",");
        let object = self.securable()?;
        self.expect(before_users)?;
        let users = self.items(Self::user)?.join(",");
        Ok(question(command, [("privileges", Some(privileges)), object, ("users", Some(users))]))
    }

    fn privilege(&mut self) -> Result<&'static str> {
        let word = ["SELECT", "MODIFY", "CREATE", "MANAGE", "ALL"].into_iter().find(|word| self.take(word));
        match word {
            Some("ALL") => self.take("PRIVILEGES"),
            Some("CREATE") => self.take("TABLE"),
            _ => false,
        };
        word.ok_or_else(|| self.unexpected_with("SELECT, MODIFY, CREATE, MANAGE or ALL PRIVILEGES"))
    }

    fn securable(&mut self) -> Result<(&'static str, Option<String>)> {
        self.expect("ON")?;
        let word =
            ["DATABASE", "SCHEMA", "NAMESPACE", "TABLE", "VIEW"].into_iter().find(|word| self.take(word));
        let kind = if matches!(word, None | Some("TABLE" | "VIEW")) { "table" } else { "database" };
        Ok((kind, Some(written(&self.identifier()?))))
    }

    fn user(&mut self) -> Result<String> {
        let name = if self.sees_string() { self.string()? } else { self.qualified_name()?.join(".") };
        if name.is_empty() || !name.chars().all(|c| c.is_alphanumeric() || "._-".contains(c)) {
            let message = format!(
                "`{name}` is not the name of a token: letters, digits, dots, dashes and underscores."
            );
            return Err(self.fault("INVALID_IDENTIFIER", "42602", message));
        }
        Ok(name)
    }
}
