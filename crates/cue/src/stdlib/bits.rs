//! Package `math/bits`.

use super::Package;
use crate::eval::Function;

pub(super) const PACKAGE: Package = Package {
    path: "math/bits",
    functions: &[
        Function::new("bits.And", 2, |c| c.ok(c.big_int(0)? & c.big_int(1)?)),
        Function::new("bits.At", 2, |c| c.ok(i64::from(c.big_int(0)?.bit(c.int(1)?)))),
        Function::new("bits.Clear", 2, |c| c.ok(c.big_int(0)? & !c.big_int(1)?)),
        Function::new("bits.Len", 1, |c| c.ok(c.big_int(0)?.bits() as i64)),
        Function::new("bits.Lsh", 2, |c| c.ok(c.big_int(0)? << c.int::<u16>(1)?)),
        Function::new("bits.OnesCount", 1, |c| c.ok(c.big_int(0)?.magnitude().count_ones() as i64)),
        Function::new("bits.Or", 2, |c| c.ok(c.big_int(0)? | c.big_int(1)?)),
        Function::new("bits.Rsh", 2, |c| c.ok(c.big_int(0)? >> c.int::<u32>(1)?)),
        Function::new("bits.Set", 3, |c| {
            let mut value = c.big_int(0)?;
            let bit @ (0 | 1) = c.int::<u8>(2)? else { return Err(c.error("a bit must be 0 or 1")) };
            value.set_bit(c.int::<u16>(1)?.into(), bit == 1);
            c.ok(value)
        }),
        Function::new("bits.Xor", 2, |c| c.ok(c.big_int(0)? ^ c.big_int(1)?)),
    ],
    constants: &[],
};
