//! The predeclared functions and the standard packages.

mod arguments;
mod bits;
mod crypto;
mod csv;
mod encoding;
mod json;
mod list;
mod math;
mod net;
mod path;
mod predeclared;
mod regexp;
mod strconv;
mod strings;
mod structs;
mod time;
mod uuid;
mod yaml;

use crate::eval::{Function, Outcome, Term};
use crate::syntax::ast::FunctionId;

/// The result of a function.
type Returned<'a> = Outcome<'a, Term<'a>>;

struct Package {
    path: &'static str,
    functions: &'static [Function],
    /// Names and values, the latter in CUE.
    constants: &'static [(&'static str, &'static str)],
}

pub enum Member {
    Function(FunctionId),
    /// The source of the value.
    Constant(&'static str),
}

/// The index of the functions that need no import.
pub const PREDECLARED: usize = 0;

static PACKAGES: &[Package] = &[
    predeclared::PACKAGE,
    bits::PACKAGE,
    crypto::ED25519,
    crypto::HMAC,
    crypto::MD5,
    crypto::SHA1,
    crypto::SHA256,
    crypto::SHA512,
    csv::PACKAGE,
    encoding::BASE64,
    encoding::HEX,
    json::PACKAGE,
    list::PACKAGE,
    math::PACKAGE,
    net::PACKAGE,
    path::PACKAGE,
    regexp::PACKAGE,
    strconv::PACKAGE,
    strings::PACKAGE,
    structs::PACKAGE,
    time::PACKAGE,
    uuid::PACKAGE,
    yaml::PACKAGE,
];

/// Returns the import paths, in the order of the packages' indexes.
pub fn paths() -> impl Iterator<Item = &'static str> {
    PACKAGES.iter().map(|package| package.path)
}

pub fn member(package: usize, name: &str) -> Option<Member> {
    let Package { functions, constants, .. } = PACKAGES[package];
    match functions.iter().position(|function| function.name.rsplit('.').next() == Some(name)) {
        Some(function) => Some(Member::Function(FunctionId { package, function })),
        None => constants.iter().find(|constant| constant.0 == name).map(|constant| Member::Constant(constant.1)),
    }
}

pub fn function(id: FunctionId) -> &'static Function {
    &PACKAGES[id.package].functions[id.function]
}
