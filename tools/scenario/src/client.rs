//! The app of a scenario: it sends the load, and the transfers that steps call by name.

use crate::{Cheating, Level, Sending, Stage, Transfers, action::Signing, cheating, rule::Fate};
use solana_instruction::{AccountMeta, Instruction};
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use solana_system_interface::{instruction, program};
use solana_transaction::versioned::VersionedTransaction;
use std::collections::BTreeMap;
use sundog_faults::{HOT_ACCOUNT, Refusal, notation::word};
use sundog_types::{Hash, Pubkey, Signature, payments};

/// What a transfer pays: enough for an account's rent, that of a nonce too.
const LAMPORTS: u64 = 2_000_000;
/// The compute units that a transfer with a name asks for.
const UNITS: u32 = 10_000;
const HOT_UNITS: u32 = 1_400_000;
/// The most transfers of the load that wait to land. Beyond them none is sent.
const WAITING_MAX: usize = 65_536;
/// Where a nonce account has its nonce.
const NONCE: std::ops::Range<usize> = 40..72;

/// A transfer with a name, as it was signed last.
struct Named {
    payee: Pubkey,
    transaction: VersionedTransaction,
    last_valid: u64,
    /// The answer to the last try to send it.
    refusal: Option<Refusal>,
}

/// The app of a scenario.
pub(crate) struct Client {
    payer: Keypair,
    pub transfers: Transfers,
    /// Whether the load pays both [payees](Self::payees), so that scans can be checked.
    pub pays_both: bool,
    /// Signatures of the load, with the last block heights at which they can land.
    waiting: Vec<(Signature, u64)>,
    named: BTreeMap<String, Named>,
    /// The confirmed nonce once there is one, and how often it has changed.
    pub nonce: Option<(Hash, u64)>,
    /// The node that is asked for it. Another may be behind, and its answer would look like one more change.
    nonce_node: usize,
}

impl Client {
    /// One that pays with this key.
    pub(crate) fn new(payer: Keypair) -> Self {
        Self {
            payer,
            transfers: Transfers::default(),
            pays_both: false,
            waiting: Vec::new(),
            named: BTreeMap::new(),
            nonce: None,
            nonce_node: 0,
        }
    }

    fn address(&self, seed: &str) -> Pubkey {
        Pubkey::create_with_seed(&self.payer.pubkey(), seed, &program::ID).expect("the seed is short")
    }

    /// The accounts that the load pays.
    pub(crate) fn payees(&self) -> [Pubkey; 2] {
        ["load", "load-twin"].map(|seed| self.address(seed))
    }

    /// Sends so many transfers of the load to a node.
    pub(crate) fn load(&mut self, stage: &mut dyn Stage, node: usize, count: usize) {
        let Some((blockhash, last_valid)) = stage.blockhash(node) else {
            return;
        };
        let payees = &self.payees()[..=usize::from(self.pays_both)];
        for _ in 0..count.min(WAITING_MAX - self.waiting.len()) {
            let number = self.transfers.accepted + self.transfers.refused;
            let pay = |payee| instruction::transfer(&self.payer.pubkey(), payee, LAMPORTS + number);
            let transfer = payments::signed(&self.payer, &payees.iter().map(pay).collect::<Vec<_>>(), blockhash);
            if stage.send(node, &transfer, Sending::default()).is_ok() {
                self.transfers.accepted += 1;
                self.waiting.push((transfer.signatures[0], last_valid));
            } else {
                self.transfers.refused += 1;
            }
        }
    }

    /// Asks a node what has become of the load and of the nonce.
    pub(crate) fn follow(&mut self, stage: &mut dyn Stage, node: usize) {
        if self.nonce.is_some() {
            self.read_nonce(stage, self.nonce_node);
        }
        // The height first: what has not landed after that never will.
        let signatures: Vec<_> = self.waiting.iter().map(|(signature, _)| *signature).collect();
        let Some((height, statuses)) = stage.height(node).zip(stage.statuses(node, &signatures)) else {
            return;
        };
        let mut statuses = statuses.into_iter();
        self.waiting.retain(|(_, last_valid)| {
            let status = statuses.next().flatten();
            let (has_landed, has_expired) = (
                status >= Some(Level::Confirmed),
                status.is_none() && height > *last_valid,
            );
            self.transfers.landed += u64::from(has_landed);
            self.transfers.expired += u64::from(has_expired);
            !has_landed && !has_expired
        });
    }

