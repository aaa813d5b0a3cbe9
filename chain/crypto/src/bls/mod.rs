//! BLS12-381 signatures for Alpenglow's votes and certificates, on `solana-bls-signatures`.

#![allow(unsafe_code)]

mod cache;

pub use cache::BlsCache;

use sha2::{Digest as _, Sha256};
use solana_bls_signatures::{
    self as bls, PreparedHashedMessage, PubkeyProjective, Scalar, SignatureAffineUnchecked, SignatureProjective,
    VerifySignature as _,
    pubkey::{PopVerified, PubkeyAffine},
    signature::SignatureAffine,
};
use std::fmt;

/// The seed from which Agave derives a voter's BLS key.
const SEED: &[u8] = b"alpenglow";
/// Fewer signatures than this are faster to verify one by one than as a batch.
const BATCH_MIN: usize = 3;

/// A signature, or the sum of several, uncompressed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Signature(pub [u8; 192]);

/// A signature as block footers carry it.
pub type Compressed = [u8; 96];

/// A validator's public key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Key {
    bytes: [u8; 48],
    point: PopVerified<PubkeyAffine>,
}

/// A voter's secret key.
pub struct Keypair {
    secret: bls::Keypair,
    key: Key,
}

/// How votes are signed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Scheme {
    /// Real signatures.
    #[default]
    Bls,
    /// Checksums that add up like signatures, and are a thousand times faster. Anybody can forge them, so only the
    /// simulator uses them.
    StandIn,
}

impl fmt::Debug for Signature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Signature({:02x?}..)", &self.0[..4])
    }
}

impl Key {
    /// Reads the compressed key of a vote account. Returns `None` if it is not a valid point.
    #[must_use]
    pub fn of_vote_account(bytes: &[u8]) -> Option<Self> {
        let bytes: [u8; 48] = bytes.try_into().ok()?;
        let point = PubkeyAffine::try_from(bls::PubkeyCompressed(bytes)).ok()?;
        // SAFETY: the wrapper asserts a proof of possession, and has no bearing on memory. The vote program checks that
        // proof before it stores a key, and a genesis is trusted.
        Some(Self {
            bytes,
            point: unsafe { PopVerified::new_unchecked(point) },
        })
    }

    /// The compressed key.
    #[must_use]
    pub const fn bytes(&self) -> &[u8; 48] {
        &self.bytes
    }
}

impl Keypair {
    /// The key that Agave derives from an authorized voter.
    ///
    /// # Panics
    /// If the signer cannot sign.
    #[must_use]
    pub fn derive(voter: &dyn solana_signer::Signer) -> Self {
        let secret = bls::Keypair::derive_from_signer(voter, SEED).expect("a keypair can sign");
        let key = Key::of_vote_account(&secret.public.to_bytes_compressed()).expect("a derived key is valid");
        Self { secret, key }
    }

    /// The public key.
    #[must_use]
    pub const fn key(&self) -> &Key {
        &self.key
    }
}

impl Signature {
    fn of_point(point: SignatureProjective) -> Self {
        Self(bls::Signature::from(point).0)
    }

    fn point(&self) -> Option<SignatureAffine> {
        SignatureAffine::try_from(bls::Signature(self.0)).ok()
    }

    /// Skips the subgroup check, which verification has already made.
    fn verified_point(&self) -> SignatureAffineUnchecked {
        SignatureAffineUnchecked::try_from(bls::Signature(self.0)).expect("a verified signature is a point")
    }

    fn of_checksum(checksum: u64) -> Self {
        let mut bytes = [0; 192];
        bytes[..8].copy_from_slice(&checksum.to_le_bytes());
        Self(bytes)
    }

    fn checksum(&self) -> u64 {
        first_word(&self.0)
    }
}

impl Scheme {
    /// Signs a message.
    #[must_use]
    pub fn sign(self, keypair: &Keypair, message: &[u8]) -> Signature {
        match self {
            Self::Bls => Signature::of_point(keypair.secret.sign(message)),
            Self::StandIn => Signature::of_checksum(checksum(&keypair.key, message)),
        }
    }

