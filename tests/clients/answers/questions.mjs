// The calls, by what they are about. `$alice` stands for an address, a signature, a transaction or a slot of the steps.

import { TOKEN_2022_PROGRAM_ID, TOKEN_PROGRAM_ID } from '@solana/spl-token';
import { StakeProgram, SystemProgram } from '@solana/web3.js';

const [OLD, NEW] = [TOKEN_PROGRAM_ID, TOKEN_2022_PROGRAM_ID];
const [SYSTEM, STAKE] = [SystemProgram.programId, StakeProgram.programId];
const PARSED = { encoding: 'jsonParsed' };
const PLAIN = { encoding: 'base64' };
const VERSIONED = { maxSupportedTransactionVersion: 0 };
const FAR = 99_999_999;
/** The signature of no transaction. */
const NONE = '1'.repeat(64);

const ACCOUNTS = [
  '$alice', '$nobody', '$nonce', '$stake', '$lookup table', '$vote account',
  '$mint', "$frank's tokens", "$grace's tokens", '$multisig',
  '$mint with extensions', "$heidi's tokens", "$ivan's tokens",
  '$scaled mint', '$tokens of the scaled mint', '$mint with interest', '$tokens of the mint with interest',
  NEW, SYSTEM, 'Config1111111111111111111111111111111111111',
  'SysvarC1ock11111111111111111111111111111111', 'SysvarRent111111111111111111111111111111111',
  'SysvarEpochSchedu1e111111111111111111111111', 'SysvarS1otHashes111111111111111111111111111',
  'SysvarRecentB1ockHashes11111111111111111111', 'SysvarS1otHistory11111111111111111111111111',
  'SysvarStakeHistory1111111111111111111111111', 'SysvarLastRestartS1ot1111111111111111111111',
  'SysvarEpochRewards1111111111111111111111111', 'Sysvar1nstructions1111111111111111111111111',
];

/** The amount in a token account: a part of it that is the same in every run. */
const AMOUNT = { dataSlice: { offset: 64, length: 8 } };

const accounts = [
  ...ACCOUNTS.map((address) => ['getAccountInfo', address, PARSED]),
  ['getAccountInfo', "$frank's tokens", { encoding: 'base58', ...AMOUNT }],
  ['getAccountInfo', "$frank's tokens", { encoding: 'base64', ...AMOUNT }],
  ['getAccountInfo', "$frank's tokens", { encoding: 'base64+zstd', ...AMOUNT }],
  ['getAccountInfo', OLD, { ...PLAIN, dataSlice: { offset: 0, length: 4 } }],
  ['getAccountInfo', '$alice'],
  ['getAccountInfo', '$alice', { commitment: 'processed' }],
  ['getMultipleAccounts', ['$alice', '$nobody', '$mint'], PARSED],
  ['getMultipleAccounts', ["$frank's tokens", "$grace's tokens"], { ...PLAIN, ...AMOUNT }],
  ['getBalance', '$alice'],
  ['getBalance', '$nobody', { commitment: 'confirmed', minContextSlot: 1 }],
  ['getProgramAccounts', STAKE, { ...PARSED, filters: [{ memcmp: { offset: 12, bytes: '$carol' } }] }],
  ['getMinimumBalanceForRentExemption', 165],
  ['getLargestAccounts'],
  ['getLargestAccounts', { filter: 'circulating' }],
  ['getSupply'],
  ['getSupply', { excludeNonCirculatingAccountsList: true }],
  ['getStakeMinimumDelegation'],
];

const OF_MINT = { memcmp: { offset: 0, bytes: '$mint' } };
const OWNED = { memcmp: { offset: 32, bytes: '$frank' } };
const SOME = { memcmp: { offset: 64, bytes: 'AQ==', encoding: 'base64' } };
const INITIALIZED = { memcmp: { offset: 108, bytes: [1] } };
const MINTS = ['$mint', '$mint with extensions', '$scaled mint', '$mint with interest'];
const TOKENS = [
  "$frank's tokens", "$heidi's tokens",
  '$tokens of the scaled mint', '$tokens of the mint with interest',
];