    /// Asks a node for the nonce. Returns whether there is one.
    pub(crate) fn read_nonce(&mut self, stage: &mut dyn Stage, node: usize) -> bool {
        self.nonce_node = node;
        let account = stage.account(node, &self.address("nonce"));
        if let Some(new) = account
            .and_then(|(_, data)| data.get(NONCE)?.try_into().ok())
            .map(Hash::new_from_array)
        {
            self.nonce = Some((
                new,
                self.nonce.map_or(0, |(old, changes)| changes + u64::from(old != new)),
            ));
        }
        self.nonce.is_some()
    }

    /// Sends what makes the nonce account.
    pub(crate) fn open_nonce(&self, stage: &mut dyn Stage, node: usize) -> Result<(), Refusal> {
        let (payer, (blockhash, _)) = (self.payer.pubkey(), blockhash(stage, node)?);
        let open = instruction::create_nonce_account_with_seed(
            &payer,
            &self.address("nonce"),
            &payer,
            "nonce",
            &payer,
            LAMPORTS,
        );
        stage.send(
            node,
            &payments::signed(&self.payer, &open, blockhash),
            Sending::default(),
        )
    }

    /// Signs a transfer. One that is signed anew pays the same payee.
    pub(crate) fn sign(&mut self, stage: &mut dyn Stage, how: &Signing) -> Result<(), Refusal> {
        let (payer, nonce) = (self.payer.pubkey(), self.nonce.filter(|_| how.nonce));
        let (blockhash, last_valid) =
            nonce.map_or_else(|| blockhash(stage, how.node), |(nonce, _)| Ok((nonce, u64::MAX)))?;
        let payee = self
            .named
            .get(&how.name)
            .map_or_else(|| self.address(&self.named.len().to_string()), |known| known.payee);
        let mut instructions =
            Vec::from_iter(nonce.map(|_| instruction::advance_nonce_account(&self.address("nonce"), &payer)));
        instructions.extend(payments::budget(
            if how.hot { HOT_UNITS } else { UNITS },
            how.price.into(),
        ));
        // An instruction that checks no signatures, and so does nothing but name the account.
        let (program_id, accounts) = (
            solana_sdk_ids::ed25519_program::ID,
            vec![AccountMeta::new(HOT_ACCOUNT.into(), false)],
        );
        instructions.extend(how.hot.then(|| Instruction {
            program_id,
            accounts,
            data: vec![0, 0],
        }));
        instructions.push(instruction::transfer(
            &payer,
            &payee,
            if how.failing { u64::MAX } else { LAMPORTS },
        ));
        let transaction = payments::signed(&self.payer, &instructions, blockhash);
        self.named.insert(
            how.name.clone(),
            Named {
                payee,
                transaction,
                last_valid,
                refusal: None,
            },
        );
        Ok(())
    }

    /// Sends a transfer, and returns the answer in words. A refusal is for the rules to judge.
    pub(crate) fn send(
        &mut self,
        stage: &mut dyn Stage,
        name: &str,
        node: usize,
        how: Sending,
    ) -> Result<String, Refusal> {
        if !self.named.contains_key(name) {
            self.sign(
                stage,
                &Signing {
                    name: name.to_owned(),
                    node,
                    ..Signing::default()
                },
            )?;
        }
        let named = self.named.get_mut(name).expect("it is signed");
        named.refusal = stage.send(node, &named.transaction, how).err();
        let signature = named.transaction.signatures[0];
        Ok(named.refusal.as_ref().map_or_else(
            || format!("node-{node} accepted \"{name}\", signature {signature}"),
            |why| format!("node-{node} refused \"{name}\", signature {signature}: {why}"),
        ))
    }

