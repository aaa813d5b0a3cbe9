//! Precompiles: native programs that only check signatures given in their instruction data.
//!
//! The data names each signature, key and message by an instruction of the transaction and an offset in its data.

use ed25519_dalek::Verifier as _;
use sha3::{Digest as _, Keccak256};
use solana_precompile_error::PrecompileError as Fault;
use solana_secp256k1_recover::secp256k1_recover;

/// Length of the header of Ed25519 and secp256r1: the number of signatures and a byte of padding.
const START: usize = 2;
/// Length of the offsets of one signature there: seven little-endian u16.
const OFFSETS: usize = 14;
/// An instruction index there that means the precompile's own instruction.
const OWN: u16 = u16::MAX;
/// Length of the offsets of one secp256k1 signature.
const SECP256K1_OFFSETS: usize = 11;
/// The order of secp256k1, as its high and low half.
const ORDER: (u128, u128) = (u128::MAX - 1, 0xbaae_dce6_af48_a03b_bfd2_5e8c_d036_4141);
/// The most secp256r1 signatures in one instruction.
const SECP256R1_SIGNATURES_MAX: usize = 8;

/// Where one signature, its key and its message are.
struct Place<'a> {
    fields: [u16; 7],
    data: &'a [u8],
    instructions: &'a [&'a [u8]],
}

impl<'a> Place<'a> {
    fn slice(&self, offset: u16, length: usize, instruction: u16) -> Result<&'a [u8], Fault> {
        let from = if instruction == OWN {
            Some(&self.data)
        } else {
            self.instructions.get(usize::from(instruction))
        };
        let start = usize::from(offset);
        from.and_then(|from| from.get(start..start + length))
            .ok_or(Fault::InvalidDataOffsets)
    }

    fn signature(&self) -> Result<&'a [u8], Fault> {
        self.slice(self.fields[0], 64, self.fields[1])
    }

    fn key(&self, length: usize) -> Result<&'a [u8], Fault> {
        self.slice(self.fields[2], length, self.fields[3])
    }

    fn message(&self) -> Result<&'a [u8], Fault> {
        self.slice(self.fields[4], usize::from(self.fields[5]), self.fields[6])
    }
}

/// The signatures that the data of Ed25519 or secp256r1 names.
fn places<'a>(data: &'a [u8], instructions: &'a [&'a [u8]]) -> Result<impl Iterator<Item = Place<'a>>, Fault> {
    let count = usize::from(*data.first().ok_or(Fault::InvalidInstructionDataSize)?);
    let entries = data
        .get(START..START + count * OFFSETS)
        .ok_or(Fault::InvalidInstructionDataSize)?;
    Ok(entries.as_chunks::<OFFSETS>().0.iter().map(move |entry| {
        let fields = std::array::from_fn(|index| u16::from_le_bytes([entry[2 * index], entry[2 * index + 1]]));
        Place {
            fields,
            data,
            instructions,
        }
    }))
}

/// Checks all Ed25519 signatures that `data` refers to. `instructions` holds the data of every instruction of the
/// transaction. `is_strict` refuses keys and points of small order.
pub(crate) fn ed25519(data: &[u8], instructions: &[&[u8]], is_strict: bool) -> Result<(), Fault> {
    if data.first() == Some(&0) && data.len() > START {
        return Err(Fault::InvalidInstructionDataSize);
    }
    for place in places(data, instructions)? {
        let signature =
            ed25519_dalek::Signature::from_slice(place.signature()?).map_err(|_| Fault::InvalidSignature)?;
        let key = place.key(32)?.try_into().map_err(|_| Fault::InvalidPublicKey)?;
        let key = ed25519_dalek::VerifyingKey::from_bytes(key).map_err(|_| Fault::InvalidPublicKey)?;
        let message = place.message()?;
        let checked = if is_strict {
            key.verify_strict(message, &signature)
        } else {
            key.verify(message, &signature)
        };
        checked.map_err(|_| Fault::InvalidSignature)?;
    }
    Ok(())
}