    /// The sum of verified signatures.
    ///
    /// # Panics
    /// If one of them is not a point on the curve.
    #[must_use]
    pub fn aggregate<'a>(self, signatures: impl Iterator<Item = &'a Signature>) -> Signature {
        if self == Self::StandIn {
            return Signature::of_checksum(signatures.map(Signature::checksum).fold(0, u64::wrapping_add));
        }
        let points: Vec<SignatureAffineUnchecked> = signatures.map(Signature::verified_point).collect();
        let mut sum = SignatureProjective::identity();
        sum.aggregate_with(points.iter()).expect("points can be added");
        Signature::of_point(sum)
    }

    /// Whether `signature` is the sum of each group's signatures on its message. There must be at least one signer.
    #[must_use]
    pub fn holds(self, groups: &[(&[u8], Vec<&Key>)], signature: &Signature) -> bool {
        let groups: Vec<&(&[u8], Vec<&Key>)> = groups.iter().filter(|(_, keys)| !keys.is_empty()).collect();
        if self == Self::StandIn {
            let each = groups
                .iter()
                .flat_map(|(message, keys)| keys.iter().map(|key| checksum(key, message)));
            return !groups.is_empty() && Signature::of_checksum(each.fold(0, u64::wrapping_add)) == *signature;
        }
        let sums: Option<Vec<_>> = groups.iter().map(|(_, keys)| sum_of(keys)).collect();
        let Some((sums, point)) = sums.zip(signature.point()) else {
            return false;
        };
        let messages = groups.iter().map(|(message, _)| *message);
        SignatureProjective::verify_distinct_aggregated(sums.iter(), &point, messages).is_ok()
    }

    /// For each signature on one message, whether it is valid. A batch of valid ones costs little more than one.
    #[must_use]
    pub fn holds_each(self, message: &[u8], signed: &[(&Key, &Signature)]) -> Vec<bool> {
        if self == Self::StandIn {
            let holds =
                |(key, signature): &(&Key, &Signature)| Signature::of_checksum(checksum(key, message)) == **signature;
            return signed.iter().map(holds).collect();
        }
        holds_each_prepared(&PreparedHashedMessage::new(message), signed)
    }

    /// Compresses a verified signature.
    ///
    /// # Panics
    /// If it is not a point on the curve.
    #[must_use]
    pub fn compress(self, signature: &Signature) -> Compressed {
        match self {
            Self::Bls => {
                let point = SignatureProjective::aggregate([signature.verified_point()].iter());
                bls::SignatureCompressed::from(point.expect("there is one point")).0
            }
            Self::StandIn => std::array::from_fn(|at| signature.0[at]),
        }
    }

    /// Reverses [`Self::compress`]. Returns `None` if the bytes are not a point on the curve.
    #[must_use]
    pub fn decompress(self, compressed: &Compressed) -> Option<Signature> {
        if self == Self::StandIn {
            return Some(Signature::of_checksum(first_word(compressed)));
        }
        let point = SignatureAffineUnchecked::try_from(bls::SignatureCompressed(*compressed)).ok()?;
        SignatureProjective::aggregate([point].iter())
            .ok()
            .map(Signature::of_point)
    }
}

fn holds_each_prepared(prepared: &PreparedHashedMessage, signed: &[(&Key, &Signature)]) -> Vec<bool> {
    let points: Vec<Option<SignatureAffine>> = signed.iter().map(|(_, signature)| signature.point()).collect();
    let all: Option<Vec<SignatureAffine>> = points.iter().copied().collect();
    if signed.len() >= BATCH_MIN && all.is_some_and(|all| batch_holds(prepared, signed, &all)) {
        return vec![true; signed.len()];
    }
    let holds = |key: &Key, point| key.point.verify_signature_prepared(&point, prepared).is_ok();
    signed
        .iter()
        .zip(points)
        .map(|((key, _), point)| point.is_some_and(|point| holds(key, point)))
        .collect()
}

