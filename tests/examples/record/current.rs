//! Load that only the 4.4 rules allow: version 1 transactions, an SBPF v3 program, and commission with collectors.

use super::{cluster::Cluster, work::Work};
use solana_instruction::Instruction;
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use solana_system_interface::instruction::transfer;
use solana_vote_interface::instruction::{CommissionKind, update_commission_bps, update_commission_collector};
use sundog_net::client::Client;
use sundog_storage::files::read_keypair;
use sundog_tests::programs::{Deployment, sbpf_v3};
use sundog_types::Pubkey;

const MEMO: Pubkey = Pubkey::from_str_const("MemoSq4gqABAXKb96qnH8TysNcWxMyWCqXgDLGmfcHr");

/// The SBPF v3 program of a run.
pub struct Current {
    deployment: Deployment,
    buffer: Keypair,
}

impl Current {
    /// Deploys the program, and gives every validator a commission. The first and the last also get collectors.
    pub fn new(work: &Work, cluster: &Cluster) -> anyhow::Result<Self> {
        let client = &cluster.nodes[0].client;
        let (program, buffer) = (Keypair::new(), Keypair::new());
        let deployment = Deployment { payer: work.payer(), program: program.pubkey(), buffer: buffer.pubkey() };
        work.landed(client, &work.send_v1(client, &deployment.deploy(&sbpf_v3(0)), &[&program, &buffer])?)?;
        let collector = Keypair::new().pubkey();
        for (index, node) in cluster.nodes.iter().enumerate() {
            let voter = read_keypair(&cluster.dir.join(&node.name).join("vote-account.json"))?;
            let vote = &voter.pubkey();
            let bps = 777 + 1_001 * u16::try_from(index)?;
            let mut all = vec![
                transfer(&work.payer(), &collector, 1_000_000_000),
                update_commission_bps(vote, vote, CommissionKind::InflationRewards, bps),
            ];
            if index == 0 || index + 1 == cluster.nodes.len() {
                let kinds = [CommissionKind::InflationRewards, CommissionKind::BlockRevenue];
                all.extend(kinds.map(|kind| update_commission_collector(vote, vote, &collector, kind)));
            }
            work.landed(client, &work.send_v1(client, &all, &[&voter])?)?;
        }
        Ok(Self { deployment, buffer })
    }

    /// Calls the program. One call in eight carries a memo that is longer than a packet.
    pub fn call(&self, work: &Work, client: &Client, number: u64) -> bool {
        let mut all = vec![Instruction::new_with_bytes(self.deployment.program, &number.to_le_bytes(), Vec::new())];
        all.extend(number.is_multiple_of(8).then(|| Instruction::new_with_bytes(MEMO, &[b'a'; 2_500], Vec::new())));
        work.send_v1(client, &all, &[]).is_ok()
    }

    /// Upgrades the program, so that calls fail in every other epoch.
    pub fn upgrade(&self, work: &Work, client: &Client, epoch: u64) -> bool {
        work.send_v1(client, &self.deployment.upgrade(&sbpf_v3((epoch % 2) as u8)), &[&self.buffer]).is_ok()
    }
}
