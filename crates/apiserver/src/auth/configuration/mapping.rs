//! Validates the claims of a verified token, and maps them to a user.

use super::Invalid;
use super::expression::Expression;
use super::file::{self, Jwt};
use super::variables::Variable;
use crate::auth::{UserInfo, oidc};
use cel::types::Type;
use object::{Map, Value, map, names};

/// The compiled rules of one issuer.
pub(super) struct Mapping {
    claim_rules: Vec<Rule>,
    username: Source,
    groups: Option<Source>,
    uid: Option<Source>,
    extra: Vec<(String, Expression)>,
    user_rules: Vec<Rule>,
}

enum Rule {
    Required { claim: String, value: String },
    Holds { expression: Expression, message: String },
}

enum Source {
    Claim { name: String, prefix: String },
    Computed(Expression),
}

impl Mapping {
    pub fn new(jwt: &Jwt) -> Result<Self, Invalid> {
        let mappings = &jwt.claim_mappings;
        let username = Source::new("username", &mappings.username)?;
        let username =
            username.ok_or_else(|| Invalid::new("claimMappings.username", "claim or expression is required"))?;
        let rules = jwt.claim_validation_rules.iter().map(|rule| &rule.expression);
        let mut texts =
            rules.chain(mappings.extra.iter().map(|it| &it.value_expression)).chain([&mappings.username.expression]);
        if mentions(&mappings.username.expression, "email") && !texts.any(|text| mentions(text, "email_verified")) {
            let why = "claims.email_verified must be used in this expression, in an extra mapping or in a claim validation rule";
            return Err(Invalid::new("claimMappings.username.expression", why));
        }
        let mut extra: Vec<(String, Expression)> = Vec::new();
        for (index, file::Extra { key, value_expression }) in mappings.extra.iter().enumerate() {
            let field = format!("claimMappings.extra[{index}]");
            if !is_extra_key(key) || extra.iter().any(|(other, _)| other == key) {
                let why = "must be a unique, lowercase, domain-prefixed path outside k8s.io and kubernetes.io";
                return Err(Invalid::new("key", why).within(&field));
            }
            extra.push((
                key.clone(),
                Expression::compile(&format!("{field}.valueExpression"), value_expression, Variable::Claims, None)?,
            ));
        }
        let claim_rule = |(index, rule)| Rule::of_claims(&format!("claimValidationRules[{index}]"), rule);
        let user_rule = |(index, rule): (usize, &file::UserRule)| {
            Rule::holds(&format!("userValidationRules[{index}]"), Variable::User, &rule.expression, &rule.message)
        };
        Ok(Mapping {
            claim_rules: jwt.claim_validation_rules.iter().enumerate().map(claim_rule).collect::<Result<_, _>>()?,
            username,
            groups: Source::new("groups", &mappings.groups)?,
            uid: Source::new("uid", &mappings.uid)?,
            extra,
            user_rules: jwt.user_validation_rules.iter().enumerate().map(user_rule).collect::<Result<_, _>>()?,
        })
    }