fn sum_of(keys: &[&Key]) -> Option<PopVerified<PubkeyProjective>> {
    let sum = PubkeyProjective::aggregate(keys.iter().map(|key| &key.point)).ok()?;
    // SAFETY: every key in the sum has a proof of possession, which is all that the wrapper asserts.
    Some(unsafe { PopVerified::new_unchecked(*sum) })
}

/// Verifies a weighted sum. With a plain sum, two invalid signatures could cancel out, and then spoil a certificate
/// that has only one of them. The weights depend on the whole batch, so no sender can predict them.
fn batch_holds(message: &PreparedHashedMessage, signed: &[(&Key, &Signature)], points: &[SignatureAffine]) -> bool {
    let mut transcript = Sha256::new();
    for (key, signature) in signed {
        transcript.update(key.bytes);
        transcript.update(signature.0);
    }
    let digest = |place: u64| transcript.clone().chain_update(place.to_le_bytes()).finalize();
    let weights: Vec<_> = (0..signed.len() as u64).map(|place| weight(&digest(place))).collect();
    let signature = SignatureProjective::aggregate_with_weights(points.iter(), weights.iter());
    let key = PubkeyProjective::aggregate_with_weights(signed.iter().map(|(key, _)| &key.point), weights.iter());
    key.and_then(|key| key.verify_signature_prepared(&signature?, message))
        .is_ok()
}

/// A scalar with 127 bits of a digest.
fn weight(digest: &[u8]) -> Scalar {
    Scalar::from(first_word(digest)) * Scalar::from(1 << 63) + Scalar::from(first_word(&digest[8..]))
}

fn checksum(key: &Key, message: &[u8]) -> u64 {
    first_word(
        &Sha256::new()
            .chain_update(&key.bytes[..12])
            .chain_update(message)
            .finalize(),
    )
}

fn first_word(bytes: &[u8]) -> u64 {
    u64::from_le_bytes(*bytes.first_chunk().expect("at least eight bytes"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn voters() -> Vec<Keypair> {
        (1..=4)
            .map(|seed| Keypair::derive(&solana_keypair::Keypair::new_from_array([seed; 32])))
            .collect()
    }

    #[test]
    fn an_aggregate_holds_for_exactly_its_signers_and_messages() {
        let voters = voters();
        let [a, b, c, d] = [0, 1, 2, 3].map(|voter| voters[voter].key());
        for scheme in [Scheme::Bls, Scheme::StandIn] {
            let parts = [(0, b"x"), (1, b"x"), (2, b"y")].map(|(voter, message)| scheme.sign(&voters[voter], message));
            let sum = scheme.aggregate(parts.iter());
            assert!(scheme.holds(&[(b"x", vec![a, b]), (b"y", vec![c]), (b"z", vec![])], &sum));
            assert!(!scheme.holds(&[(b"x", vec![a, b, c])], &sum));
            assert!(!scheme.holds(&[(b"x", vec![a, b]), (b"y", vec![c, d])], &sum));
            assert!(!scheme.holds(&[(b"x", vec![])], &scheme.aggregate([].iter())));
            assert_eq!(scheme.decompress(&scheme.compress(&sum)), Some(sum));
        }
    }

    #[test]
    fn a_batch_finds_invalid_signatures_even_if_their_sum_is_valid() {
        let voters = voters();
        for scheme in [Scheme::Bls, Scheme::StandIn] {
            let check = |signatures: &[Signature]| {
                scheme.holds_each(
                    b"x",
                    &voters.iter().map(Keypair::key).zip(signatures).collect::<Vec<_>>(),
                )
            };
            let mut signatures: Vec<_> = voters.iter().map(|voter| scheme.sign(voter, b"x")).collect();
            assert_eq!(check(&signatures), [true; 4]);
            signatures.swap(1, 2);
            assert_eq!(check(&signatures), [true, false, false, true]);
            signatures[0] = Signature([0xff; 192]);
            assert_eq!(check(&signatures), [false, false, false, true]);
        }
    }

    #[test]
    fn a_stand_in_is_never_a_real_signature() {
        let voter = &voters()[0];
        assert!(!Scheme::Bls.holds(&[(b"x", vec![voter.key()])], &Scheme::StandIn.sign(voter, b"x")));
    }
}