    /// Signs and sends a cheat. `nonce` distinguishes it from an equal one.
    pub(crate) fn cheat(
        &mut self,
        stage: &mut dyn Stage,
        node: usize,
        cheating: &Cheating,
        nonce: u64,
    ) -> Result<String, Refusal> {
        let (blockhash, last_valid) = blockhash(stage, node)?;
        let transaction = cheating.payload()?.sign(&self.payer, blockhash, nonce);
        let limits = match cheating {
            Cheating::ActivateFeature(_) => {
                "a chain cannot migrate to Alpenglow, and --travel does not reach gates of Turbine, inflation or stake warmup"
            }
            _ => "cheats cannot change accounts that consensus depends on, or a missing program",
        };
        stage
            .send(node, &transaction, Sending::default())
            .map_err(|why| Refusal(format!("{why}; {limits}")))?;
        let signature = transaction.signatures[0];
        let named = Named {
            payee: Pubkey::default(),
            transaction,
            last_valid,
            refusal: None,
        };
        self.named.insert(cheating::NAME.to_owned(), named);
        Ok(format!("the cheat was accepted, signature {signature}"))
    }

    /// Whether a transfer has met a fate on a node, and what was found.
    pub(crate) fn has_met(&self, stage: &mut dyn Stage, name: &str, node: usize, fate: Fate) -> (bool, String) {
        let Some(named) = self.named.get(name) else {
            return (false, "it is not signed".to_owned());
        };
        if let Fate::Paid(times) = fate {
            let paid = stage
                .account(node, &named.payee)
                .map_or(0, |(lamports, _)| lamports / LAMPORTS);
            return (paid == times, format!("its recipient was paid {paid} times"));
        }
        let is_old = stage.height(node) > Some(named.last_valid);
        let status = stage
            .statuses(node, &named.transaction.signatures)
            .and_then(|mut found| found.pop()?);
        let holds = match fate {
            Fate::Reached(level) => status >= Some(level),
            Fate::Expired => is_old && status.is_none(),
            _ => named.refusal.is_some(),
        };
        let status = status
            .as_ref()
            .map_or_else(|| if is_old { "expired" } else { "unknown" }.to_owned(), word);
        let refusal = named
            .refusal
            .as_ref()
            .map(|why| format!(", and was refused: {why}"))
            .unwrap_or_default();
        (holds, format!("it is {status} on node-{node}{refusal}"))
    }
}

fn blockhash(stage: &mut dyn Stage, node: usize) -> Result<(Hash, u64), Refusal> {
    stage
        .blockhash(node)
        .ok_or_else(|| Refusal(format!("node-{node} returned no blockhash; choose a running node")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Broken, Life};
    use std::time::Duration;
    use sundog_faults::FaultCommand;

    /// Accepts every transaction, and lets each expire.
    struct Stalled;

    impl Stage for Stalled {
        fn wait(&mut self, _: Duration) -> Result<sundog_reports::telemetry::Batch, Broken> {
            Ok(Default::default())
        }
        fn now(&self) -> Duration {
            Duration::ZERO
        }
        fn act(&mut self, _: &FaultCommand) -> Result<(), Refusal> {
            Ok(())
        }
        fn undo(&mut self, _: &FaultCommand) -> Result<(), Refusal> {
            Ok(())
        }
        fn life(&self, _: usize) -> Life {
            Life::Runs
        }
        fn count(&mut self, _: usize, _: &str, _: Option<&str>) -> Option<u64> {
            None
        }
        fn faucet(&self) -> Keypair {
            Keypair::new_from_array([1; 32])
        }
        fn blockhash(&mut self, _: usize) -> Option<(Hash, u64)> {
            Some((Hash::default(), 0))
        }
        fn height(&mut self, _: usize) -> Option<u64> {
            Some(1)
        }
        fn account(&mut self, _: usize, _: &Pubkey) -> Option<(u64, Vec<u8>)> {
            None
        }
        fn statuses(&mut self, _: usize, all: &[Signature]) -> Option<Vec<Option<Level>>> {
            Some(vec![None; all.len()])
        }
        fn send(&mut self, _: usize, _: &VersionedTransaction, _: Sending) -> Result<(), Refusal> {
            Ok(())
        }
    }

    #[test]
    fn the_load_pauses_while_too_many_transfers_wait() {
        let mut client = Client {
            waiting: vec![Default::default(); WAITING_MAX - 2],
            ..Client::new(Stalled.faucet())
        };
        client.load(&mut Stalled, 0, 5);
        assert_eq!((client.transfers.accepted, client.waiting.len()), (2, WAITING_MAX));
        client.follow(&mut Stalled, 0);
        client.load(&mut Stalled, 0, 5);
        assert_eq!((client.transfers.accepted, client.waiting.len()), (7, 5));
    }
}
