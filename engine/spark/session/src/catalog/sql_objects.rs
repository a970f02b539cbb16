//! SQL variables and functions in a query, looked up where its session is.

use super::Names;
use super::binding::DefinitionId;
use super::errors::quoted;
use firesteel_spark_plans::{ResolveBody, SqlFunction, SqlObjects, Variable};
use firesteel_spark_tree::Condition;
use std::sync::Arc;

impl SqlObjects for Names<'_> {
    fn variable(&self, parts: &[String]) -> Option<(Variable, usize)> {
        let of_session = |name: &[String]| {
            let variable =
                self.binding.remember("variable", &quoted(name), || self.cx.session.variables.get(name));
            let variable = variable.filter(|_| !self.is_stored && !self.locals.hides_session)?;
            self.binding.note_object(DefinitionId::Sql(format!("{variable:?}")));
            self.uses.borrow_mut().temporary.get_or_insert_with(|| ("variable", variable.name.clone()));
            Some(variable)
        };
        (1..=parts.len().min(3)).rev().find_map(|used| {
            let local = self.locals.find(&parts[..used]).map(|(_, variable)| variable);
            Some((local.or_else(|| of_session(&parts[..used]))?, used))
        })
    }

    fn sql_function(&self, name: &str) -> Result<Option<Arc<SqlFunction>>, Condition> {
        let look_up = || {
            let parts: Vec<String> = name.split('.').map(str::to_owned).collect();
            let found = match self.cx.temporary_function(&parts).filter(|_| !self.is_stored) {
                None => self.cx.stored_function(&parts, &self.binding.database)?,
                found => found,
            };
            found
                .map(|(function, place)| self.cx.parse_function(&function, place.as_ref()).map(Arc::new))
                .transpose()
        };
        let function: Option<Arc<SqlFunction>> = self.binding.remember("SQL function", name, look_up)?;
        if let Some(function) = &function {
            self.binding.note_object(DefinitionId::Sql(format!("{function:?}")));
        }
        if function.as_ref().is_some_and(|function| function.is_temporary) {
            self.uses.borrow_mut().temporary.get_or_insert_with(|| ("function", name.to_owned()));
        }
        Ok(function)
    }

    fn in_function(
        &self,
        function: &SqlFunction,
        parameters: Vec<Variable>,
        resolve: ResolveBody<'_>,
    ) -> Result<(), Condition> {
        let key = function.full_name.to_lowercase();
        if self.locals.calls.contains(&key) {
            let path = [self.locals.calls.as_slice(), std::slice::from_ref(&key)].concat().join(" -> ");
            return Err(Condition::new(
                "CYCLIC_FUNCTION_REFERENCE",
                "42887",
                format!("a SQL function cannot call itself: {path}"),
            )
            .with("path", path));
        }
        let cx = self.cx.with_captured(&function.settings);
        let locals = self.locals.called(&key).nested(Some(&function.name), parameters);
        let inside = self.of_function(&cx, function, locals);
        resolve(&inside, &cx.functions)
    }
}
