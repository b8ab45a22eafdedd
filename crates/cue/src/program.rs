//! Compiled files.

use crate::Error;
use crate::resolve;
use crate::syntax::ast::Unit;
use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;

/// A parsed file whose names are resolved. It is cheap to clone and can be shared between threads.
#[derive(Clone)]
pub struct Program(pub(crate) Arc<Unit>);

/// The names that the host provides to a file, in addition to the standard library.
#[derive(Clone, Default)]
pub struct Options {
    packages: HashMap<String, Arc<Unit>>,
    globals: Vec<String>,
}

impl Options {
    /// Makes `package` available under the import path `path`.
    #[must_use]
    pub fn package(mut self, path: &str, package: Program) -> Self {
        self.packages.insert(path.to_owned(), package.0);
        self
    }

    /// Lets the file refer to the top-level field `name` without declaring it. References to the field are incomplete
    /// until it is filled.
    #[must_use]
    pub fn global(mut self, name: &str) -> Self {
        self.globals.push(name.to_owned());
        self
    }
}

impl Program {
    /// Compiles a file that imports only the standard library. `name` appears in the positions of errors.
    ///
    /// # Errors
    ///
    /// Returns the first syntax error, unknown name or unknown import.
    pub fn compile(name: &str, source: &str) -> Result<Program, Error> {
        Self::compile_with(name, source, &Options::default())
    }

    /// Compiles a file that may use the packages and global names of `options`.
    ///
    /// # Errors
    ///
    /// The same as for [`Program::compile`].
    pub fn compile_with(name: &str, source: &str, options: &Options) -> Result<Program, Error> {
        let unit = resolve::compile_file(name, source, &options.packages, &options.globals);
        unit.map(Program).map_err(|error| error.locate(name, source))
    }

    /// Returns the import paths, in source order.
    pub fn imports(&self) -> impl Iterator<Item = &str> {
        self.0.imports.iter().map(|import| import.path.as_str())
    }

    /// Returns the source text.
    pub fn source(&self) -> &str {
        &self.0.source
    }
}

impl fmt::Debug for Program {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Program").field(&self.0.name).finish()
    }
}
