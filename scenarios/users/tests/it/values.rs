//! Generated values satisfy their schema.

use crate::fake::{body, described, inputs};
use hogwash_users::{Inputs, Numbers};
use proptest::prelude::*;
use proptest::test_runner::{Config, RngSeed};
use serde_json::{Value, json};

const MARK: &str = "mk0a1b2c";

fn generate(schema: &Value, numbers: Numbers) -> Value {
    let wrapped = json!({"type": "object", "required": ["it"], "properties": {"it": {"$ref": "#/it"}}});
    let operation = json!({"requestBody": {"content": {"application/json": {"schema": wrapped}}}});
    let description = json!({"openapi": "3.1.0", "it": schema, "paths": {"/things": {"post": operation}}});
    let api = described(&description.to_string()).expect("the description is valid");
    body(&api.request(0, &Inputs { numbers, ..inputs(MARK, &[]) }))["it"].take()
}

fn schemas() -> impl Strategy<Value = Value> {
    let leaf = prop_oneof![
        (0..40, 0..300).prop_map(|(min, more)| json!({"type": "string", "minLength": min, "maxLength": min + more})),
        (-2000..2000, 9..3000, 1..9).prop_map(|(min, more, step)| json!({"type": "integer", "minimum": min, "maximum": min + more, "multipleOf": step})),
        (-20..2000, 1..400).prop_map(|(min, more)| json!({"type": "number", "exclusiveMinimum": f64::from(min) / 10.0, "exclusiveMaximum": f64::from(min + more) / 10.0})),
        Just(json!({"enum": ["red", 2]})),
    ];
    leaf.prop_recursive(3, 12, 2, |inner| {
        prop_oneof![
            (inner.clone(), 0..4)
                .prop_map(|(items, min)| json!({"type": "array", "items": items, "minItems": min})),
            (inner.clone(), inner.clone())
                .prop_map(|(a, b)| json!({"required": ["a"], "properties": {"a": a, "b": b}})),
            inner.clone().prop_map(|schema| json!({"anyOf": [{"type": "null"}, schema]})),
            inner.prop_map(|schema| json!({"allOf": [schema]})),
        ]
    })
}

fn is_valid(value: &Value, schema: &Value) -> bool {
    let list = |value: &Value| value.as_array().cloned().unwrap_or_default();
    let number = value.as_f64().unwrap_or(f64::NAN);
    let length = value.as_str().map_or(list(value).len(), |text| text.chars().count()) as f64;
    schema.as_object().into_iter().flatten().all(|(key, rule)| {
        let bound = rule.as_f64().unwrap_or_default();
        match key.as_str() {
            "type" => [
                ("string", value.is_string()),
                ("integer", value.is_i64()),
                ("number", value.is_number()),
                ("array", value.is_array()),
            ]
            .iter()
            .any(|(name, is)| rule == name && *is),
            "minLength" | "minItems" => length >= bound,
            "maxLength" => length <= bound,
            "minimum" => number >= bound,
            "maximum" => number <= bound,
            "exclusiveMinimum" => number > bound,
            "exclusiveMaximum" => number < bound,
            "multipleOf" => number % bound == 0.0,
            "enum" => list(rule).contains(value),
            "items" => list(value).iter().all(|item| is_valid(item, rule)),
            "required" => value.get("a").is_some(),
            "properties" => {
                value.as_object().into_iter().flatten().all(|(name, value)| is_valid(value, &rule[name]))
            }
            _ => list(rule).iter().any(|branch| is_valid(value, branch)),
        }
    })
}

proptest! {
    #![proptest_config(Config { cases: 500, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Config::default() })]

    #[test]
    fn values_satisfy_the_schema(schema in schemas(), is_scarce: bool) {
        let value = generate(&schema, if is_scarce { Numbers::Scarce } else { Numbers::Usual });
        prop_assert!(is_valid(&value, &schema), "{value} for {schema}");
    }
}

fn text(schema: &Value) -> String {
    generate(schema, Numbers::Usual).as_str().unwrap_or_default().into()
}

#[test]
fn text_holds_the_mark_where_its_rules_allow() {
    let plain = |schema: Value| text(&schema);
    assert_eq!(plain(json!({"format": "email"})), "mk0a1b2c@example.com");
    assert_eq!(plain(json!({"format": "date-time"})), "2027-02-14T12:00:00Z");
    assert_eq!(plain(json!({"pattern": "^(?!-)[a-z0-9]+(-[a-z0-9]+)*$"})), MARK);
    let coded = plain(json!({"pattern": r"^[A-Z]{3}-\d{4}$"}));
    let classes: String = coded
        .chars()
        .map(|letter| {
            if letter.is_ascii_digit() {
                '0'
            } else if letter.is_ascii_uppercase() {
                'A'
            } else {
                letter
            }
        })
        .collect();
    assert_eq!(classes, "AAA-0000");
}

#[test]
fn cyclic_and_huge_schemas_give_small_values() {
    let own = json!({"$ref": "#/it"});
    let tree = json!({"required": ["up", "down"], "properties": {"up": own, "down": {"type": "array", "items": own}}});
    assert_eq!(generate(&tree, Numbers::Usual), json!({"down": []}));
    generate(&json!({"allOf": [own, own, own]}), Numbers::Usual);
    let many = |items: Value| json!({"type": "array", "minItems": 1e9, "items": items});
    assert!(
        generate(&many(many(many(json!({"type": "integer"})))), Numbers::Usual).to_string().len() < 100_000
    );
    assert!(text(&json!({"minLength": 1e12, "pattern": "((a{999}){999}){999}"})).len() <= 10_000);
}
