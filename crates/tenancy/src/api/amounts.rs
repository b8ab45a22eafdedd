//! Resource lists: their arithmetic and their stored form.

use kinds::quantity::Quantity;
use object::Value;
use runtime::internal::typed::Raw;
use serde::{Deserialize, Deserializer, Serializer};
use std::collections::BTreeMap;

/// Quantities by the resource names of a ResourceQuota.
pub type Amounts = BTreeMap<String, Quantity>;

/// A resource list as its author wrote it. An entry need not be a quantity.
pub type Entries = BTreeMap<String, Raw>;

/// Reads a quantity from a string or an integer.
pub fn quantity(value: &Value) -> Option<Quantity> {
    value.as_int().map(Quantity::of_integer).or_else(|| Quantity::parse(value.as_str()?).ok())
}

/// Returns the entries that are quantities.
pub fn amounts(entries: &Entries) -> Amounts {
    entries.iter().filter_map(|(name, value)| Some((name.clone(), quantity(value)?))).collect()
}

/// Formats a resource list.
pub fn entries(amounts: &Amounts) -> Entries {
    amounts.iter().map(|(name, amount)| (name.clone(), Raw(amount.to_string().into()))).collect()
}

/// Returns amounts that are formatted exactly. The binary format would round a fraction up.
pub fn exact(amounts: &Amounts) -> Amounts {
    let exact = |amount: Quantity| if amount.is_integer() { amount } else { Quantity::of_integer(0).plus(amount) };
    amounts.iter().map(|(name, amount)| (name.clone(), exact(*amount))).collect()
}

/// Returns an amount as a floating-point number, with a precision of thousandths.
pub fn number(amount: Quantity) -> f64 {
    if amount.is_integer() { amount.value() as f64 } else { amount.milli_value() as f64 / 1000.0 }
}

/// Returns an amount, or zero.
pub fn get(amounts: &Amounts, name: &str) -> Quantity {
    amounts.get(name).copied().unwrap_or(Quantity::of_integer(0))
}

/// Adds `more` to `total`.
pub fn add(total: &mut Amounts, more: &Amounts) {
    for (name, amount) in more.iter().filter(|(_, amount)| amount.sign().is_ne()) {
        total.insert(name.clone(), amount.plus(get(total, name)));
    }
}

/// Returns the amounts by which `left` exceeds `right`.
pub fn excess(left: &Amounts, right: &Amounts) -> Amounts {
    let differences = left.iter().map(|(name, amount)| (name.clone(), amount.minus(get(right, name))));
    differences.filter(|(_, difference)| difference.sign().is_gt()).collect()
}

/// The stored form of [`Amounts`].
pub(super) mod list {
    use super::{Amounts, Deserialize, Deserializer, Entries, Serializer, amounts};

    pub fn serialize<S: Serializer>(list: &Amounts, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(list.iter().map(|(name, amount)| (name, amount.to_string())))
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Amounts, D::Error> {
        Entries::deserialize(deserializer).map(|entries| amounts(&entries))
    }
}

/// The stored form of a single quantity.
pub(super) mod single {
    use super::{Deserialize, Deserializer, Quantity, Raw, Serializer, quantity};

    pub fn serialize<S: Serializer>(amount: &Option<Quantity>, serializer: S) -> Result<S::Ok, S::Error> {
        serde::Serialize::serialize(&amount.map(|amount| amount.to_string()), serializer)
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Quantity>, D::Error> {
        Raw::deserialize(deserializer).map(|value| quantity(&value))
    }
}
