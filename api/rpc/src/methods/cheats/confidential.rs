//! The keys and balances of Token-2022's confidential accounts. Errors never quote a key or a signature.

use super::{cheater, fetch, take_address};
use crate::{Chain, Commitment, RpcError, methods::with_context, params::Params};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use curve25519_dalek::Scalar;
use ring::hkdf::{HKDF_SHA512, Salt};
use serde::Deserialize;
use serde_json::{Value, json};
use solana_account::ReadableAccount as _;
use solana_zk_sdk::encryption::{
    auth_encryption::{AeCiphertext, AeKey},
    elgamal::{ElGamalCiphertext, ElGamalPubkey, ElGamalSecretKey},
};
use spl_token_2022_interface::{
    extension::{
        BaseStateWithExtensions as _, StateWithExtensions,
        confidential_transfer::{ConfidentialTransferAccount, PENDING_BALANCE_LO_BIT_LENGTH},
    },
    state::Account,
};
use sundog_cheats::token::TOKEN_2022;

/// The salt of the key derivation that solana-zk-sdk 7 specifies. The SVM's version of that crate has an older scheme.
const SALT: &[u8] = b"solana-conf-bal/v1";
const AES_KEY_BYTES: usize = 16;

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Keys {
    aes_key: Option<String>,
    elgamal_secret_key: Option<String>,
}

/// `surfnet_deriveConfidentialKeys`
pub(in crate::methods) fn derive_confidential_keys(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    cheater(chain)?;
    params.arity(1, 1)?;
    let keys = derive(&params.take::<String>(0)?).map_err(RpcError::invalid_params)?;
    with_context(chain, chain.bank(Commitment::Confirmed).slot().get(), keys)
}

/// `surfnet_getConfidentialBalance`
pub(in crate::methods) fn get_confidential_balance(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    cheater(chain)?;
    params.arity(2, 2)?;
    let address = take_address(&mut params, 0)?;
    let keys: Keys = params.take(1).unwrap_or_default();
    if keys.aes_key.is_none() && keys.elgamal_secret_key.is_none() {
        let why = "at least one of aesKey (available balance) or elgamalSecretKey (pending balance) is required";
        return Err(RpcError::invalid_params(why));
    }

    fetch(chain, &[address])?;
    let bank = chain.bank(Commitment::Confirmed);
    let invalid = |why: &str| RpcError::invalid_params(format!("Account {address} {why}"));
    let account = bank.account(&address)?.ok_or_else(|| invalid("not found"))?;
    if *account.owner() != TOKEN_2022 {
        return Err(invalid("is not owned by the Token-2022 program"));
    }
    let token = StateWithExtensions::<Account>::unpack(account.data());
    let token = token.map_err(|_| invalid("is not a Token-2022 token account"))?;
    let extension = token
        .get_extension()
        .map_err(|_| invalid("has no confidential-transfer extension"))?;

    with_context(
        chain,
        bank.slot().get(),
        balances(extension, &keys).map_err(RpcError::invalid_params)?,
    )
}

fn decode<const N: usize>(name: &str, text: &str) -> Result<[u8; N], String> {
    let mut bytes = [0; N];
    if bs58::decode(text).onto(&mut bytes[..]) == Ok(N) {
        return Ok(bytes);
    }
    let bytes = BASE64_STANDARD.decode(text).unwrap_or_default();
    bytes
        .try_into()
        .map_err(|_| format!("{name}: expected {N} bytes in base58 or base64"))
}

/// Reads a public key, which must be a point on the curve, or no client could encrypt to it.
pub(super) fn elgamal_pubkey(name: &str, text: &str) -> Result<[u8; 32], RpcError> {
    let bytes = decode(name, text).map_err(RpcError::invalid_params)?;
    match ElGamalPubkey::try_from(&bytes[..]) {
        Ok(_) => Ok(bytes),
        Err(_) => Err(RpcError::invalid_params(format!("{name}: invalid ElGamal public key"))),
    }
}

fn derive(signature: &str) -> Result<Value, String> {
    let signature: [u8; 64] = decode("signature", signature)?;
    if signature == [0; 64] {
        return Err("signature: expected a real signature, got the all-zero default".to_owned());
    }

    let material = Salt::new(HKDF_SHA512, SALT).extract(&signature);
    let expand = |label: &[u8]| {
        let mut block = [0; 64];
        material
            .expand(&[label], HKDF_SHA512)
            .and_then(|key| key.fill(&mut block))
            .expect("SHA-512 has 64 bytes");
        block
    };
    let secret = ElGamalSecretKey::from(Scalar::from_bytes_mod_order_wide(&expand(b"elgamal")));
    Ok(json!({
        "elgamalPubkey": bs58::encode(ElGamalPubkey::new(&secret).to_bytes()).into_string(),
        "elgamalSecretKey": bs58::encode(secret.as_bytes()).into_string(),
        "aesKey": bs58::encode(&expand(b"ae")[..AES_KEY_BYTES]).into_string(),
    }))
}

