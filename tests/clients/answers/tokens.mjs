// Tokens of both programs, with most of the extensions that Token-2022 knows.

import * as token from '@solana/spl-token';
import { PublicKey } from '@solana/web3.js';

const { TOKEN_PROGRAM_ID: OLD, TOKEN_2022_PROGRAM_ID: NEW } = token;
const INITIALIZED = token.AccountState.Initialized;

/** The address of the tokens of `mint` that `owner` has, and the instruction that makes them. */
function tokensOf(mint, payer, owner, program) {
  const address = token.getAssociatedTokenAddressSync(mint, owner, false, program);
  const create = token.createAssociatedTokenAccountInstruction(payer, address, owner, mint, program);
  return { address, create };
}

/** A mint of the SPL token program, two token accounts of which one is frozen, a delegate and a multisig. */
export async function oldTokens(world) {
  const frank = await world.wallet('frank');
  const [owner, friend, multisig] = [frank.publicKey, world.key('grace').publicKey, world.key('multisig')];
  const mint = world.key('mint');
  const key = mint.publicKey;
  const initialize = token.createInitializeMint2Instruction(key, 6, owner, owner);
  await world.step('new mint', [world.create(frank, mint, token.MINT_SIZE, OLD), initialize], [frank, mint]);

  const [own, given] = [tokensOf(key, owner, owner, OLD), tokensOf(key, owner, friend, OLD)];
  world.names.add("frank's tokens", own.address);
  world.names.add("grace's tokens", given.address);
  const minted = token.createMintToCheckedInstruction(key, own.address, owner, 1_234_567_890, 6);
  await world.step('new token accounts', [own.create, given.create, minted], [frank]);
  const moves = [
    token.createTransferCheckedInstruction(own.address, key, given.address, owner, 250_000, 6),
    token.createApproveInstruction(own.address, friend, owner, 77),
    token.createFreezeAccountInstruction(given.address, key, owner),
  ];
  await world.step('transfer of tokens', moves, [frank]);

  const members = [owner, friend, key];
  const join = token.createInitializeMultisigInstruction(multisig.publicKey, members, 2);
  await world.step('new multisig', [world.create(frank, multisig, token.MULTISIG_SIZE, OLD), join], [frank, multisig]);
}

/** Mints of Token-2022: one with a fee and other extensions, and two whose amounts are shown otherwise than kept. */
export async function newTokens(world) {
  const heidi = await world.wallet('heidi');
  const [owner, friend] = [heidi.publicKey, world.key('ivan').publicKey];
  const mint = world.key('mint with extensions');
  const key = mint.publicKey;
  const { space, instructions } = extended(key, owner);
  await world.step('new mint with extensions', [world.create(heidi, mint, space, NEW), ...instructions], [heidi, mint]);

  const [own, given] = [tokensOf(key, owner, owner, NEW), tokensOf(key, owner, friend, NEW)];
  world.names.add("heidi's tokens", own.address);
  world.names.add("ivan's tokens", given.address);
  const minted = token.createMintToInstruction(key, own.address, owner, 100_000, [], NEW);
  await world.step('new accounts with extensions', [own.create, given.create, minted], [heidi]);
  const guards = [token.ExtensionType.MemoTransfer, token.ExtensionType.CpiGuard];
  const moves = [
    token.createTransferCheckedWithFeeInstruction(own.address, key, given.address, owner, 10_000n, 2, 150n, [], NEW),
    token.createReallocateInstruction(own.address, owner, guards, owner, [], NEW),
    token.createEnableRequiredMemoTransfersInstruction(own.address, owner, [], NEW),
    token.createEnableCpiGuardInstruction(own.address, owner, [], NEW),
  ];
  await world.step('transfer with a fee', moves, [heidi]);
  await shown(world, heidi);
}

/** The instructions that make a mint with extensions, and the space that it needs at first. */
function extended(mint, owner) {
  const { ExtensionType: extension } = token;
  const fee = token.createInitializeTransferFeeConfigInstruction(mint, owner, owner, 150, 5_000n, NEW);
  const initialize = [
    [extension.TransferFeeConfig, fee],
    [extension.MintCloseAuthority, token.createInitializeMintCloseAuthorityInstruction(mint, owner, NEW)],
    [extension.PermanentDelegate, token.createInitializePermanentDelegateInstruction(mint, owner, NEW)],
    [extension.TransferHook, token.createInitializeTransferHookInstruction(mint, owner, PublicKey.default, NEW)],
    [extension.GroupPointer, token.createInitializeGroupPointerInstruction(mint, owner, mint, NEW)],
    [extension.MetadataPointer, token.createInitializeMetadataPointerInstruction(mint, owner, mint, NEW)],
    [extension.PausableConfig, token.createInitializePausableConfigInstruction(mint, owner, NEW)],
    [extension.DefaultAccountState, token.createInitializeDefaultAccountStateInstruction(mint, INITIALIZED, NEW)],
  ];
  const words = { name: 'Sundog', symbol: 'DOG', uri: 'https://example.com/dog.json' };
  const metadata = { programId: NEW, metadata: mint, mint, updateAuthority: owner, mintAuthority: owner, ...words };
  const instructions = [
    ...initialize.map(([, instruction]) => instruction),
    token.createInitializeMint2Instruction(mint, 2, owner, owner, NEW),
    token.createInitializeInstruction(metadata),
  ];
  return { space: token.getMintLen(initialize.map(([type]) => type)), instructions };
}

/** Mints whose amounts are shown otherwise than they are kept: five times as large, and with interest. */
async function shown(world, payer) {
  const owner = payer.publicKey;
  const { ScaledUiAmountConfig, InterestBearingConfig } = token.ExtensionType;
  const kinds = [
    ['scaled mint', ScaledUiAmountConfig, token.createInitializeScaledUiAmountConfigInstruction, 5],
    ['mint with interest', InterestBearingConfig, token.createInitializeInterestBearingMintInstruction, 0],
  ];
  for (const [name, extension, initialize, value] of kinds) {
    const mint = world.key(name);
    const tokens = tokensOf(mint.publicKey, owner, owner, NEW);
    world.names.add(`tokens of the ${name}`, tokens.address);
    const instructions = [
      world.create(payer, mint, token.getMintLen([extension]), NEW),
      initialize(mint.publicKey, owner, value, NEW),
      token.createInitializeMint2Instruction(mint.publicKey, 3, owner, null, NEW),
      tokens.create,
      token.createMintToInstruction(mint.publicKey, tokens.address, owner, 123_456, [], NEW),
    ];
    await world.step(`new ${name}`, instructions, [payer, mint]);
  }
}
