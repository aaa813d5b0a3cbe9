//! Signatures that a chain's cheat authority makes in place of other accounts (protocol/cheats.md#impersonation).

use super::Verifier;
use solana_address::Address;
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use solana_transaction::versioned::VersionedTransaction;

/// No transaction message starts like this, so the authority's signature is of no use anywhere else.
const DOMAIN: &[u8] = b"\xffsundog impersonation";
/// Consensus reads votes from blocks, so none may be forged.
const VOTE_PROGRAM: Address = Address::from_str_const("Vote111111111111111111111111111111111111111");

fn statement(signer: &Address, message: &[u8]) -> Vec<u8> {
    [DOMAIN, signer.as_ref(), message].concat()
}

/// Replaces each invalid signature with the authority's, and returns the signers that it stands in for.
pub fn sign(authority: &Keypair, transaction: &mut VersionedTransaction, verifier: &Verifier) -> Vec<Address> {
    let message = transaction.message.serialize();
    let mut impersonated = Vec::new();
    for (signature, signer) in transaction
        .signatures
        .iter_mut()
        .zip(transaction.message.static_account_keys())
    {
        if !verifier.holds(signer, &message, signature) {
            *signature = authority.sign_message(&statement(signer, &message));
            impersonated.push(*signer);
        }
    }
    impersonated
}

/// Whether a transaction is no vote, and each of its signers either signed it or has the authority's signature.
#[must_use]
pub fn is_authorized(authority: &Address, transaction: &VersionedTransaction, verifier: &Verifier) -> bool {
    let keys = transaction.message.static_account_keys();
    let signers = usize::from(transaction.message.header().num_required_signatures);
    if transaction.signatures.len() != signers || keys.len() < signers || keys.contains(&VOTE_PROGRAM) {
        return false;
    }
    let message = transaction.message.serialize();
    transaction.signatures.iter().zip(keys).all(|(signature, signer)| {
        verifier.holds(signer, &message, signature)
            || verifier.holds(authority, &statement(signer, &message), signature)
    })
}

impl Verifier {
    /// Whether the chain's cheat authority has signed for those signers of a transaction who did not.
    #[must_use]
    pub fn is_impersonation(&self, transaction: &VersionedTransaction) -> bool {
        self.cheat_authority
            .is_some_and(|authority| is_authorized(&authority, transaction, self))
    }
}
