//! Creates the vote account of a validator that joins a running chain.

use solana_address::Address;
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use solana_transaction::Instruction;
use solana_vote_interface::{
    instruction::{self as vote, CreateVoteAccountConfig},
    state::{VoteAuthorize, VoteInit, VoteStateV4, VoterWithBLSArgs},
};
use sundog_client::{Client, RequestError};

/// A vote account gets at most one in this many of the faucet's lamports for Alpenglow's admission tickets.
const FAUCET_SHARE: u64 = 100;

/// What a new vote account starts with: as much as an existing one has, within what the faucet can spare.
pub fn balance(client: &Client, existing_lamports: u64, faucet_lamports: u64) -> Result<u64, RequestError> {
    let tickets = existing_lamports.min(faucet_lamports / FAUCET_SHARE);
    Ok(tickets.max(client.rent_minimum(VoteStateV4::size_of())?))
}

/// The instructions, which the payer, the identity and the vote account's key must sign.
pub fn create(
    payer: &Address,
    identity: &Address,
    key: &Keypair,
    lamports: u64,
    has_bls_key: bool,
) -> Vec<Instruction> {
    let account = key.pubkey();
    let init = VoteInit {
        node_pubkey: *identity,
        authorized_voter: account,
        authorized_withdrawer: account,
        commission: 0,
    };
    let config = CreateVoteAccountConfig {
        space: VoteStateV4::size_of() as u64,
        with_seed: None,
    };
    let mut instructions = vote::create_account_with_config(payer, &account, &init, lamports, config);

    // Admission takes a BLS key, which the node derives from its authorized voter (protocol/banks.md#admission).
    if has_bls_key {
        let bls = solana_bls_signatures::Keypair::derive_from_signer(key, b"alpenglow").expect("a keypair can sign");
        let proof = bls.proof_of_possession(Some(&[b"ALPENGLOW", account.as_ref()].concat()));
        let voter = VoterWithBLSArgs {
            bls_pubkey: bls.public.to_bytes_compressed(),
            bls_proof_of_possession: proof.to_bytes_compressed(),
        };
        instructions.push(vote::authorize(
            &account,
            &account,
            &account,
            VoteAuthorize::VoterWithBLS(voter),
        ));
    }
    instructions
}