    /// Returns the user of a token's claims, or why the token is rejected.
    pub fn user(&self, claims: &Value) -> Result<UserInfo, String> {
        self.claim_rules.iter().try_for_each(|rule| rule.check(claims))?;
        let name = match &self.username {
            Source::Claim { name, prefix } => format!("{prefix}{}", oidc::username(claims, name)?),
            Source::Computed(expression) => Some(text("username", expression.evaluate(claims))?)
                .filter(|name| !name.is_empty())
                .ok_or("oidc: empty username via CEL expression is not allowed")?,
        };
        let groups = match &self.groups {
            None => Vec::new(),
            Some(Source::Claim { name, prefix }) => {
                let groups =
                    oidc::strings(claims.get(name)).ok_or("oidc: the groups must be a string or a list of strings")?;
                groups.into_iter().map(|group| format!("{prefix}{group}")).collect()
            }
            Some(Source::Computed(expression)) => texts("groups", expression.evaluate(claims))?,
        };
        let uid = match &self.uid {
            None => String::new(),
            Some(Source::Claim { name, .. }) => {
                text("uid", claims.get(name).cloned().ok_or("claim not present".to_owned()))?
            }
            Some(Source::Computed(expression)) => text("uid", expression.evaluate(claims))?,
        };
        let mut user = UserInfo { name, uid, groups, ..UserInfo::default() };
        oidc::add_credential_id(claims, &mut user);
        for (key, expression) in &self.extra {
            let values = texts(key, expression.evaluate(claims))?;
            user.extra.extend((!values.is_empty()).then(|| (key.clone(), values)));
        }
        let extra: Map = user.extra.clone().into_iter().collect();
        let fields = map! { "username" => user.name.as_str(), "uid" => user.uid.as_str(), "groups" => user.groups.clone(), "extra" => extra };
        let fields = Value::from(fields);
        self.user_rules.iter().try_for_each(|rule| rule.check(&fields))?;
        Ok(user)
    }
}

impl Source {
    fn new(
        attribute: &str,
        file::Source { claim, prefix, expression }: &file::Source,
    ) -> Result<Option<Self>, Invalid> {
        let field = format!("claimMappings.{attribute}");
        let needs_prefix = !claim.is_empty() && attribute != "uid";
        match (claim.is_empty(), expression.is_empty()) {
            (false, false) => Err(Invalid::new(&field, "claim and expression can't both be set")),
            _ if needs_prefix && prefix.is_none() => {
                Err(Invalid::new("prefix", "is required when claim is set; it can be the empty string").within(&field))
            }
            _ if !needs_prefix && prefix.is_some() => Err(Invalid::new("prefix", "can't be set here").within(&field)),
            (false, true) => {
                Ok(Some(Source::Claim { name: claim.clone(), prefix: prefix.clone().unwrap_or_default() }))
            }
            (true, false) => Expression::compile(&format!("{field}.expression"), expression, Variable::Claims, None)
                .map(Source::Computed)
                .map(Some),
            (true, true) => Ok(None),
        }
    }
}

impl Rule {
    fn of_claims(field: &str, rule: &file::ClaimRule) -> Result<Self, Invalid> {
        let file::ClaimRule { claim, required_value, expression, message } = rule;
        if claim.is_empty() && required_value.is_empty() && !expression.is_empty() {
            Rule::holds(field, Variable::Claims, expression, message)
        } else if !claim.is_empty() && expression.is_empty() && message.is_empty() {
            Ok(Rule::Required { claim: claim.clone(), value: required_value.clone() })
        } else {
            Err(Invalid::new(field, "set either claim and requiredValue, or expression and message"))
        }
    }

    fn holds(field: &str, variable: Variable, text: &str, message: &str) -> Result<Self, Invalid> {
        let expression = Expression::compile(&format!("{field}.expression"), text, variable, Some(Type::Bool))?;
        Ok(Rule::Holds { expression, message: format!("validation expression '{text}' failed: {message}") })
    }

    fn check(&self, input: &Value) -> Result<(), String> {
        match self {
            Rule::Required { claim, value } => oidc::require(input, claim, value),
            Rule::Holds { expression, message } => match expression.evaluate(input) {
                Ok(Value::Bool(true)) => Ok(()),
                Ok(_) => Err(format!("oidc: {message}")),
                Err(why) => Err(format!("oidc: {message}: {why}")),
            },
        }
    }
}

fn text(attribute: &str, value: Result<Value, String>) -> Result<String, String> {
    let text = value.and_then(|value| value.as_str().map(str::to_owned).ok_or("must be a string".to_owned()));
    text.map_err(|why| format!("oidc: failed to map {attribute}: {why}"))
}

