//! Compiles the selectors of Dynamic Resource Allocation: CEL expressions over the variable `device`.

use cel::ast::{Ast, Comprehension, Expr, ExprId, ExprKind, ListExpr, Literal};
use cel::check::check;
use cel::env::{Env, TypeProvider, VariableDecl};
use cel::estimate::{SizeEstimate, SizeEstimator, Step, estimate};
use cel::interpret::Program;
use cel::library::ExpressionSet;
use cel::parse::{ParserOptions, parse};
use cel::types::Type;
use kinds::expressions::Fault;
use object::internal::version::{Behavior, gate_enabled};
use std::sync::Arc;

const DEVICE: &str = "kubernetes.DRADevice";

/// Compiles a selector and returns the most that it is estimated to cost.
pub(super) fn compile(text: &str, set: ExpressionSet) -> Result<u64, Fault> {
    let failed = |why: String| Fault::Invalid(format!("compilation failed: {why}"));
    // New expressions are compiled as the previous version would, which may not know the field yet.
    let is_known = set == ExpressionSet::Stored || Behavior::RevisedDeviceValidation.is_active();
    let device = Device { can_be_shared: is_known && gate_enabled("DRAConsumableCapacity") };
    let env = Env::kubernetes(set).with_provider(Arc::new(device));
    let env = env.with_variables([VariableDecl::new("device", Type::object(DEVICE))]);
    let mut ast = parse(text, &ParserOptions::default()).map_err(|issues| failed(issues.to_string()))?;
    let Ast { expr, source } = &mut ast;
    expand_bindings(expr, &mut source.positions);
    let checked = check(&env, ast).map_err(|issues| failed(issues.to_string()))?;
    let ty = checked.result_type();
    if !matches!(ty, Type::Bool | Type::Any) {
        return Err(Fault::Invalid(format!("must evaluate to bool or the unknown type, not {ty}")));
    }
    Program::new(&checked).map_err(|why| Fault::Internal(format!("program instantiation failed: {why}")))?;
    Ok(estimate(&checked, &device).max)
}

/// The type of `device`, and the sizes of its parts.
#[derive(Clone, Copy)]
struct Device {
    can_be_shared: bool,
}

impl TypeProvider for Device {
    fn find_type(&self, name: &str) -> Option<Type> {
        (name == DEVICE).then(|| Type::object(DEVICE))
    }

    fn field_type(&self, object: &str, field: &str) -> Option<Type> {
        let by_domain_and_name = |value| Type::map(Type::String, Type::map(Type::String, value));
        match field {
            _ if object != DEVICE => None,
            "driver" => Some(Type::String),
            "attributes" => Some(by_domain_and_name(Type::Any)),
            "capacity" => Some(by_domain_and_name(Type::object("kubernetes.Quantity"))),
            "allowMultipleAllocations" if self.can_be_shared => Some(Type::Bool),
            _ => None,
        }
    }

    fn field_names(&self, object: &str) -> Vec<Arc<str>> {
        let all = ["allowMultipleAllocations", "attributes", "capacity", "driver"];
        all.into_iter().filter(|field| self.field_type(object, field).is_some()).map(Arc::from).collect()
    }
}

impl SizeEstimator for Device {
    fn size(&self, path: &[Step]) -> Option<SizeEstimate> {
        let [Step::Field(variable), Step::Field(field), rest @ ..] = path else { return None };
        let max = match (&**field, rest) {
            _ if &**variable != "device" => return None,
            ("driver", []) | ("attributes" | "capacity", [Step::Keys]) => 63,
            ("attributes" | "capacity", [] | [Step::Values] | [Step::Values, Step::Keys]) => 32,
            ("attributes", [Step::Values, Step::Values | Step::Field(_)]) => 64,
            _ => return None,
        };
        Some(SizeEstimate { min: 0, max })
    }
}

/// Expands the macro `cel.bind(NAME, VALUE, BODY)`, which only this environment has, into a loop over no items.
fn expand_bindings(expr: &mut Expr, positions: &mut Vec<u32>) {
    let children: Vec<&mut Expr> = match &mut expr.kind {
        ExprKind::Literal(_) | ExprKind::Ident(_) => Vec::new(),
        ExprKind::Select(select) => vec![&mut select.operand],
        ExprKind::Call(call) => call.target.iter_mut().chain(&mut call.args).collect(),
        ExprKind::List(list) => list.elements.iter_mut().collect(),
        ExprKind::Map(entries) => entries.iter_mut().flat_map(|entry| [&mut entry.key, &mut entry.value]).collect(),
        ExprKind::Struct(object) => object.fields.iter_mut().map(|field| &mut field.value).collect(),
        ExprKind::Comprehension(all) => {
            vec![&mut all.range, &mut all.accu_init, &mut all.condition, &mut all.step, &mut all.result]
        }
    };
    children.into_iter().for_each(|child| expand_bindings(child, positions));
    let ExprKind::Call(call) = &expr.kind else { return };
    let is_on_cel =
        matches!(call.target.as_ref().map(|target| &target.kind), Some(ExprKind::Ident(name)) if &**name == "cel");
    let (true, "bind", [variable, value, body]) = (is_on_cel, &*call.function, &call.args[..]) else { return };
    let ExprKind::Ident(name) = &variable.kind else { return };
    let mut node = |kind| {
        positions.push(u32::MAX);
        Expr { id: (positions.len() - 1) as ExprId, kind }
    };
    expr.kind = ExprKind::Comprehension(Box::new(Comprehension {
        range: node(ExprKind::List(ListExpr { elements: Vec::new(), optional: Vec::new() })),
        iter_var: "#unused".into(),
        iter_var2: None,
        accu_var: name.clone(),
        accu_init: value.clone(),
        condition: node(ExprKind::Literal(Literal::Bool(false))),
        step: variable.clone(),
        result: body.clone(),
    }));
}
