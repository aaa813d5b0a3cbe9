//! The keys of an added validator, and the two transactions that put it on the chain.

use super::client;
use crate::directory::node_files;
use crate::directory::roster::{IDENTITY, VOTE_ACCOUNT};
use anyhow::{Context as _, ensure};
use serde::{Deserialize, Serialize};
use solana_address::Address;
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use solana_stake_interface::{
    instruction as stake,
    state::{Authorized, Lockup, StakeStateV2},
};
use solana_system_interface::instruction::transfer;
use solana_transaction::Transaction;
use sundog_console::{
    Layout,
    cluster::Cluster,
    staking::{IDENTITY_SOL, vote_account},
};
use sundog_rpc::Commitment;
use sundog_runtime::Rules;
use sundog_storage::files;
use sundog_types::{Hash, LAMPORTS_PER_SOL};

const STAKE_ACCOUNT: &str = "stake-account.json";
const TERMS: &str = "delegation.json";
const TERMS_BYTES_MAX: u64 = 4_096;

/// What the faucet pays for.
#[derive(Serialize, Deserialize)]
struct Terms {
    sol: u64,
    /// The balances include rent.
    stake_lamports: u64,
    vote_lamports: u64,
    has_bls_key: bool,
}

/// A validator that was added with `--stake`.
pub(crate) struct Registration {
    pub sol: u64,
    terms: Terms,
    identity: Keypair,
    vote: Keypair,
    stake: Keypair,
}

impl Registration {
    /// Writes the files of the next node, apart from its identity, which makes them count.
    pub(crate) fn prepare(layout: &Layout, cluster: &Cluster, sol: Option<u64>) -> anyhow::Result<()> {
        let node = cluster.nodes.len();
        let terms = sol.map(|sol| Terms::quote(layout, cluster, sol)).transpose()?;
        let [terms_file, vote_file, stake_file] =
            [TERMS, VOTE_ACCOUNT, STAKE_ACCOUNT].map(|name| layout.of_node(node, name));
        node_files::erase_unfinished_node(layout, node)?;
        node_files::claim_node(layout, node)?;

        let Some(terms) = terms else { return Ok(()) };
        files::write_keypair(&vote_file, &Keypair::new(), true)?;
        files::write_keypair(&stake_file, &Keypair::new(), true)?;
        Ok(files::write_json(&terms_file, &terms)?)
    }

    /// `None` unless the node was added with `--stake`.
    pub(crate) fn read(layout: &Layout, node: usize) -> anyhow::Result<Option<Self>> {
        let path = layout.of_node(node, TERMS);
        let Some(text) = files::read_if_there(&path, TERMS_BYTES_MAX)? else {
            return Ok(None);
        };
        let terms: Terms =
            serde_json::from_slice(&text).with_context(|| format!("{} is damaged; delete it", path.display()))?;
        let key = |name| files::read_keypair(&layout.of_node(node, name));
        Ok(Some(Self {
            sol: terms.sol,
            terms,
            identity: key(IDENTITY)?,
            vote: key(VOTE_ACCOUNT)?,
            stake: key(STAKE_ACCOUNT)?,
        }))
    }

    pub(crate) fn vote_account(&self) -> Address {
        self.vote.pubkey()
    }

    pub(crate) fn stake_account(&self) -> Address {
        self.stake.pubkey()
    }

    /// Creates the stake account, with the faucet as its authority, and funds the identity. It can succeed only once.
    pub(super) fn funding(&self, faucet: &Keypair, blockhash: Hash) -> Transaction {
        let (payer, lamports) = (faucet.pubkey(), self.terms.stake_lamports);
        let mut instructions = stake::create_account(
            &payer,
            &self.stake_account(),
            &Authorized::auto(&payer),
            &Lockup::default(),
            lamports,
        );
        instructions.push(transfer(
            &payer,
            &self.identity.pubkey(),
            IDENTITY_SOL * LAMPORTS_PER_SOL,
        ));
        Transaction::new_signed_with_payer(&instructions, Some(&payer), &[faucet, &self.stake], blockhash)
    }

    /// Creates the vote account, and delegates to it. It can succeed only once, so stake that the user deactivates stays so.
    pub(super) fn delegation(&self, faucet: &Keypair, blockhash: Hash) -> Transaction {
        let (payer, account) = (faucet.pubkey(), self.vote_account());
        let Terms {
            vote_lamports,
            has_bls_key,
            ..
        } = self.terms;
        let mut instructions =
            vote_account::create(&payer, &self.identity.pubkey(), &self.vote, vote_lamports, has_bls_key);
        instructions.push(stake::delegate_stake(&self.stake_account(), &payer, &account));
        Transaction::new_signed_with_payer(
            &instructions,
            Some(&payer),
            &[faucet, &self.vote, &self.identity],
            blockhash,
        )
    }
}

impl Terms {
    fn quote(layout: &Layout, cluster: &Cluster, sol: u64) -> anyhow::Result<Self> {
        let (client, genesis) = (client(cluster)?, files::read_genesis(&layout.genesis())?);
        // The stake program stamps a delegation with the shifted Clock, but consensus follows the ledger's epochs.
        let clock_epoch = genesis
            .epoch_schedule
            .get_epoch(client.rpc_slot(Commitment::Confirmed)?.get());
        let ledger_epoch = genesis
            .epoch_schedule
            .get_epoch(client.ledger_slot(Commitment::Confirmed)?.get());
        let shift = clock_epoch.saturating_sub(ledger_epoch);
        ensure!(
            shift <= 1,
            "time travel has put the Clock {shift} epochs ahead, and new stake would wait that long; add validators \
             before traveling, or start over with --reset"
        );

        let available = client.balance(&files::read_keypair(&layout.faucet())?.pubkey(), Commitment::Confirmed)?;

        let founder = files::read_keypair(&layout.of_node(0, VOTE_ACCOUNT))?.pubkey();
        let founder_lamports = genesis.accounts.get(&founder).map_or(0, |account| account.lamports);
        let vote_lamports = vote_account::balance(&client, founder_lamports, available)?;

        // One more SOL covers fees and the stake account's rent.
        let affordable = (available.saturating_sub(vote_lamports) / LAMPORTS_PER_SOL).saturating_sub(IDENTITY_SOL + 1);
        ensure!(
            sol <= affordable,
            "the faucet can delegate at most {affordable} SOL; lower --stake, or fund the faucet"
        );
        let stake_lamports = sol * LAMPORTS_PER_SOL + client.rent_minimum(StakeStateV2::size_of())?;
        Ok(Self {
            sol,
            stake_lamports,
            vote_lamports,
            has_bls_key: Rules::of(&genesis) != Rules::V3_1,
        })
    }
}
