//! The CEL expressions of an AuthenticationConfiguration.

use super::Invalid;
use super::variables::{self, UserType, Variable};
use cel::check::check;
use cel::env::{Env, VariableDecl};
use cel::interpret::{Limits, Program};
use cel::library::ExpressionSet;
use cel::parse::{ParserOptions, parse};
use cel::types::Type;
use object::Value;
use object::internal::version::{self, Version};
use std::sync::Arc;

/// The cost limit of one evaluation, which is that of a validation rule.
const MAX_COST: u64 = 1_000_000;

/// A compiled expression about one variable.
pub(super) struct Expression {
    program: Program,
    variable: Variable,
    version: Version,
}

impl Expression {
    /// Compiles the expression in a field. If `result` is given, the expression must be able to have that type.
    pub fn compile(field: &str, text: &str, variable: Variable, result: Option<Type>) -> Result<Self, Invalid> {
        let failed = |why: String| Invalid::new(field, format!("compilation failed: {why}"));
        let env = Env::kubernetes(ExpressionSet::Stored)
            .with_provider(Arc::new(UserType))
            .with_variables([VariableDecl::new(variable.name(), variable.declared_type())]);
        let parsed = parse(text, &ParserOptions::default()).map_err(|error| failed(error.to_string()))?;
        let checked = check(&env, parsed).map_err(|error| failed(error.to_string()))?;
        if let Some(wanted) = result.filter(|wanted| ![wanted, &Type::Dyn].contains(&checked.result_type())) {
            return Err(Invalid::new(field, format!("must evaluate to {wanted}")));
        }
        let program = Program::new(&checked).map_err(|error| failed(error.to_string()))?;
        Ok(Expression { program, variable, version: version::selected() })
    }

    pub fn evaluate(&self, input: &Value) -> Result<Value, String> {
        let variables = [(self.variable.name(), variables::read(input, self.version))];
        let evaluation = self.program.eval(&variables, Limits { cost: MAX_COST, ..Limits::NONE });
        cel_object::json(&evaluation.result.map_err(|error| error.to_string())?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn claims_are_read_as_by_each_version_of_kube_apiserver() {
        let claims = object::yaml::parse(b"{id: 123456789, kubernetes.io: {namespace: a}}").unwrap();
        for (text, results) in [
            ("string(claims.id)", ["123456789", "1.23456789e+08"]),
            ("claims.?kubernetes__dot__io.__namespace__.orValue('none')", ["none", "a"]),
            ("claims['kubernetes.io']['namespace']", ["a", "a"]),
        ] {
            for (version, result) in Version::all().zip(results) {
                let expression =
                    Expression { version, ..Expression::compile("", text, Variable::Claims, None).unwrap() };
                assert_eq!(expression.evaluate(&claims), Ok(result.into()), "{text} in {version}");
            }
        }
    }

    #[test]
    fn a_misspelled_field_of_the_user_does_not_compile() {
        let compiles = |text| Expression::compile("", text, Variable::User, Some(Type::Bool)).is_ok();
        assert!(compiles("has(user.groups) && user.uid in user.extra[user.username]"));
        assert!(!compiles("has(user.group)"));
    }
}
