//! The native programs, and their accounts (protocol/banks.md#genesis).

use agave_feature_set as gates;
use solana_account::{Account, AccountSharedData};
use solana_program_runtime::invoke_context::BuiltinFunctionWithContext;
use solana_sdk_ids as ids;
use sundog_types::Pubkey;

/// A native program.
pub(super) struct Native {
    pub(super) id: Pubkey,
    /// The data of its account.
    pub(super) name: &'static str,
    /// `None` for a precompile.
    pub(super) run: Option<BuiltinFunctionWithContext>,
    /// It exists only with this gate.
    gate: Option<Pubkey>,
}

const fn native(id: Pubkey, name: &'static str, run: BuiltinFunctionWithContext) -> Native {
    Native { id, name, run: Some(run), gate: None }
}

const fn precompile(id: Pubkey) -> Native {
    Native { id, name: "", run: None, gate: None }
}

impl Native {
    const fn with(self, gate: Pubkey) -> Self {
        Self { gate: Some(gate), ..self }
    }
}

const NATIVES: [Native; 12] = [
    native(ids::system_program::ID, "system_program", solana_system_program::system_processor::Entrypoint::vm),
    native(ids::vote::ID, "vote_program", solana_vote_program::vote_processor::Entrypoint::vm),
    native(
        ids::bpf_loader_deprecated::ID,
        "solana_bpf_loader_deprecated_program",
        solana_bpf_loader_program::Entrypoint::vm,
    ),
    native(ids::bpf_loader::ID, "solana_bpf_loader_program", solana_bpf_loader_program::Entrypoint::vm),
    native(
        ids::bpf_loader_upgradeable::ID,
        "solana_bpf_loader_upgradeable_program",
        solana_bpf_loader_program::Entrypoint::vm,
    ),
    native(ids::compute_budget::ID, "compute_budget_program", solana_compute_budget_program::Entrypoint::vm),
    precompile(ids::ed25519_program::ID),
    precompile(ids::secp256k1_program::ID),
    precompile(ids::secp256r1_program::ID).with(gates::enable_secp256r1_precompile::ID),
    native(ids::loader_v4::ID, "loader_v4", solana_loader_v4_program::Entrypoint::vm).with(gates::enable_loader_v4::ID),
    native(ids::zk_token_proof_program::ID, "zk_token_proof_program", solana_zk_token_proof_program::Entrypoint::vm)
        .with(gates::zk_token_sdk_enabled::ID),
    native(
        ids::zk_elgamal_proof_program::ID,
        "zk_elgamal_proof_program",
        solana_zk_elgamal_proof_program::Entrypoint::vm,
    )
    .with(gates::zk_elgamal_proof_program_enabled::ID),
];

/// The native programs that exist. `active` tells whether a gate is active.
pub(super) fn natives(active: &dyn Fn(&Pubkey) -> bool) -> impl Iterator<Item = Native> {
    NATIVES.into_iter().filter(|native| native.gate.is_none_or(|gate| active(&gate)))
}

/// Their addresses and accounts.
pub(crate) fn native_accounts(active: &dyn Fn(&Pubkey) -> bool) -> impl Iterator<Item = (Pubkey, AccountSharedData)> {
    natives(active).map(|Native { id, name, .. }| {
        let (data, owner) = (name.as_bytes().to_vec(), ids::native_loader::ID);
        (id, Account { lamports: 1, data, owner, executable: true, rent_epoch: u64::MAX }.into())
    })
}
