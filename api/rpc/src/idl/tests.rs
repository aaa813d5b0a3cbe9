use super::*;
use serde_json::json;

const ADDRESS: &str = "Fg6PaFpoGXkYsidMpWTK6W2BeZ7FEfcYkg476zPFsLnS";

/// An IDL whose account `State` has the discriminator 7 and one field, `x`.
fn with_field(ty: Value, mut types: Vec<Value>) -> Idl {
    types.push(json!({"name": "State", "type": {"kind": "struct", "fields": [{"name": "x", "type": ty}]}}));
    let idl = json!({
        "address": ADDRESS,
        "metadata": {"name": "vault", "version": "0.1.0", "spec": "0.1.0"},
        "instructions": [],
        "accounts": [{"name": "State", "discriminator": [7]}],
        "types": types,
    });
    Idl::parse(idl).expect("an IDL")
}

fn field(idl: &Idl, body: &[u8]) -> Result<Value, DecodeError> {
    idl.decode_account(&[&[7], body].concat())
        .map(|mut decoded| decoded.value["x"].take())
}

fn defined(name: &str) -> Value {
    json!({"defined": {"name": name}})
}

#[test]
fn every_type_decodes_and_every_truncation_is_refused() {
    let cases = [
        (json!("bool"), vec![1], json!(true)),
        (json!("u8"), vec![255], json!(255)),
        (json!("i8"), vec![255], json!(-1)),
        (json!("u16"), vec![1, 2], json!(513)),
        (json!("i16"), vec![0, 128], json!(i16::MIN)),
        (json!("u32"), vec![255; 4], json!(u32::MAX)),
        (json!("i32"), vec![255; 4], json!(-1)),
        (json!("u64"), vec![255; 8], json!(u64::MAX)),
        (json!("i64"), i64::MIN.to_le_bytes().to_vec(), json!(i64::MIN)),
        (
            json!("u128"),
            vec![255; 16],
            json!("340282366920938463463374607431768211455"),
        ),
        (json!("i128"), vec![255; 16], json!("-1")),
        (json!("u256"), vec![171; 32], json!("ab".repeat(32))),
        (json!("f32"), 1.5_f32.to_le_bytes().to_vec(), json!("1.5")),
        (json!("f64"), f64::NAN.to_le_bytes().to_vec(), json!("NaN")),
        (json!("pubkey"), vec![0; 32], json!("1".repeat(32))),
        (json!("string"), vec![3, 0, 0, 0, b'h', b'i', 255], json!("hi\u{fffd}")),
        (json!("bytes"), vec![2, 0, 0, 0, 1, 255], json!("0x01ff")),
        (json!({"option": "u8"}), vec![0], json!(null)),
        (json!({"option": "u8"}), vec![1, 9], json!(9)),
        (json!({"vec": "u8"}), vec![2, 0, 0, 0, 4, 5], json!([4, 5])),
        (json!({"array": ["i8", 2]}), vec![4, 255], json!([4, -1])),
    ];
    for (ty, body, expected) in cases {
        let idl = with_field(ty.clone(), Vec::new());
        assert_eq!(field(&idl, &body), Ok(expected), "{ty}");
        for length in 0..body.len() {
            assert_eq!(
                field(&idl, &body[..length]),
                Err(DecodeError::Truncated),
                "{ty}, {length} bytes"
            );
        }
    }
}

#[test]
fn an_enum_shows_its_variant_with_its_fields() {
    let variants = json!([
        {"name": "Open"},
        {"name": "Pair", "fields": ["u8", "bool"]},
        {"name": "Until", "fields": [{"name": "day", "type": "u8"}]},
    ]);
    let idl = with_field(
        defined("Lock"),
        vec![json!({"name": "Lock", "type": {"kind": "enum", "variants": variants}})],
    );
    assert_eq!(field(&idl, &[0]), Ok(json!({"Open": null})));
    assert_eq!(
        field(&idl, &[1, 5, 0]),
        Ok(json!({"Pair": {"field_0": 5, "field_1": false}}))
    );
    assert_eq!(field(&idl, &[2, 5]), Ok(json!({"Until": {"day": 5}})));
    assert_eq!(field(&idl, &[3]), Err(DecodeError::UnknownVariant));
}

#[test]
fn generic_arguments_are_read_in_the_scope_that_passed_them() {
    let generic = |name: &str, item: Value, length: Value| json!({"defined": {"name": name, "generics": [{"kind": "type", "type": item}, length]}});
    let parameters = json!([{"kind": "type", "name": "T"}, {"kind": "const", "name": "N", "type": "usize"}]);
    let alias =
        |name: &str, alias| json!({"name": name, "generics": parameters, "type": {"kind": "type", "alias": alias}});
    let passed_on = json!({"kind": "type", "type": {"generic": "N"}});
    let types = vec![
        alias(
            "Outer",
            generic("Inner", json!({"option": {"generic": "T"}}), passed_on),
        ),
        alias("Inner", json!({"array": [{"generic": "T"}, {"generic": "N"}]})),
    ];
    let idl = with_field(
        generic("Outer", json!("i8"), json!({"kind": "const", "value": "2"})),
        types,
    );
    assert_eq!(field(&idl, &[0, 1, 255]), Ok(json!([null, -1])));
    assert!(Idl::parse_strict(idl.to_json()).is_ok());
}

