//! The variables `claims` and `user`: their types, and how an expression reads them.

use cel::env::TypeProvider;
use cel::types::Type;
use cel::value::{AdaptedList, Data, List, ListAdapter, Map, MapAdapter, Result as CelResult, Value as Cel};
use object::Value;
use object::internal::version::Version;
use std::sync::Arc;

const USER_TYPE: &str = "kubernetes.UserInfo";

#[derive(Clone, Copy)]
pub(super) enum Variable {
    Claims,
    User,
}

impl Variable {
    pub fn name(self) -> &'static str {
        match self {
            Variable::Claims => "claims",
            Variable::User => "user",
        }
    }

    pub fn declared_type(self) -> Type {
        match self {
            Variable::Claims => Type::map(Type::String, Type::Dyn),
            Variable::User => Type::object(USER_TYPE),
        }
    }
}

/// Declares the fields of `user`, so that a rule about a misspelled one does not compile.
pub(super) struct UserType;

fn fields_of(object: &str) -> Vec<(&'static str, Type)> {
    if object != USER_TYPE {
        return Vec::new();
    }
    let strings = Type::list(Type::String);
    let extra = Type::map(Type::String, strings.clone());
    vec![("extra", extra), ("groups", strings), ("uid", Type::String), ("username", Type::String)]
}

impl TypeProvider for UserType {
    fn find_type(&self, name: &str) -> Option<Type> {
        (name == USER_TYPE).then(|| Type::object(name))
    }

    fn field_type(&self, object: &str, field: &str) -> Option<Type> {
        fields_of(object).into_iter().find_map(|(name, declared)| (name == field).then_some(declared))
    }

    fn field_names(&self, object: &str) -> Vec<Arc<str>> {
        fields_of(object).into_iter().map(|(name, _)| name.into()).collect()
    }
}

/// Returns a variable's value as that version of kube-apiserver presents it.
pub(super) fn read(value: &Value, version: Version) -> Cel<'_> {
    if version.minor() < 34 { cel_object::dynamic(value) } else { Since134::read(value) }
}

/// From Kubernetes 1.34, every number is a double, and `a__dot__b` also selects the key `a.b`.
struct Since134;

impl Since134 {
    fn read(data: &Value) -> Cel<'_> {
        match data {
            Value::Int(number) => Cel::Double(*number as f64),
            Value::Array(_) => Cel::List(List::Adapted(AdaptedList { adapter: &Since134, data })),
            Value::Object(_) => Cel::Map(Map::Adapted { adapter: &Since134, data }),
            scalar => cel_object::dynamic(scalar),
        }
    }
}

fn items(data: &Data) -> &[Value] {
    data.downcast_ref().and_then(Value::as_array).unwrap_or_default()
}

fn fields(data: &Data) -> Option<&object::Map> {
    data.downcast_ref().and_then(Value::as_object)
}

impl ListAdapter for Since134 {
    fn len(&self, data: &Data) -> usize {
        items(data).len()
    }

    fn get<'a>(&'a self, data: &'a Data, index: usize) -> CelResult<Cel<'a>> {
        Ok(items(data).get(index).map_or(Cel::Null, Since134::read))
    }
}

impl MapAdapter for Since134 {
    fn len(&self, data: &Data) -> usize {
        fields(data).map_or(0, object::Map::len)
    }

    fn get<'a>(&'a self, data: &'a Data, key: &str) -> Option<CelResult<Cel<'a>>> {
        let fields = fields(data)?;
        let unescaped = fields.keys().find(|name| schema::escape(name).is_some_and(|escaped| escaped == key));
        fields.get(unescaped.unwrap_or(key)).map(|value| Ok(Since134::read(value)))
    }

    fn key<'a>(&'a self, data: &'a Data, index: usize) -> Option<&'a str> {
        fields(data)?.keys().nth(index)
    }
}
