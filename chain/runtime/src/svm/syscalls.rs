//! Finds the syscalls that a program needs and a chain lacks (protocol/banks.md#missing-syscalls).

use super::Features;
use crate::rules::{Rules, Support};
use solana_program_runtime::solana_sbpf::{
    aligned_memory::AlignedMemory,
    ebpf::{CALL_IMM, HOST_ALIGN, INSN_SIZE, hash_symbol_name},
    elf_parser::Elf64,
};

/// The most syscalls that one message names. Further ones are only counted.
const NAMED_MAX: usize = 4;

/// The syscalls that a feature gate adds, each with the gate's name.
pub(crate) const GATED: [(&str, &str); 15] = [
    ("sol_alt_bn128_compression", "enable_alt_bn128_compression_syscall"),
    ("sol_alt_bn128_group_op", "enable_alt_bn128_syscall"),
    ("sol_big_mod_exp", "enable_big_mod_exp_syscall"),
    ("sol_blake3", "blake3_syscall_enabled"),
    ("sol_curve_decompress", "enable_bls12_381_syscall"),
    ("sol_curve_group_op", "curve25519_syscall_enabled"),
    ("sol_curve_multiscalar_mul", "curve25519_syscall_enabled"),
    ("sol_curve_pairing_map", "enable_bls12_381_syscall"),
    ("sol_curve_validate_point", "curve25519_syscall_enabled"),
    ("sol_get_epoch_stake", "enable_get_epoch_stake_syscall"),
    ("sol_get_last_restart_slot", "last_restart_slot_sysvar"),
    ("sol_get_sysvar", "get_sysvar_syscall_enabled"),
    ("sol_poseidon", "enable_poseidon_syscall"),
    ("sol_remaining_compute_units", "remaining_compute_units_syscall_enabled"),
    ("sol_sha512", "enable_sha512_syscall"),
];
/// Syscalls that are newer than our SVM. An SBPF v3 program has no symbols, so only these lists can name its syscalls.
const NEWER: [&str; 3] = ["sol_get_leader", "sol_invoke_signed_v2", "sol_keccak_p1600"];
const REMOVED: &str = "sol_get_fees_sysvar";

/// The source register and the immediate of each direct call in relocated code.
pub(super) fn calls(code: &[u8]) -> impl Iterator<Item = (u8, u32)> {
    let calls = code
        .as_chunks::<INSN_SIZE>()
        .0
        .iter()
        .filter(|instruction| instruction[0] == CALL_IMM);
    calls.map(|&[_, registers, _, _, immediate @ ..]| (registers >> 4, u32::from_le_bytes(immediate)))
}

/// The hash by which code calls a syscall.
pub(crate) fn hash_of(name: &str) -> u32 {
    hash_symbol_name(name.as_bytes())
}

/// Lists a program's missing syscalls, each with its cause. `None` if there are none.
pub(crate) fn missing(features: &Features, elf: &[u8]) -> Option<String> {
    let mut missing = features.engine.syscalls(elf)?;
    missing.retain(|_, exists| !*exists);

    let mut parts = Vec::new();
    for &hash in missing.keys().take(NAMED_MAX) {
        let mut known = GATED.iter().map(|(name, _)| *name).chain(NEWER).chain([REMOVED]);
        let name = known
            .find(|name| hash_of(name) == hash)
            .map(str::to_owned)
            .or_else(|| symbol(elf, hash));
        let name = name.unwrap_or_else(|| format!("with the hash {hash:#010x}"));
        parts.push(format!("the syscall {name}, which {}", cause(features.rules, &name)));
    }
    if missing.len() > NAMED_MAX {
        parts.push(format!("{} more", missing.len() - NAMED_MAX));
    }
    (!parts.is_empty()).then(|| parts.join(", and "))
}

/// Lists a program's curve syscalls. Agave added P-256 to these as a curve ID, so only a failed call shows the need.
pub(crate) fn lacking_p256(features: &Features, elf: &[u8]) -> Option<String> {
    let called = features.engine.syscalls(elf)?;
    let mut names = Vec::from(GATED.map(|(name, _)| name));
    names.retain(|name| name.starts_with("sol_curve_") && called.contains_key(&hash_of(name)));
    (!names.is_empty()).then(|| {
        format!(
            "{}, possibly for the curve P-256, which Sundog does not support",
            names.join(" and ")
        )
    })
}

fn cause(rules: Rules, syscall: &str) -> String {
    let gate = GATED.iter().find(|(name, _)| *name == syscall).map(|(_, gate)| *gate);
    let supported_by = |rules: Rules| {
        rules
            .gates()
            .iter()
            .find(|known| Some(known.name) == gate && known.support != Support::Unsupported)
    };
    match (supported_by(rules), supported_by(Rules::V4_4)) {
        (Some(gate), _) => format!("needs a new chain with --activate-feature {}", gate.name),
        (None, Some(gate)) => format!("needs a new chain with --rules 4.4 --activate-feature {}", gate.name),
        (None, None) if syscall == REMOVED => "Solana has removed".to_owned(),
        (None, None) => "Sundog does not support".to_owned(),
    }
}

/// The dynamic symbol with this hash. The parser limits its length.
fn symbol(elf: &[u8], hash: u32) -> Option<String> {
    let aligned = AlignedMemory::<HOST_ALIGN>::from_slice(elf);
    let file = Elf64::parse(aligned.as_slice()).ok()?;
    let mut names = file
        .dynamic_symbol_table()?
        .iter()
        .filter_map(|symbol| file.dynamic_symbol_name(symbol.st_name).ok());
    names
        .find(|name| hash_symbol_name(name) == hash)
        .map(|name| name.escape_ascii().to_string())
}