/// Checks all secp256r1 signatures that `data` refers to. Of the two forms of a signature, only the low one counts.
pub(crate) fn secp256r1(data: &[u8], instructions: &[&[u8]]) -> Result<(), Fault> {
    let count = data.first().map_or(0, |count| usize::from(*count));
    if !(1..=SECP256R1_SIGNATURES_MAX).contains(&count) {
        return Err(Fault::InvalidInstructionDataSize);
    }
    for place in places(data, instructions)? {
        let (signature, key, message) = (place.signature()?, place.key(33)?, place.message()?);
        let signature = p256::ecdsa::Signature::from_slice(signature).map_err(|_| Fault::InvalidSignature)?;
        if signature.normalize_s() != signature {
            return Err(Fault::InvalidSignature);
        }
        let key = p256::ecdsa::VerifyingKey::from_sec1_bytes(key).map_err(|_| Fault::InvalidPublicKey)?;
        key.verify(message, &signature).map_err(|_| Fault::InvalidSignature)?;
    }
    Ok(())
}

/// Checks all secp256k1 signatures that `data` refers to: each must have been made by the key of an Ethereum address.
pub(crate) fn secp256k1(data: &[u8], instructions: &[&[u8]]) -> Result<(), Fault> {
    let count = usize::from(*data.first().ok_or(Fault::InvalidInstructionDataSize)?);
    if count == 0 && data.len() > 1 {
        return Err(Fault::InvalidInstructionDataSize);
    }
    let entries = data
        .get(1..1 + count * SECP256K1_OFFSETS)
        .ok_or(Fault::InvalidInstructionDataSize)?;
    for entry in entries.as_chunks::<SECP256K1_OFFSETS>().0 {
        let field = |at: usize| usize::from(u16::from_le_bytes([entry[at], entry[at + 1]]));
        let from = |at: usize| instructions.get(usize::from(entry[at]));
        let slice = |start: usize, length: usize, at: usize| {
            from(at)
                .ok_or(Fault::InvalidDataOffsets)?
                .get(start..start + length)
                .ok_or(Fault::InvalidSignature)
        };
        let signed = from(2)
            .ok_or(Fault::InvalidInstructionDataSize)?
            .get(field(0)..field(0) + 65)
            .ok_or(Fault::InvalidSignature)?;
        let (signature, is_negated) = with_low_s(&signed[..64]).ok_or(Fault::InvalidSignature)?;
        if signed[64] > 3 {
            return Err(Fault::InvalidRecoveryId);
        }
        let (address, message) = (slice(field(3), 20, 5)?, slice(field(6), field(8), 10)?);
        let key = secp256k1_recover(
            &Keccak256::digest(message),
            signed[64] ^ u8::from(is_negated),
            &signature,
        );
        if Keccak256::digest(key.map_err(|_| Fault::InvalidSignature)?.0)[12..] != *address {
            return Err(Fault::InvalidSignature);
        }
    }
    Ok(())
}