const tokens = [
  ...MINTS.map((mint) => ['getTokenSupply', mint]),
  ...MINTS.map((mint) => ['getTokenLargestAccounts', mint]),
  ...TOKENS.map((address) => ['getTokenAccountBalance', address]),
  ['getTokenAccountsByOwner', '$frank', { mint: '$mint' }, PARSED],
  ['getTokenAccountsByOwner', '$frank', { mint: '$mint' }, { ...PLAIN, ...AMOUNT }],
  ['getTokenAccountsByOwner', '$heidi', { programId: NEW }, PARSED],
  ['getTokenAccountsByOwner', '$heidi', { programId: OLD }, PARSED],
  ['getTokenAccountsByDelegate', '$grace', { programId: OLD }, PARSED],
  ['getTokenAccountsByDelegate', '$grace', { mint: '$mint' }, { ...PLAIN, ...AMOUNT }],
  ['getProgramAccounts', OLD, { ...PARSED, filters: [{ dataSize: 165 }, OWNED] }],
  ['getProgramAccounts', OLD, { ...PLAIN, ...AMOUNT, filters: ['tokenAccountState', OWNED], withContext: true }],
  ['getProgramAccounts', OLD, { ...PLAIN, ...AMOUNT, filters: [OF_MINT], sortResults: true }],
  ['getProgramAccounts', OLD, { ...PARSED, filters: [OWNED, SOME] }],
  ['getProgramAccounts', OLD, { ...PARSED, filters: [OWNED, INITIALIZED] }],
];

const TRANSACTIONS = [
  '$transfer', '$memo', '$transfer of too much', '$transfer with a price',
  '$new nonce', '$new stake', '$new lookup table', '$transfer through the table',
  '$new mint', '$new token accounts', '$transfer of tokens', '$new multisig',
  '$new mint with extensions', '$new accounts with extensions', '$transfer with a fee',
  '$new scaled mint', '$new mint with interest',
];

const transactions = [
  ...TRANSACTIONS.map((signature) => ['getTransaction', signature, { ...PARSED, ...VERSIONED }]),
  ...['json', 'base58', 'base64'].map((encoding) => ['getTransaction', '$transfer', { encoding }]),
  ['getTransaction', '$transfer', 'base64'],
  ['getTransaction', '$transfer through the table'],
  ['getTransaction', '$transfer through the table', { encoding: 'json', ...VERSIONED }],
  ['getTransaction', '$transfer', { commitment: 'processed' }],
  ['getTransaction', '$transfer', { minContextSlot: FAR }],
  ['getTransaction', '$transfer', { encoding: 'base58', maxSupportedTransactionVersion: 1 }],
  ['getTransaction', NONE],
  ['getSignatureStatuses', ['$transfer', '$transfer of too much', NONE]],
  ['getSignatureStatuses', ['$transfer', NONE], { searchTransactionHistory: true }],
  ['getSignatureStatuses', ['$transfer'], { commitment: 'finalized' }],
  ['getSignatureStatuses', ['$transfer'], { minContextSlot: FAR }],
  ['getSignaturesForAddress', '$bob'],
  ['getSignaturesForAddress', '$bob', { before: NONE }],
  ['getSignaturesForAddress', '$bob', { until: NONE }],
  ['getSignaturesForAddress', '$alice', { limit: 2, before: '$transfer with a price' }],
  ['getSignaturesForAddress', '$alice', { until: '$memo', commitment: 'confirmed' }],
  ['getSignaturesForAddress', '$nobody'],
];

const SLOT = '$slot of the transfer';

const blocks = [
  ...['full', 'accounts', 'signatures', 'none'].map((transactionDetails) => [
    'getBlock', SLOT, { ...PARSED, ...VERSIONED, transactionDetails },
  ]),
  ['getBlock', SLOT, { encoding: 'json', ...VERSIONED, rewards: false }],
  ['getBlock', SLOT, { encoding: 'base64', ...VERSIONED, commitment: 'confirmed' }],
  ['getBlockTime', SLOT],
  ['getBlockCommitment', SLOT],
  ['getBlocks', SLOT, SLOT],
  ['getBlocks', SLOT, { commitment: 'confirmed' }],
  ['getBlocksWithLimit', SLOT, 1],
  ['getBlockProduction'],
  ['getBlockProduction', { identity: '$validator' }],
  ['getBlockHeight'],
  ['getFirstAvailableBlock'],
  ['minimumLedgerSlot'],
  ['getRecentPrioritizationFees'],
  ['getRecentPrioritizationFees', ['$bob']],
];

const cluster = [
  ['getAgGenesisCert'],
  ['getClusterNodes'],
  ['getEpochInfo'],
  ['getEpochSchedule'],
  ['getGenesisHash'],
  ['getHealth'],
  ['getIdentity'],
  ['getInflationGovernor'],
  ['getInflationRate'],
  ['getInflationReward', ['$stake'], { epoch: 1_000 }],
  ['getLatestBlockhash'],
  ['getLeaderSchedule'],
  ['getLeaderSchedule', null, { identity: '$validator' }],
  ['getLeaderSchedule', null, { identity: '$nobody' }],
  ['getLeaderSchedule', null, { keyByVoteAccount: true }],
  ['getLeaderSchedule', FAR * 100],
  ['getMaxRetransmitSlot'],
  ['getMaxShredInsertSlot'],
  ['getSlot'],
  ['getSlotLeader'],
  ['getSlotLeaders', 1, 1],
  ['getTransactionCount'],
  ['getVersion'],
  ['getVoteAccounts'],
  ['getVoteAccounts', { votePubkey: '$nobody', keepUnstakedDelinquents: true }],
];

