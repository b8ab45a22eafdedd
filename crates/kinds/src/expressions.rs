//! CEL expressions in built-in kinds. This module knows their locations, variables and result types. A [`Compiler`]
//! validates each one, so that its errors appear among the others in upstream's order.

/// The purpose of an expression.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose<'a> {
    /// Whether a webhook or policy applies: a boolean, without variables.
    Condition,
    /// A value that those after it may use under this name, in the order of the calls.
    Variable(&'a str),
    /// Whether a request is right: a boolean.
    Validation,
    /// The message for a failed validation: a string, without the authorizer.
    Message,
    /// An audit annotation: a string or null.
    Annotation,
    /// An apply configuration: an `Object`.
    Apply,
    /// Which operations are carried out: a list of `JSONPatch`.
    JsonPatch,
}

/// An expression of an object that is checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Expression<'a> {
    /// The text to compile, never blank.
    pub text: &'a str,
    /// Its purpose.
    pub purpose: Purpose<'a>,
    /// Whether it may name `params`.
    pub params: bool,
    /// Whether it may name `variables`.
    pub variables: bool,
    /// Whether the old object has it, so that it may use all that the server knows.
    pub stored: bool,
}

/// Why an expression cannot be taken.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fault {
    /// It is wrong.
    Invalid(String),
    /// It is right, and cannot be run.
    Internal(String),
}

/// Compiles the expressions of one object in order.
pub trait Compiler {
    /// Compiles an expression; the error is upstream's text.
    fn compile(&mut self, expression: &Expression<'_>) -> Result<(), Fault>;

    /// Compiles the selector of a device and returns its estimated cost. A stored one may use every library.
    #[doc(hidden)]
    fn compile_device_selector(&mut self, _text: &str, _stored: bool) -> Result<u64, Fault> {
        Ok(0)
    }
}

/// Takes every expression, for checks of everything else.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Unchecked;

impl Compiler for Unchecked {
    fn compile(&mut self, _: &Expression<'_>) -> Result<(), Fault> {
        Ok(())
    }
}
