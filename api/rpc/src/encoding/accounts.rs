//! Accounts as text.

use super::{older, tokens::Token};
use crate::{
    chain::BankView,
    error::{Expired, RpcError},
    idl::registry,
    text::Writer,
};
use base64::{Engine, display::Base64Display, prelude::BASE64_STANDARD};
use serde::{Serialize, Serializer};
use solana_account::{AccountSharedData, ReadableAccount};
use solana_account_decoder::{
    UiAccount, UiAccountData, UiAccountEncoding, UiDataSliceConfig,
    parse_account_data::{AccountAdditionalDataV3, ParsedAccount, parse_account_data_v3},
    parse_token::is_known_spl_token_id,
};
use sundog_types::Pubkey;

/// The longest data that is encoded in base58, in bytes: the time it takes grows with the square of the length.
const BASE58_BYTES_MAX: usize = 128;
/// The compression level of zstd; 0 is its own default.
const ZSTD_LEVEL: i32 = 0;

/// What Agave shows for an account that does not exist. The SDK's own default has another rent epoch.
pub(crate) fn absent_account() -> AccountSharedData {
    AccountSharedData::from(solana_account::Account {
        rent_epoch: 0,
        ..Default::default()
    })
}

/// An account as a caller wants to see it. Its data is encoded only while it is written: it may be 10 MiB.
pub(crate) struct Shown<'a> {
    account: &'a AccountSharedData,
    data: Data<'a>,
    /// The length of its whole data.
    space: usize,
}

impl Shown<'_> {
    /// For an account that was cut down to a slice of its data.
    pub(crate) fn with_space(self, space: usize) -> Self {
        Self { space, ..self }
    }

    /// Writes the same JSON as [`UiAccount`] has.
    ///
    /// # Errors
    /// If it is too long for the budget.
    pub(crate) fn write(&self, text: &mut Writer) -> Result<(), RpcError> {
        text.raw(r#"{"lamports":"#)?;
        text.json(&self.account.lamports())?;
        text.raw(r#","data":"#)?;
        self.data.write(text)?;
        text.raw(r#","owner":"#)?;
        text.address(self.account.owner())?;
        text.raw(r#","executable":"#)?;
        text.json(&self.account.executable())?;
        text.raw(r#","rentEpoch":"#)?;
        text.json(&self.account.rent_epoch())?;
        text.raw(r#","space":"#)?;
        text.json(&self.space)?;
        text.raw("}")
    }
}

/// An address that is written without a string of its own.
pub(crate) struct Base58<'a>(pub(crate) &'a Pubkey);

impl Serialize for Base58<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self.0)
    }
}

/// An account's data in the requested encoding.
enum Data<'a> {
    Legacy(String),
    Base58(String),
    Base64(&'a [u8]),
    Packed(Vec<u8>),
    Parsed(ParsedAccount),
}

/// Bytes that are written in base64.
pub(crate) struct Base64<'a>(pub(crate) &'a [u8]);

impl Serialize for Base64<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&Base64Display::new(self.0, &BASE64_STANDARD))
    }
}

impl Data<'_> {
    fn write(&self, text: &mut Writer) -> Result<(), RpcError> {
        let (bytes, end) = match self {
            Self::Legacy(data) => return text.json(data),
            Self::Base58(data) => return text.json(&(data, UiAccountEncoding::Base58)),
            Self::Parsed(parsed) => return text.json(parsed),
            Self::Base64(data) => (*data, r#","base64"]"#),
            Self::Packed(data) => (&data[..], r#","base64+zstd"]"#),
        };
        text.raw("[")?;
        text.base64(bytes)?;
        text.raw(end)
    }
}

impl From<Shown<'_>> for UiAccount {
    fn from(shown: Shown<'_>) -> Self {
        let account = shown.account;
        let binary = |text, encoding| UiAccountData::Binary(text, encoding);
        Self {
            lamports: account.lamports(),
            data: match shown.data {
                Data::Legacy(text) => UiAccountData::LegacyBinary(text),
                Data::Base58(text) => binary(text, UiAccountEncoding::Base58),
                Data::Base64(data) => binary(BASE64_STANDARD.encode(data), UiAccountEncoding::Base64),
                Data::Packed(data) => binary(BASE64_STANDARD.encode(data), UiAccountEncoding::Base64Zstd),
                Data::Parsed(parsed) => UiAccountData::Json(parsed),
            },
            owner: account.owner().to_string(),
            executable: account.executable(),
            rent_epoch: account.rent_epoch(),
            space: Some(shown.space as u64),
        }
    }
}

