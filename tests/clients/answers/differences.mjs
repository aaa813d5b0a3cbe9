// What Sundog answers otherwise than solana-test-validator, and why. docs/reference/compatibility.md tells the same to users.

/**
 * Each difference is `where` all that is said of the call, the field or the two values is true. `onlyIn` lists further
 * places by Agave version.
 */
export const DIFFERENCES = [
  {
    what: "the SPL token program's owner, size and logs, under the 3.1 rules",
    why: 'genesis has the newer version, as mainnet does',
    where: [],
    onlyIn: {
      '3.1.12': [
        { call: /"getAccountInfo","TokenkegQfeZyiNwAJbNbGKPFXCWuBvf9Ss623VQ5DA"/, field: /^result.value/ },
        { field: /Balances/, reference: 929_020_800, sundog: 1_141_440 },
        {
          call: /"\$(new mint|new token accounts|transfer of tokens|new multisig)"/,
          field: /^result.meta.(computeUnitsConsumed|costUnits|logMessages)$/,
        },
      ],
    },
  },
  {
    what: 'lamports of vote accounts, rewards of blocks',
    why: 'several validators vote, and each pays its own fees',
    where: [{ reference: 1_000_000_000_000_000, sundog: 27_074_400 }],
  },
  {
    what: 'epoch schedule and inflation',
    why:
      'epochs have 8,192 slots, so that you can watch them pass, and inflation is off; ' +
      '`--slots-per-epoch` and `--inflation` change that',
    where: [
      { reference: 432_000, sundog: 8_192 },
      { call: /"getInflation(Governor|Rate)"/, sundog: '0.0' },
      { call: /"getInflationReward"/, sundog: 'Block not available for slot 8200192' },
    ],
  },
  {
    what: '`rentEpoch` of builtin programs',
    why: 'it is the same as for every rent-exempt account',
    where: [{ field: /rentEpoch$/, reference: 0, sundog: '18446744073709551615' }],
  },
  {
    what: '`nonCirculatingAccounts` in `getSupply`',
    why: 'Agave lists mainnet accounts, which a localnet does not have',
    where: [{ field: /nonCirculatingAccounts/, sundog: 'absent' }],
  },
  {
    what: '`clientId` in `getClusterNodes`',
    why: "99, because Sundog has no assigned client id",
    where: [],
    onlyIn: {
      '3.1.12': [{ field: /clientId$/, reference: 'absent', sundog: '99' }],
      '4.4.0': [{ field: /clientId$/, reference: 'Agave', sundog: 'Unknown(99)' }],
    },
  },
  {
    what: 'the error for a call without `jsonrpc`',
    why: 'it includes `jsonrpc`, as the specification requires',
    where: [{ field: 'jsonrpc', reference: 'absent', sundog: '2.0' }],
  },
  {
    what: '`receivedSignature` from `signatureSubscribe`',
    why:
      'sent for every transaction; Agave sends none for its own blocks, and ' +
      '`solana-test-validator` produces every block',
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
