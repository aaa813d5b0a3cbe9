//! Ed25519 verification as Agave does it. The tests hold the precomputed keys to the same answers.

use crate::{Pubkey, Signature};
use ed25519_dalek::VerifyingKey;

/// Whether `signer` signed the message. The check is strict: it rejects malleable signatures and keys of small order.
#[must_use]
pub fn verify(signer: &Pubkey, message: &[u8], signature: &Signature) -> bool {
    let signature = ed25519_dalek::Signature::from_bytes(signature.as_array());
    VerifyingKey::from_bytes(signer.as_array()).is_ok_and(|key| key.verify_strict(message, &signature).is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sign::{
        Check,
        precomputed::{Batch, PrecomputedKey},
    };
    use curve25519_dalek_5::{
        Scalar,
        constants::{ED25519_BASEPOINT_POINT as B, EIGHT_TORSION},
    };
    use ed25519_dalek::Verifier as _;
    use ed25519_dalek::{Signer as _, SigningKey};
    use rand::{Rng as _, SeedableRng as _};
    use rand_chacha::ChaCha8Rng;
    use sha2::{Digest as _, Sha512};
    use std::sync::LazyLock;

    /// The order of the group, little endian.
    const ORDER: [u8; 32] = [
        0xed, 0xd3, 0xf5, 0x5c, 0x1a, 0x63, 0x12, 0x58, 0xd6, 0x9c, 0xf7, 0xa2, 0xde, 0xf9, 0xde, 0x14, 0, 0, 0, 0, 0,
        0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0x10,
    ];

    /// The answers of the library's strict and plain checks.
    fn oracle(key: &[u8; 32], message: &[u8], signature: &[u8; 64]) -> (bool, bool) {
        let Ok(key) = VerifyingKey::from_bytes(key) else {
            return (false, false);
        };
        let signature = ed25519_dalek::Signature::from_bytes(signature);
        (
            key.verify_strict(message, &signature).is_ok(),
            key.verify(message, &signature).is_ok(),
        )
    }

    /// Asserts that a precomputed key agrees with the library's strict check, and returns the answers of the strict and
    /// the plain check.
    #[track_caller]
    fn check(key: &[u8; 32], message: &[u8], signature: &[u8; 64]) -> (bool, bool) {
        let (strict, plain) = oracle(key, message, signature);
        let (signer, signature) = (Pubkey::new_from_array(*key), Signature::from(*signature));
        assert_eq!(verify(&signer, message, &signature), strict, "{signer} {signature}");
        assert_eq!(signature.verify(signer.as_ref(), message), strict, "what Agave calls");

        // The case shares its batch with two valid signatures, and must not affect them.
        let (neighbor, neighbor_key, neighbor_signature) = &*NEIGHBOR;
        let valid = Check {
            signer: neighbor,
            message: b"valid",
            signature: neighbor_signature,
        };
        let mut batch = Batch::default();
        batch.push(0, &valid, neighbor_key);
        if let Some(key) = PrecomputedKey::new(&signer) {
            batch.push(
                1,
                &Check {
                    signer: &signer,
                    message,
                    signature: &signature,
                },
                &key,
            );
        }
        batch.push(2, &valid, neighbor_key);
        assert_eq!(
            batch.valid(),
            if strict { vec![0, 1, 2] } else { vec![0, 2] },
            "{signer} {signature}"
        );

        (strict, plain)
    }

    static NEIGHBOR: LazyLock<(Pubkey, PrecomputedKey, Signature)> = LazyLock::new(|| {
        let signer = SigningKey::from_bytes(&[1; 32]);
        let key = Pubkey::new_from_array(signer.verifying_key().to_bytes());
        (
            key,
            PrecomputedKey::new(&key).expect("an honest key"),
            Signature::from(signer.sign(b"valid").to_bytes()),
        )
    });

    fn joined(r: &[u8; 32], s: &[u8; 32]) -> [u8; 64] {
        let mut signature = [0; 64];
        signature[..32].copy_from_slice(r);
        signature[32..].copy_from_slice(s);
        signature
    }

    fn challenge(r: &[u8; 32], key: &[u8; 32], message: &[u8]) -> Scalar {
        Scalar::from_bytes_mod_order_wide(
            &Sha512::new()
                .chain_update(r)
                .chain_update(key)
                .chain_update(message)
                .finalize()
                .into(),
        )
    }

    fn scalar(rng: &mut ChaCha8Rng) -> Scalar {
        Scalar::from_bytes_mod_order_wide(&std::array::from_fn(|_| rng.r#gen()))
    }

    /// Encodings of field elements and sign bits that compressing a point never gives, and those of small order.
    fn odd_encodings() -> Vec<[u8; 32]> {
        let mut all = EIGHT_TORSION.map(|point| point.compress().0).to_vec();
        for low in 0xec..=0xff_u8 {
            for high in [0x7f, 0xff] {
                let mut bytes = [0xff; 32];
                (bytes[0], bytes[31]) = (low, high);
                all.push(bytes);
            }
        }
        for low in 0..20 {
            for high in [0, 0x80] {
                let mut bytes = [0; 32];
                (bytes[0], bytes[31]) = (low, high);
                all.push(bytes);
            }
        }
        all
    }

    #[test]
    fn a_key_of_small_order_is_not_precomputed() {
        for point in EIGHT_TORSION {
            assert!(PrecomputedKey::new(&Pubkey::new_from_array(point.compress().0)).is_none());
        }
    }

    #[test]
    fn what_is_signed_is_accepted_and_every_changed_bit_of_it_refused_as_the_library_does() {
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        for length in [0, 1, 32, 200, 1_232] {
            let signer = SigningKey::from_bytes(&rng.r#gen());
            let message: Vec<u8> = (0..length).map(|_| rng.r#gen()).collect();
            let (key, signature) = (signer.verifying_key().to_bytes(), signer.sign(&message).to_bytes());
            assert_eq!(check(&key, &message, &signature), (true, true));
            for bit in 0..512 {
                let mut other = signature;
                other[bit / 8] ^= 1 << (bit % 8);
                assert!(!check(&key, &message, &other).0);
                if bit < 256 {
                    let mut other = key;
                    other[bit / 8] ^= 1 << (bit % 8);
                    assert!(!check(&other, &message, &signature).0);
                }
            }
            if let Some(byte) = message.len().checked_sub(1) {
                let mut message = message.clone();
                message[rng.gen_range(0..=byte)] ^= 1;
                assert!(!check(&key, &message, &signature).0);
            }
        }
    }

    #[test]
    fn random_bytes_get_the_librarys_answer() {
        let mut rng = ChaCha8Rng::seed_from_u64(2);
        for _ in 0..2_000 {
            let key = std::array::from_fn(|_| rng.r#gen());
            let signature = joined(&std::array::from_fn(|_| rng.r#gen()), scalar(&mut rng).as_bytes());
            check(&key, &[7; 40], &signature);
        }
    }

    #[test]
    fn a_scalar_beyond_the_order_is_refused() {
        let signer = SigningKey::from_bytes(&[3; 32]);
        let (key, signature) = (signer.verifying_key().to_bytes(), signer.sign(b"m").to_bytes());
        let mut carry = 0;
        let mut longer = signature;
        for (byte, order) in longer[32..].iter_mut().zip(ORDER) {
            carry += u16::from(*byte) + u16::from(order);
            *byte = carry.to_le_bytes()[0];
            carry >>= 8;
        }
        assert_eq!(carry, 0, "the sum fits");
        assert_eq!(check(&key, b"m", &longer), (false, false));
        for s in [ORDER, [0xff; 32], [0; 32]] {
            let r = signature[..32].try_into().expect("32 bytes");
            assert!(!check(&key, b"m", &joined(&r, &s)).0);
        }
    }

    #[test]
    fn odd_encodings_of_key_and_point_get_the_librarys_answer() {
        let (odd, honest) = (odd_encodings(), SigningKey::from_bytes(&[4; 32]));
        let mut plainly = 0;
        for key in odd.iter().chain([honest.verifying_key().as_bytes()]) {
            for r in odd.iter().chain([&B.compress().0]) {
                for s in [Scalar::ZERO, Scalar::ONE] {
                    plainly += usize::from(check(key, b"m", &joined(r, s.as_bytes())).1);
                }
            }
        }
        assert!(
            plainly > 20,
            "{plainly}: what only the strict check refuses was among them"
        );
    }

    /// A key and a point R, each with a small-order part or nothing else, and a scalar that solves the equation when
    /// the small parts cancel, which they do for about one message in eight.
    #[test]
    fn parts_of_small_order_get_the_librarys_answer() {
        let mut rng = ChaCha8Rng::seed_from_u64(3);
        let mut counts = [[0; 2]; 2];
        for (number, (in_key, in_r)) in EIGHT_TORSION
            .iter()
            .flat_map(|a| EIGHT_TORSION.iter().map(move |r| (a, r)))
            .enumerate()
        {
            for r in [Scalar::ZERO, scalar(&mut rng)] {
                for a in [Scalar::ZERO, scalar(&mut rng)] {
                    let key = (a * B + in_key).compress().0;
                    let point = (r * B + in_r).compress().0;
                    for message in 0..16 {
                        let message = [message, number as u8];
                        let s = r + challenge(&point, &key, &message) * a;
                        let (strict, plain) = check(&key, &message, &joined(&point, s.as_bytes()));
                        counts[usize::from(strict)][usize::from(plain)] += 1;
                        assert!(!strict || a != Scalar::ZERO && r != Scalar::ZERO, "small order");
                    }
                }
            }
        }
        let [[neither, plain_only], [none, both]] = counts;
        assert!(
            neither > 500 && plain_only > 300 && none == 0 && both > 100,
            "{counts:?}"
        );
    }
}