/// An account in the requested encoding.
///
/// # Errors
/// If it is too long for base58.
pub(crate) fn show_account<'a>(
    bank: &dyn BankView,
    (address, account): (&Pubkey, &'a AccountSharedData),
    encoding: UiAccountEncoding,
    slice: Option<UiDataSliceConfig>,
) -> Result<Shown<'a>, RpcError> {
    let data = sliced(account.data(), slice);
    let data = match encoding {
        UiAccountEncoding::Binary => Data::Legacy(base58(data)?),
        UiAccountEncoding::Base58 => Data::Base58(base58(data)?),
        UiAccountEncoding::Base64 => Data::Base64(data),
        UiAccountEncoding::Base64Zstd => compress(data).map_or(Data::Base64(data), Data::Packed),
        UiAccountEncoding::JsonParsed => parsed(bank, address, account)?.map_or(Data::Base64(data), Data::Parsed),
    };
    let space = account.data().len();
    Ok(Shown { account, data, space })
}

/// Compresses as a stream, as Agave does. `zstd::encode_all` would add the length to the frame's header.
fn compress(data: &[u8]) -> std::io::Result<Vec<u8>> {
    let mut encoder = zstd::Encoder::new(Vec::new(), ZSTD_LEVEL)?;
    std::io::Write::write_all(&mut encoder, data)?;
    encoder.finish()
}

/// What the account holds, if it belongs to a program that Agave's decoder knows or that has a registered IDL.
pub(crate) fn parsed(
    bank: &dyn BankView,
    address: &Pubkey,
    account: &AccountSharedData,
) -> Result<Option<ParsedAccount>, Expired> {
    let owner = account.owner();
    let token = if is_known_spl_token_id(owner) {
        Token::held(bank, account.data())?
    } else {
        None
    };
    let additional = AccountAdditionalDataV3 {
        spl_token_additional_data: token.map(|token| token.shown),
    };
    let Ok(mut parsed) = parse_account_data_v3(address, owner, account.data(), Some(additional)) else {
        return registry::parse_account(bank, account);
    };
    if bank.follows_3_1() {
        older::complete(&mut parsed, account.data());
    }
    Ok(Some(parsed))
}

/// An account in the requested encoding, as a JSON value.
///
/// # Errors
/// If it is too long for base58.
pub(crate) fn encode_account(
    bank: &dyn BankView,
    account: (&Pubkey, &AccountSharedData),
    encoding: UiAccountEncoding,
) -> Result<UiAccount, RpcError> {
    show_account(bank, account, encoding, None).map(Into::into)
}

fn base58(data: &[u8]) -> Result<String, RpcError> {
    if data.len() > BASE58_BYTES_MAX {
        return Err(RpcError::invalid_request(
            "Encoded binary (base 58) data should be less than 128 bytes, please use Base64 encoding.",
        ));
    }
    Ok(bs58::encode(data).into_string())
}

/// The requested part of the data; anything beyond the end is left out.
pub(crate) fn sliced(data: &[u8], slice: Option<UiDataSliceConfig>) -> &[u8] {
    let Some(UiDataSliceConfig { offset, length }) = slice else {
        return data;
    };
    let rest = data.get(offset..).unwrap_or_default();
    &rest[..length.min(rest.len())]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::budget::{Budget, Purse};
    use std::sync::Arc;

    #[test]
    fn an_account_is_written_as_agaves_type_is() {
        let wanted = Arc::new(());
        // Around the length of one base64 part, and across several pieces of text.
        for length in [0, 1, 2, 767, 768, 769, 200_000] {
            let mut account = AccountSharedData::empty(u64::MAX, &Pubkey::new_from_array([7; 32]));
            let bytes: Vec<u8> = (0..=250).cycle().take(length).collect();
            account.set_data_from_slice(&bytes);
            let base58 = || "2g".to_owned();
            for data in [
                Data::Base64(&bytes),
                Data::Packed(bytes.clone()),
                Data::Base58(base58()),
                Data::Legacy(base58()),
            ] {
                let shown = Shown {
                    account: &account,
                    data,
                    space: length,
                };
                let mut text = Writer::new(&Purse::new(&Budget::new(1 << 20)), Arc::downgrade(&wanted));
                shown.write(&mut text).unwrap();
                assert_eq!(
                    text.finish().to_vec(),
                    serde_json::to_vec(&UiAccount::from(shown)).unwrap()
                );
            }
        }
    }

    #[test]
    fn a_zstd_frame_has_agaves_header() {
        let header = [0x28, 0xb5, 0x2f, 0xfd, 0x00, 0x58, 0x41, 0x00, 0x00];
        assert_eq!(compress(&[0; 8]).unwrap(), [&header[..], &[0; 8]].concat());
    }
}
