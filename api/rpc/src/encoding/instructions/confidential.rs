//! The accounts of Token-2022's confidential instructions.
//!
//! The older parser takes every spare account for a proof record, even a multisig's signer. In fact, only a proof whose
//! instruction offset is zero has an account.

use serde_json::{Map, Value};
use solana_message::AccountKeys;

/// Labels for a single authority and for a multisig.
type Authority = [&'static str; 2];

const OWNER: Authority = ["owner", "multisigOwner"];
const AUTHORITY: Authority = ["authority", "multisigAuthority"];
const WITHHELD: Authority = ["withdrawWithheldAuthority", "multisigWithdrawWithheldAuthority"];
const BURN_AUTHORITY: &str = "permissionedBurnAuthority";

const ONE_PROOF: &[&str] = &["proof"];
const WITHDRAWAL_PROOFS: &[&str] = &["equalityProof", "rangeProof"];
const TRANSFER_PROOFS: &[&str] = &["equalityProof", "ciphertextValidityProof", "rangeProof"];
const FEE_PROOFS: &[&str] = &[
    "equalityProof",
    "transferAmountCiphertextValidityProof",
    "feeSigmaProof",
    "feeCiphertextValidityProof",
    "rangeProof",
];

/// The order of an instruction's accounts.
struct Layout {
    /// How many come before those of the proofs.
    fixed: usize,
    proofs: &'static [&'static str],
    has_burn_authority: bool,
    authority: Authority,
}

impl Layout {
    fn of(instruction_type: &str) -> Option<Self> {
        let (fixed, proofs, authority) = match instruction_type {
            "emptyConfidentialTransferAccount" | "rotateConfidentialMintBurnSupplyElGamalPubkey" => {
                (1, ONE_PROOF, OWNER)
            }
            "configureConfidentialTransferAccount" => (2, ONE_PROOF, OWNER),
            "withdrawConfidentialTransfer" => (2, WITHDRAWAL_PROOFS, OWNER),
            "confidentialMint" | "confidentialBurn" => (2, TRANSFER_PROOFS, OWNER),
            "confidentialTransfer" => (3, TRANSFER_PROOFS, OWNER),
            "confidentialTransferWithFee" => (3, FEE_PROOFS, OWNER),
            "permissionedConfidentialBurn" => (2, TRANSFER_PROOFS, AUTHORITY),
            "withdrawWithheldConfidentialTransferTokensFromMint"
            | "withdrawWithheldConfidentialTransferTokensFromAccounts" => (2, ONE_PROOF, WITHHELD),
            _ => return None,
        };
        Some(Self {
            fixed,
            proofs,
            has_burn_authority: instruction_type == "permissionedConfidentialBurn",
            authority,
        })
    }

    /// The labels of the accounts that the proofs need, in order.
    fn proof_labels(&self, info: &Map<String, Value>) -> Vec<String> {
        let mut labels = Vec::new();
        for proof in self.proofs {
            if info
                .get(&format!("{proof}InstructionOffset"))
                .is_some_and(|offset| offset == 0)
            {
                labels.push(format!("{proof}ContextStateAccount"));
            }
        }
        if labels.len() < self.proofs.len() {
            labels.insert(0, "instructionsSysvar".to_owned());
        }
        labels
    }

    /// Whether the older parser gives this label to an account after the fixed ones.
    fn is_stale(&self, label: &str) -> bool {
        label.ends_with("ContextStateAccount")
            || label.ends_with("RecordAccount")
            || self.authority.contains(&label)
            || [
                "recordAccount",
                "proofAccount",
                "instructionsSysvar",
                "signers",
                BURN_AUTHORITY,
            ]
            .contains(&label)
    }
}

/// Labels the proof accounts, authorities and signers of a parsed instruction again.
pub(super) fn revise(parsed: &mut Value, accounts: &[u8], keys: &AccountKeys<'_>) {
    let Some(layout) = parsed["type"].as_str().and_then(Layout::of) else {
        return;
    };
    let Some(info) = parsed["info"].as_object_mut() else {
        return;
    };
    // The parser has checked that the fixed accounts, the authorities and the sources are all there.
    let sources = info.get("sourceAccounts").and_then(Value::as_array).map_or(0, Vec::len);
    let variable = &accounts[layout.fixed..accounts.len() - sources];
    let mut addresses = variable
        .iter()
        .map(|index| Value::from(keys[usize::from(*index)].to_string()));

    let mut labels = layout.proof_labels(info);
    labels.truncate(variable.len() - 1 - usize::from(layout.has_burn_authority));
    if layout.has_burn_authority {
        labels.push(BURN_AUTHORITY.to_owned());
    }
    let is_multisig = variable.len() > labels.len() + 1;
    labels.push(layout.authority[usize::from(is_multisig)].to_owned());

    info.retain(|label, _| !layout.is_stale(label));
    info.extend(labels.into_iter().zip(addresses.by_ref()));
    if is_multisig {
        info.insert("signers".to_owned(), addresses.collect());
    }
}