/// A secp256k1 signature with the lower of `s` and `-s`, and whether that is `-s`. The precompile accepts both forms, but
/// the library only the low one. `None` if a scalar is not below the order.
fn with_low_s(signature: &[u8]) -> Option<(Vec<u8>, bool)> {
    let half = |index: usize| u128::from_be_bytes(signature.as_chunks().0[index]);
    let s = (half(2), half(3));
    if (half(0), half(1)) >= ORDER || s >= ORDER {
        return None;
    }
    let (low, borrow) = ORDER.1.overflowing_sub(s.1);
    let lower = s.min((ORDER.0 - s.0 - u128::from(borrow), low));
    Some((
        [&signature[..32], &lower.0.to_be_bytes(), &lower.1.to_be_bytes()].concat(),
        lower != s,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use solana_keypair::Keypair;
    use solana_signer::Signer as _;

    fn data(message: &[u8]) -> Vec<u8> {
        let keypair = Keypair::new_from_array([7; 32]);
        let mut data = vec![1, 0];
        let length = u16::try_from(message.len()).expect("short");
        for field in [48, OWN, 16, OWN, 112, length, OWN] {
            data.extend_from_slice(&field.to_le_bytes());
        }
        data.extend_from_slice(keypair.pubkey().as_ref());
        data.extend_from_slice(keypair.sign_message(message).as_ref());
        data.extend_from_slice(message);
        data
    }

    #[test]
    fn a_good_signature_holds_and_a_changed_message_does_not() {
        let mut data = data(b"three suns");
        assert_eq!(ed25519(&data, &[], true), Ok(()));
        *data.last_mut().expect("not empty") ^= 1;
        assert_eq!(ed25519(&data, &[], true), Err(Fault::InvalidSignature));
    }

    /// What Agave's precompile does with a signature: the address that it recovers, or its error. `is_in_range` says
    /// whether the offsets of the address are valid, which it checks between parsing and recovering.
    fn agave_secp256k1(signed: &[u8], message: &[u8], is_in_range: bool) -> Result<Vec<u8>, Fault> {
        let signature =
            libsecp256k1::Signature::parse_standard_slice(&signed[..64]).map_err(|_| Fault::InvalidSignature)?;
        let recovery = libsecp256k1::RecoveryId::parse(signed[64]).map_err(|_| Fault::InvalidRecoveryId)?;
        if !is_in_range {
            return Err(Fault::InvalidDataOffsets);
        }
        let hash = libsecp256k1::Message::parse(&Keccak256::digest(message).into());
        let key = libsecp256k1::recover(&hash, &signature, &recovery).map_err(|_| Fault::InvalidSignature)?;
        Ok(Keccak256::digest(&key.serialize()[1..])[12..].to_vec())
    }

    #[test]
    fn secp256k1_agrees_with_agaves_library_on_every_form_of_a_signature() {
        let message = b"three suns";
        let hash: [u8; 32] = Keccak256::digest(message).into();
        let generator_x = libsecp256k1::curve::AFFINE_G.x.b32();
        let half_order = (u128::MAX >> 1, ORDER.1 >> 1);
        let edges = [
            (0, 0),
            (0, 1),
            (0, 2),
            (0, u128::MAX),
            half_order,
            (half_order.0, half_order.1 + 1),
        ];
        let edges = edges
            .into_iter()
            .chain([(ORDER.0, ORDER.1 - 1), ORDER, (u128::MAX, u128::MAX)]);
        let mut scalars: Vec<Vec<u8>> = edges
            .map(|(high, low)| [high, low].map(u128::to_be_bytes).concat())
            .collect();
        // With the generator's x as r and the hash as s, the key is the point at infinity.
        scalars.extend([[0x11; 32], [0x77; 32], [0xee; 32], generator_x, hash].map(Vec::from));
        let mut accepted = [0; 5];
        for (r, s) in scalars.iter().flat_map(|r| scalars.iter().map(move |s| (r, s))) {
            for (recovery, is_in_range) in (0..5).flat_map(|recovery| [(recovery, true), (recovery, false)]) {
                let signed = [r, s, &[recovery][..]].concat();
                let expected = agave_secp256k1(&signed, message, is_in_range);
                let offsets = [1, 0, 0, 0, 0, 0, if is_in_range { 1 } else { 3 }, 0, 0, 10, 0, 2];
                let check = |address: &[u8]| secp256k1(&offsets, &[&signed, address, message]);
                match expected {
                    Ok(address) => {
                        assert_eq!(
                            [check(&address), check(&[0; 20])],
                            [Ok(()), Err(Fault::InvalidSignature)]
                        );
                        accepted[usize::from(recovery)] += 1;
                    }
                    Err(fault) => assert_eq!(check(&[0; 20]), Err(fault), "{signed:?}"),
                }
            }
        }
        assert_eq!(accepted.map(|count| count > 0), [true, true, true, true, false]);
    }

    #[test]
    fn cut_data_is_refused() {
        let data = data(b"three suns");
        for length in 0..data.len() {
            assert!(ed25519(&data[..length], &[], true).is_err(), "{length} bytes");
        }
    }

    #[test]
    fn no_signature_at_all_is_fine_for_two_of_them_and_only_without_more_data() {
        assert_eq!(
            [ed25519(&[0, 0], &[], true), ed25519(&[0, 0, 0], &[], true)],
            [Ok(()), Err(Fault::InvalidInstructionDataSize)]
        );
        assert_eq!(
            [secp256k1(&[0], &[]), secp256k1(&[0, 0], &[])],
            [Ok(()), Err(Fault::InvalidInstructionDataSize)]
        );
        assert_eq!(secp256r1(&[0, 0], &[]), Err(Fault::InvalidInstructionDataSize));
    }
}
