//! The accounts that a request touches, and the one way to fetch them.

use super::{Needs, Presence, Scan, transaction};
use crate::error::Expired;
use crate::{Chain, Commitment, Origin, RpcError, cheater::Cheater};
use solana_message::VersionedMessage;
use solana_transaction_error::TransactionError;
use sundog_types::Pubkey;

const WEBSITE_REFUSAL: &str = "This request needs accounts from the fork's source, which a foreign Origin may not fetch; \
    serve the page from localhost";

/// Everything that a request touches.
#[derive(Clone, Debug)]
pub struct Footprint {
    /// The commitment of the bank that must show the accounts.
    commitment: Commitment,
    pub(super) needs: Needs,
    messages: Vec<VersionedMessage>,
    pub(super) scan: Option<Scan>,
}

impl Footprint {
    /// A request that touches nothing yet.
    #[must_use]
    pub fn at(commitment: Commitment) -> Self {
        Self {
            commitment,
            needs: Needs::default(),
            messages: Vec::new(),
            scan: None,
        }
    }

    /// Adds addresses whose state decides the result.
    #[must_use]
    pub fn reading(mut self, addresses: impl IntoIterator<Item = Pubkey>) -> Self {
        self.needs.read.extend(addresses);
        self
    }

    /// Adds addresses that the request only funds, creates or watches.
    #[must_use]
    pub fn funding(mut self, addresses: impl IntoIterator<Item = Pubkey>) -> Self {
        self.needs.funded.extend(addresses);
        self
    }

    /// Adds sanitized transactions that the request executes.
    #[must_use]
    pub fn executing(mut self, messages: impl IntoIterator<Item = VersionedMessage>) -> Self {
        self.messages.extend(messages);
        self
    }

    /// Whether [`Self::fetch`] may have to wait or fail. It does not wait itself.
    #[must_use]
    pub fn needs_source(&self, chain: &dyn Chain) -> bool {
        let Some(cheater) = forking(chain) else { return false };
        let Ok((needs, table_error)) = self.resolve(chain) else {
            return true;
        };
        let is_unknown = |address| cheater.presence(address, self.commitment) != Presence::Known;
        self.scan.is_some() || table_error.is_some() || needs.all().any(is_unknown)
    }

    /// Imports what the request touches, and waits until the bank shows it.
    ///
    /// # Errors
    /// If an account stays unfetched: the source or the cluster fails, or `origin` may not use the source.
    pub fn fetch(&self, chain: &dyn Chain, origin: Origin) -> Result<(), RpcError> {
        let Some(cheater) = forking(chain) else { return Ok(()) };
        let import = |needs| import_unknown(cheater, needs, self.commitment, origin);

        let (needs, table_error) = self.resolve(chain)?;
        import(needs)?;

        // The accounts in a lookup table are known only once the table is here. A transaction whose table is still
        // incomplete must not go on, or it could land later with accounts that were never fetched.
        if table_error.is_some() {
            let (needs, table_error) = self.resolve(chain)?;
            if let Some(error) = table_error {
                return Err(RpcError::invalid_params(format!("invalid transaction: {error}")));
            }
            import(needs)?;
        }

        if let (Some(scan), Some(source)) = (&self.scan, cheater.fork_source()) {
            if origin == Origin::Website {
                return Err(RpcError::invalid_request(WEBSITE_REFUSAL));
            }
            import(Needs {
                read: source.scan(scan)?.into_iter().collect(),
                ..Needs::default()
            })?;
        }
        Ok(())
    }

    /// The addresses that are known so far, and the error of a lookup table that hides others.
    fn resolve(&self, chain: &dyn Chain) -> Result<(Needs, Option<TransactionError>), Expired> {
        let mut needs = self.needs.clone();
        let mut table_error = None;
        for message in &self.messages {
            if let Err(error) = transaction::add_needs(chain, message, &mut needs)? {
                table_error = Some(error);
            }
        }
        Ok((needs, table_error))
    }
}

/// The node's cheater, if it forks a cluster.
pub(super) fn forking(chain: &dyn Chain) -> Option<&dyn Cheater> {
    chain.cheater().filter(|cheater| cheater.forks())
}

fn import_unknown(
    cheater: &dyn Cheater,
    mut needs: Needs,
    commitment: Commitment,
    origin: Origin,
) -> Result<(), RpcError> {
    let is_unknown = |address: &Pubkey| match cheater.presence(address, commitment) {
        Presence::Known => false,
        // A website gets the last state that was fetched for somebody else.
        Presence::Stale => origin != Origin::Website,
        Presence::Provisional | Presence::NotFetched => true,
    };
    needs.read.retain(is_unknown);
    needs
        .funded
        .retain(|address| !needs.read.contains(address) && is_unknown(address));

    if needs.all().next().is_none() {
        return Ok(());
    }
    if origin == Origin::Website {
        return Err(RpcError::invalid_request(WEBSITE_REFUSAL));
    }
    Ok(cheater.import(&needs, commitment)?)
}