/// Reads a result that is null, a string or a list of strings, and leaves out the empty strings.
fn texts(attribute: &str, value: Result<Value, String>) -> Result<Vec<String>, String> {
    let texts = value.and_then(|value| {
        let texts = oidc::strings(Some(&value)).ok_or("must be a string or a list of strings")?;
        Ok(texts.into_iter().filter(|text| !text.is_empty()).map(str::to_owned).collect())
    });
    texts.map_err(|why| format!("oidc: failed to map {attribute}: {why}"))
}

/// Returns whether an expression selects a claim, as in `claims.email` or `claims.?email`.
fn mentions(expression: &str, claim: &str) -> bool {
    let words: Vec<&str> =
        expression.split(|c: char| !c.is_alphanumeric() && c != '_').filter(|word| !word.is_empty()).collect();
    words.windows(2).any(|pair| pair == ["claims", claim])
}

fn is_extra_key(key: &str) -> bool {
    let Some((domain, path)) = key.split_once('/') else { return false };
    let is_reserved =
        ["k8s.io", "kubernetes.io"].iter().any(|own| domain == *own || domain.ends_with(&format!(".{own}")));
    !path.is_empty() && !is_reserved && key == key.to_lowercase() && names::dns1123_subdomain(domain).is_empty()
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::{json, yaml};

    fn mapping(text: &str) -> Result<Mapping, Invalid> {
        Mapping::new(&serde_json::from_str(&json::to_string(&yaml::parse(text.as_bytes()).unwrap())).unwrap())
    }

    #[test]
    fn rules_accept_and_map_claims() {
        let mapping = mapping(
            r#"
            claimValidationRules:
            - {claim: hd, requiredValue: example.com}
            - {expression: claims.exp - claims.nbf <= 100.0, message: too long}
            claimMappings:
              username: {expression: 'claims.sub + ":external"'}
              groups: {expression: 'claims.roles.split(",")'}
              uid: {claim: sub}
              extra: [{key: example.com/tenant, valueExpression: 'claims.?tenant.orValue("")'}]
            userValidationRules:
            - {expression: 'user.groups.all(group, !group.startsWith("system:"))', message: reserved}"#,
        )
        .unwrap();
        let user = |change: &str| {
            let mut claims = yaml::parse(b"{hd: example.com, exp: 200, nbf: 100, sub: ann, roles: 'a,,b'}").unwrap();
            let change = yaml::parse(change.as_bytes()).unwrap();
            change.as_object().unwrap().iter().for_each(|(key, value)| claims.set_at(&[key], value.clone()));
            mapping.user(&claims).map(|user| user.go_text())
        };
        assert_eq!(user("{}").unwrap(), "&{ann:external ann [a b] map[]}");
        assert_eq!(user("tenant: t").unwrap(), "&{ann:external ann [a b] map[example.com/tenant:[t]]}");
        for (change, why) in [
            ("hd: other", "does not match"),
            ("exp: 201", "too long"),
            ("roles: system:masters", "reserved"),
            ("sub: 1", "username"),
        ] {
            assert!(user(change).unwrap_err().contains(why), "{change}");
        }
    }

    #[test]
    fn an_error_names_its_field() {
        for (mappings, rest, field) in [
            ("", "", "claimMappings.username"),
            ("username: {claim: sub}", "", "claimMappings.username.prefix"),
            ("username: {expression: claims.email}", "", "claimMappings.username.expression"),
            ("username: {expression: user.name}", "", "claimMappings.username.expression"),
            (
                "username: {expression: claims.sub}, extra: [{key: k8s.io/a, valueExpression: claims.a}]",
                "",
                "claimMappings.extra[0].key",
            ),
            ("username: {expression: claims.sub}", "claimValidationRules: [{message: m}]", "claimValidationRules[0]"),
            (
                "username: {expression: claims.sub}",
                "userValidationRules: [{expression: '1'}]",
                "userValidationRules[0].expression",
            ),
        ] {
            assert_eq!(mapping(&format!("{{claimMappings: {{{mappings}}}, {rest}}}")).err().unwrap().field, field);
        }
    }
}
