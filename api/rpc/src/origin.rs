//! What a request may do, given the web page that sent it.

/// Where a request comes from, according to the `Origin` header that browsers add.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Origin {
    /// A program, or a page that is served from this machine.
    #[default]
    Local,
    /// A browser extension such as a wallet, or Solana Explorer. It may make a fork fetch accounts, but not cheat.
    WalletOrExplorer,
    /// Any other page. It may only read and send what needs nothing from a fork's source, whose quota is the user's.
    Website,
}