/// A balance whose key is not given is `null`.
fn balances(account: &ConfidentialTransferAccount, keys: &Keys) -> Result<Value, String> {
    Ok(json!({
        "available": keys.aes_key.as_deref().map(|key| available(account, key)).transpose()?,
        "pending": keys.elgamal_secret_key.as_deref().map(|key| pending(account, key)).transpose()?,
        "pendingBalanceCreditCounter": u64::from(account.pending_balance_credit_counter),
    }))
}

fn available(account: &ConfidentialTransferAccount, key: &str) -> Result<u64, String> {
    let key = AeKey::from(decode::<AES_KEY_BYTES>("aesKey", key)?);
    let amount = AeCiphertext::from_bytes(&account.decryptable_available_balance.0).and_then(|text| key.decrypt(&text));
    amount.ok_or_else(|| "aesKey does not decrypt this account's available balance".to_owned())
}

/// ElGamal decryption is a search over 32 bits, so the program keeps the pending balance in two parts.
fn pending(account: &ConfidentialTransferAccount, key: &str) -> Result<u64, String> {
    let key = ElGamalSecretKey::try_from(&decode::<32>("elgamalSecretKey", key)?[..]);
    let key = key.map_err(|_| "elgamalSecretKey: invalid ElGamal secret key")?;
    let decrypt = |part: &[u8]| {
        let amount = ElGamalCiphertext::from_bytes(part).and_then(|text| key.decrypt_u32(&text));
        amount.ok_or("elgamalSecretKey does not decrypt this account's pending balance")
    };
    let low = decrypt(&account.pending_balance_lo.0)?;
    let high = decrypt(&account.pending_balance_hi.0)?;
    Ok(low + (high << PENDING_BALANCE_LO_BIT_LENGTH))
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_cheats::to_hex;

    fn derived(byte: u8) -> Value {
        derive(&bs58::encode([byte; 64]).into_string()).expect("a signature")
    }

    fn key<const N: usize>(keys: &Value, name: &str) -> [u8; N] {
        decode(name, keys[name].as_str().expect("text")).expect("a key")
    }

    #[test]
    fn keys_match_the_sdks_published_vector_and_need_a_real_signature() {
        let keys = derived(0x42);
        assert_eq!(to_hex(key::<16>(&keys, "aesKey")), "1b29778a3493dab218c24e87144be43d");
        let secret = "716d2431fa74fc1c48ffb9b9972b0be2f0b29ab755081f2ea35d3c74f442190e";
        assert_eq!(to_hex(key::<32>(&keys, "elgamalSecretKey")), secret);
        assert_eq!(derive(&BASE64_STANDARD.encode([0x42; 64])), Ok(keys));
        for bad in ["", "SECRET", &"1".repeat(64), &"z".repeat(50_000)] {
            assert!(derive(bad).is_err_and(|why| why.starts_with("signature: expected") && !why.contains("SECRET")));
        }
    }

    #[test]
    fn each_balance_is_decrypted_only_by_its_own_key() {
        let (ours, theirs) = (derived(1), derived(2));
        let public = ElGamalPubkey::try_from(&key::<32>(&ours, "elgamalPubkey")[..]).expect("a point");
        let mut account = ConfidentialTransferAccount {
            pending_balance_credit_counter: 2.into(),
            ..Default::default()
        };
        account.decryptable_available_balance.0 = AeKey::from(key::<16>(&ours, "aesKey")).encrypt(u64::MAX).to_bytes();
        account.pending_balance_lo.0 = public.encrypt_u64(70_000).to_bytes();
        account.pending_balance_hi.0 = public.encrypt_u64(3).to_bytes();

        let read = |keys: &Value, name: &str| {
            balances(
                &account,
                &serde_json::from_value(json!({name: keys[name]})).expect("keys"),
            )
        };
        for (name, available, pending) in [
            ("aesKey", Some(u64::MAX), None),
            ("elgamalSecretKey", None, Some(266_608)),
        ] {
            let expected = json!({"available": available, "pending": pending, "pendingBalanceCreditCounter": 2});
            assert_eq!(read(&ours, name), Ok(expected));
            assert!(read(&theirs, name).is_err_and(|why| why.contains("does not decrypt")));
        }
    }
}
