//! JSON for programs: names in one style, and no number that a reader might round.

use serde::Serialize;
use serde_json::{Map, Value};

/// Readers that store numbers as floating point, as JavaScript does, hold integers exactly up to here.
const EXACT_MAX: u64 = 1 << 53;
/// Suffix of the field that repeats such a number as text.
const AS_TEXT: &str = "_text";

/// Facts as JSON for people and programs. A number too large for some readers is also given as text, in a field beside
/// it.
pub fn page(facts: &impl Serialize) -> String {
    match whole(facts) {
        // Serialised directly, the facts keep their order.
        None => serde_json::to_string_pretty(facts),
        Some(whole) => serde_json::to_string_pretty(&whole),
    }
    .expect("facts serialise")
}

/// The same on one line, for programs that read a stream.
pub fn line(facts: &impl Serialize) -> String {
    whole(facts)
        .map_or_else(|| serde_json::to_string(facts), |whole| serde_json::to_string(&whole))
        .expect("facts serialise")
}

/// Facts that are named in JSON-RPC's style, `likeThis`, repeated under names in the style of all other commands,
/// `like_this`.
pub fn renamed(facts: &impl Serialize) -> Value {
    let mut value = serde_json::to_value(facts).expect("facts serialise");
    each_object(&mut value, &|object| {
        let named = object
            .iter()
            .filter(|(name, _)| name.contains(|letter: char| letter.is_ascii_uppercase()));
        let named: Vec<_> = named.map(|(name, value)| (like_this(name), value.clone())).collect();
        object.extend(named);
    });
    value
}

fn like_this(name: &str) -> String {
    let letters = name.chars().flat_map(|letter| {
        let gap = letter.is_ascii_uppercase().then_some('_');
        gap.into_iter().chain([letter.to_ascii_lowercase()])
    });
    letters.collect()
}

/// The facts with their large numbers also as text; `None` if there are none.
fn whole(facts: &impl Serialize) -> Option<Value> {
    let plain = serde_json::to_value(facts).expect("facts serialise");
    let mut whole = plain.clone();
    each_object(&mut whole, &|object| {
        let texts: Vec<_> = object
            .iter()
            .filter_map(|(name, value)| Some((like_this(name) + AS_TEXT, as_text(value)?)))
            .collect();
        object.extend(texts);
    });
    (whole != plain).then_some(whole)
}

/// A number that is too large, or a list that contains one, as text.
fn as_text(value: &Value) -> Option<Value> {
    match value {
        Value::Number(number) => number
            .as_u64()
            .filter(|n| *n > EXACT_MAX)
            .map(|n| Value::String(n.to_string())),
        Value::Array(items) if items.iter().any(|item| item.is_number() && as_text(item).is_some()) => {
            Some(items.iter().map(|item| Value::String(item.to_string())).collect())
        }
        _ => None,
    }
}

fn each_object(value: &mut Value, change: &dyn Fn(&mut Map<String, Value>)) {
    match value {
        Value::Object(object) => {
            object.values_mut().for_each(|value| each_object(value, change));
            change(object);
        }
        Value::Array(items) => items.iter_mut().for_each(|item| each_object(item, change)),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn read(text: &str) -> Value {
        serde_json::from_str(text).expect("JSON")
    }

    #[test]
    fn only_numbers_that_a_reader_may_round_stand_there_as_text_too() {
        let facts =
            json!({"nodes": [{"stake": 9_007_199_254_740_993_u64, "votes": 3}], "roots": [1, u64::MAX], "at": 0.5});
        let expected = json!({
            "nodes": [{"stake": 9_007_199_254_740_993_u64, "stake_text": "9007199254740993", "votes": 3}],
            "roots": [1, u64::MAX], "roots_text": ["1", "18446744073709551615"], "at": 0.5,
        });
        assert_eq!(read(&page(&facts)), expected);
        assert_eq!(read(&line(&facts)), expected);
        assert_eq!(line(&facts).lines().count(), 1);
        let exact = json!({"stake": EXACT_MAX, "votes": [EXACT_MAX]});
        assert_eq!(read(&page(&exact)), exact);
    }

    #[test]
    fn the_text_of_a_number_has_one_name_whatever_that_of_the_number() {
        let stake = 1_u64 << 60;
        let expected = json!({"ownStake": stake, "own_stake": stake, "own_stake_text": stake.to_string()});
        assert_eq!(read(&line(&renamed(&json!({"ownStake": stake})))), expected);
    }

    #[test]
    fn names_of_json_rpc_stay_and_are_there_in_the_style_of_all_commands() {
        let facts = json!({"ownVote": 5, "root": 4, "blocks": [{"bankHash": "x", "slot": 4}]});
        let block = json!({"bankHash": "x", "bank_hash": "x", "slot": 4});
        assert_eq!(
            renamed(&facts),
            json!({"ownVote": 5, "own_vote": 5, "root": 4, "blocks": [block]})
        );
    }
}
