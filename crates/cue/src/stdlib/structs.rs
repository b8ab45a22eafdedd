//! Package `struct`.

use super::Package;
use crate::Kinds;
use crate::eval::{Call, Function, Outcome};

pub(super) const PACKAGE: Package = Package {
    path: "struct",
    functions: &[
        Function::validator("struct.MinFields", 2, Kinds::STRUCT, |c| {
            let (count, min) = (field_count(c)?, c.int::<i64>(1)?);
            c.eventually(count >= min, format_args!("found {count} fields, expected at least {min}"))
        }),
        Function::validator("struct.MaxFields", 2, Kinds::STRUCT, |c| c.ok(field_count(c)? <= c.int(1)?)),
    ],
    constants: &[],
};

fn field_count<'a>(c: &Call<'a, '_>) -> Outcome<'a, i64> {
    Ok(c.composite(0, Kinds::STRUCT)?.regular_fields().count() as i64)
}
