// What Sundog answers otherwise than solana-test-validator, and why. docs/reference/compatibility.md tells the same to users.

/** Each difference is `where` all that is said of the call, the field or the two values is true. */
export const DIFFERENCES = [
  {
    what: "the SPL token program's owner, size and logs",
    why: 'genesis has its newer version, as the main network does',
    where: [
      { call: /"getAccountInfo","TokenkegQfeZyiNwAJbNbGKPFXCWuBvf9Ss623VQ5DA"/, field: /^result.value/ },
      { field: /Balances/, reference: 929_020_800, sundog: 1_141_440 },
      {
        call: /"\$(new mint|new token accounts|transfer of tokens|new multisig)"/,
        field: /^result.meta.(computeUnitsConsumed|costUnits|logMessages)$/,
      },
    ],
  },
  {
    what: 'lamports of vote accounts, rewards of blocks',
    why: 'several validators vote; each pays for its own',
    where: [{ reference: 1_000_000_000_000_000, sundog: 27_074_400 }],
  },
  {
    what: 'epoch schedule and inflation',
    why:
      'epochs have 8,192 slots, so that they pass while you watch, and nothing is issued; ' +
      '`--slots-per-epoch` and `--inflation` change that',
    where: [
      { reference: 432_000, sundog: 8_192 },
      { call: /"getInflation(Governor|Rate)"/, sundog: '0.0' },
      { call: /"getInflationReward"/, sundog: 'Block not available for slot 8200192' },
    ],
  },
  {
    what: '`rentEpoch` of builtin programs',
    why: 'that of all accounts that are exempt from rent',
    where: [{ field: /rentEpoch$/, reference: 0, sundog: '18446744073709551615' }],
  },
  {
    what: '`nonCirculatingAccounts` in `getSupply`',
    why: 'the reference names accounts of the main network, which a localnet does not have',
    where: [{ field: /nonCirculatingAccounts/, sundog: 'absent' }],
  },
  {
    what: '`clientId` in `getClusterNodes`',
    why: "99: Sundog has no number of its own in Solana's list",
    where: [{ field: /clientId$/, reference: 'absent', sundog: '99' }],
  },
  {
    what: 'the error for a call without `jsonrpc`',
    why: 'it has a `jsonrpc` itself, as the specification asks',
    where: [{ field: 'jsonrpc', reference: 'absent', sundog: '2.0' }],
  },
  {
    what: '`receivedSignature` from `signatureSubscribe`',
    why:
      'sent for every transaction; the reference sends none for blocks that it makes itself, and ' +
      '`solana-test-validator` makes them all',
    where: [{ sundog: 'receivedSignature' }],
  },
];

/** Whether a difference is one of those that `where` describes. */
export function covers(where, difference) {
  return Object.entries(where).every(([key, wanted]) => {
    const value = difference[key];
    return wanted instanceof RegExp ? wanted.test(value) : wanted === value;
  });
}