#[test]
fn undefined_endless_and_oversized_types_are_refused() {
    assert_eq!(
        field(&with_field(defined("Missing"), Vec::new()), &[0]),
        Err(DecodeError::UnknownType)
    );
    assert_eq!(
        field(&with_field(json!({"generic": "T"}), Vec::new()), &[0]),
        Err(DecodeError::UnknownType)
    );
    assert_eq!(
        field(&with_field(defined("State"), Vec::new()), &[0]),
        Err(DecodeError::TooLarge)
    );
    let empty = json!({"name": "Empty", "type": {"kind": "struct"}});
    assert_eq!(
        field(&with_field(json!({"vec": defined("Empty")}), vec![empty]), &[255; 4]),
        Err(DecodeError::TooLarge)
    );

    let bytes = with_field(json!({"vec": "u8"}), Vec::new());
    let list = |length: u32| field(&bytes, &[&length.to_le_bytes()[..], &vec![0; length as usize]].concat());
    assert_eq!(
        list(200_000).map(|list| list.as_array().map(Vec::len)),
        Ok(Some(200_000))
    );
    assert_eq!(list(1 << 20), Err(DecodeError::TooLarge));
}

#[test]
fn an_old_idl_gets_the_discriminators_and_names_of_the_new_format() {
    let seeds = json!({"seeds": [{"kind": "const", "type": "publicKey", "value": ADDRESS}]});
    let old = json!({
        "version": "0.1.0",
        "name": "counter",
        "instructions": [{
            "name": "initialize",
            "accounts": [{"name": "group", "accounts": [{"name": "a", "isMut": true, "isSigner": false, "pda": seeds}]}],
            "args": [{"name": "startAt", "type": "u16"}],
        }],
        "accounts": [{"name": "Counter", "type": {"kind": "struct", "fields": [{"name": "ownerKey", "type": "publicKey"}]}}],
        "errors": [{"code": "6000", "name": "Full"}],
        "metadata": {"address": ADDRESS},
    });
    let idl = Idl::parse_strict(old).expect("an IDL");
    assert_eq!((idl.address(), idl.name()), (ADDRESS, "counter"));
    assert_eq!(idl.to_json()["errors"], json!([{"code": 6000, "name": "Full"}]));

    let data = [175, 175, 109, 31, 13, 152, 155, 237, 1, 1, 9];
    let expected = Decoded {
        name: "initialize",
        value: json!({"start_at": 257}),
        rest: &[9],
    };
    assert_eq!(idl.decode_instruction(&data), Ok(expected));
    let data = [&[255, 176, 4, 245, 188, 253, 124, 25][..], &[0; 32]].concat();
    let expected = Decoded {
        name: "Counter",
        value: json!({"owner_key": "1".repeat(32)}),
        rest: &[],
    };
    assert_eq!(idl.decode_account(&data), Ok(expected));
    assert_eq!(idl.decode_account(&data[..7]), Err(DecodeError::UnknownDiscriminator));

    assert_eq!(
        Idl::parse(idl.to_json()).expect("its own JSON").to_json(),
        idl.to_json()
    );
}

#[test]
fn what_is_not_an_idl_is_refused_with_the_reason() {
    let refusal = |json| Idl::parse(json).expect_err("no IDL");
    assert_eq!(refusal(json!([1])), ParseError::NoAddress);
    assert_eq!(
        refusal(json!({"name": "old", "version": "1", "instructions": []})),
        ParseError::NoAddress
    );
    let incomplete = json!({"address": ADDRESS, "metadata": {"name": "a", "version": "1", "spec": "0.1.0"}});
    assert_eq!(refusal(incomplete).to_string(), "missing field `instructions`");
    assert_eq!(
        refusal(json!({"address": ADDRESS, "docs": ["x".repeat(IDL_BYTES_MAX)]})),
        ParseError::TooLarge
    );
}

#[test]
fn a_bool_or_option_tag_above_one_is_refused() {
    for ty in [json!("bool"), json!({"option": "u8"})] {
        assert_eq!(
            field(&with_field(ty, Vec::new()), &[2, 0]),
            Err(DecodeError::InvalidFlag)
        );
    }
}

#[test]
fn an_unknown_type_is_reported_with_its_field() {
    let mut idl = with_field(json!("u8"), Vec::new()).to_json();
    let refusal = |idl: &Value| Idl::parse_strict(idl.clone()).expect_err("a bad IDL").to_string();
    for (ty, unknown) in [
        (json!("u65"), "u65"),
        (json!({"vec": {"option": defined("Missing")}}), "Missing"),
        (json!({"array": ["u8", {"generic": "N"}]}), "N"),
        (json!({"hashMap": ["u8", "u8"]}), "hashMap"),
    ] {
        idl["types"][0]["type"]["fields"][0]["type"] = ty;
        assert_eq!(refusal(&idl), format!("field State.x has unknown type {unknown:?}"));
    }
    idl["types"] = json!([]);
    assert_eq!(refusal(&idl), "account State has no entry in `types`");
}