const REPLACED = { ...PLAIN, replaceRecentBlockhash: true };
const SHOWN = { accounts: { encoding: 'base64', addresses: ['$alice', '$bob'] }, innerInstructions: true };

/** Transactions that are not part of any block: `drafts.mjs` makes them. */
const simulations = [
  ['simulateTransaction', '$draft', PLAIN],
  ['simulateTransaction', '$draft', { ...PLAIN, sigVerify: true, commitment: 'confirmed' }],
  ['simulateTransaction', '$draft of too much', PLAIN],
  ['simulateTransaction', '$draft with a bad signature', { ...PLAIN, sigVerify: true }],
  ['simulateTransaction', '$draft with a bad signature', { ...REPLACED, ...SHOWN }],
  ['simulateTransaction', '$draft with a bad signature', { ...REPLACED, sigVerify: true }],
  ['simulateTransaction', '$draft with an unknown blockhash', PLAIN],
  ['sendTransaction', '$draft of too much', PLAIN],
  ['sendTransaction', '$draft with a bad signature', PLAIN],
  ['sendTransaction', '$draft with an unknown blockhash', PLAIN],
  ['sendTransaction', 'no base64!', PLAIN],
  ['sendTransaction', 'AQID', PLAIN],
  // The first byte of a version 1 transaction, with too little and with too much after it.
  ['sendTransaction', 'gQEA', PLAIN],
  ['sendTransaction', 'gQEA'.padEnd(5_468, 'A'), PLAIN],
  ['getFeeForMessage', '$message of the draft'],
  ['getFeeForMessage', 'AQID'],
  ['isBlockhashValid', '$blockhash'],
  ['isBlockhashValid', '$alice'],
];

const mistakes = [
  ['noSuchMethod'],
  ['getBalance'],
  ['getBalance', 'short'],
  ['getBalance', 5],
  ['getBalance', '$alice', { minContextSlot: FAR }],
  ['getBalance', '$alice', { commitment: 'sure' }],
  ['getAccountInfo', '$alice', { encoding: 'none' }],
  ['getAccountInfo', '$mint with extensions', { encoding: 'base58' }],
  ['getMultipleAccounts', Array(101).fill('x')],
  ['getProgramAccounts', OLD, { filters: Array(5).fill({ dataSize: 1 }) }],
  ['getProgramAccounts', OLD, { filters: [{ memcmp: { offset: 0, bytes: '0' } }] }],
  ['getTokenSupply', '$alice'],
  ['getTokenSupply', '$nobody'],
  ['getTokenAccountBalance', '$alice'],
  ['getTokenAccountsByOwner', '$alice', {}],
  ['getTokenAccountsByOwner', '$alice', { mint: '$alice' }],
  ['getTokenAccountsByOwner', '$alice', { programId: SYSTEM }],
  ['getTransaction', 'short'],
  ['getSignatureStatuses', Array(257).fill('x')],
  ['getSignaturesForAddress', '$alice', { limit: 5_000 }],
  ['getBlock', FAR],
  ['getBlock', SLOT, { commitment: 'processed' }],
  ['getBlockTime', FAR],
  ['getBlocks', SLOT, 'x'],
  ['getBlocks', 0, 600_000],
  ['getSlotLeaders', 1, 5_001],
  ['requestAirdrop', '$alice', 'much'],
];

/** Questions that a new cluster cannot answer yet: they are asked again until it can. */
const history = [['getHighestSnapshotSlot'], ['getRecentPerformanceSamples', 1]];

export const QUESTIONS = { accounts, tokens, transactions, blocks, cluster, simulations, mistakes, history };

/** Bodies that are not one proper call. */
export const BODIES = [
  '{',
  '[]',
  '5',
  '{"id":1,"method":"getHealth"}',
  '{"jsonrpc":"2.0","method":"getHealth"}',
  '{"jsonrpc":"2.0","id":"a","method":"getHealth","params":null}',
  '{"jsonrpc":"2.0","id":1,"method":"getBalance","params":{"pubkey":"x"}}',
  '[{"jsonrpc":"2.0","id":1,"method":"getHealth"},{"jsonrpc":"2.0","id":2,"method":"noSuchMethod"}]',
];
