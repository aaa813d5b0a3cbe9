//! Makes a new genesis resemble the cluster that it forks or imitates.

use crate::{
    StartArgs,
    flags::{
        Flag, Persona,
        feature_choice::FeatureChoice,
        likeness::{LikenessArgs, alias_account},
    },
    genesis::accounts::Brought,
};
use sundog_rpc::genesis_alias;

/// Offline, Surfpool 1.7 has the rent that mainnet had when it was released.
const SURFPOOL_LAMPORTS_PER_BYTE: u64 = 5_080;

/// Chooses the rent and the reported hash of a new genesis, and says where the chain differs from its model.
pub(crate) fn apply(args: &StartArgs, features: &FeatureChoice, brought: &mut Brought, notify: &dyn Fn(&str)) {
    let LikenessArgs {
        lamports_per_byte,
        genesis_hash,
    } = args.likeness;
    let as_surfpool = args.persona == Persona::Surfpool;
    let source = &brought.source;

    let rent = lamports_per_byte
        .or(features.lamports_per_byte())
        .or(source.lamports_per_byte());
    if rent.is_none() && args.fork.fork.is_some() {
        notify("the source's rent is unknown, so this fork has the default; --lamports-per-byte sets another");
    }
    brought.lamports_per_byte = rent.or(as_surfpool.then_some(SURFPOOL_LAMPORTS_PER_BYTE));
    if let Some(notice) = features.date_notice() {
        notify(&notice);
    }

    if let Some(alias) = genesis_hash.or(source.genesis_hash().filter(|_| as_surfpool)) {
        brought.accounts.insert(genesis_alias::ADDRESS, alias_account(alias));
    }

    if source.alpenglow && !features.is_alpenglow() {
        let flag = args.persona.spell(Flag::Alpenglow);
        notify(&format!(
            "the source runs Alpenglow, but this fork runs Tower BFT; to match it, create the fork with {flag}"
        ));
    } else if let Some(notice) = features.consensus_notice() {
        notify(notice);
    }
}
