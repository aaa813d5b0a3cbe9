// Where Sundog's cheatcodes respond differently from Surfpool 1.5.0, and why.

const U64_MAX = '18446744073709551615n';

/** A difference is explained if it matches everything that one entry of `where` says of its step, field and values. */
export const DIFFERENCES = [
  {
    what: 'data for a new address without lamports creates a rent-exempt account',
    why: 'Surfpool reports success and stores nothing',
    where: [{ call: '"data without lamports: accounts"', field: '0', reference: null }],
  },
  {
    what: "after time travel, the Clock's slot is absolute",
    why: 'Surfpool reports the index within the epoch',
    where: [
      { call: '"to a timestamp: Clock"', field: 'slot', sundog: 930_000 },
      { call: '"to a slot: Clock"', field: 'slot', sundog: 1_080_000 },
      { call: '"to an epoch: Clock"', field: 'slot', sundog: 4_320_000 },
    ],
  },
  {
    what: 'travel to a timestamp lands in the epoch of its slot',
    why: 'Surfpool reports epoch 1, with a slot index beyond the end of the epoch',
    where: [
      { call: /^"to a timestamp(: Clock|: getEpochInfo)?"$/, field: 'epoch', sundog: 2 },
      { call: '"to a timestamp"', field: 'slotIndex', sundog: 70_000 },
    ],
  },
  {
    what: 'a transaction sets the `rentEpoch` of a rent-exempt account that it writes to the maximum',
    why: 'Agave does so too; Surfpool leaves it at 0',
    where: [
      { call: '"balances"', field: /^\d\.rentEpoch$/, reference: 0, sundog: U64_MAX },
      { field: /\.accountChange\.data\.rentEpoch$/, reference: 0, sundog: U64_MAX },
    ],
  },
  {
    what: "the accounts of builtin programs have Agave's names and `rentEpoch`",
    why: 'Surfpool has those of LiteSVM',
    where: [{ field: /readonlyAccountStates\.(1{32}\.(data\.0|space|rentEpoch)|ComputeBudget1+\.rentEpoch)$/ }],
  },
  {
    what: 'program data keeps its size when the upgrade authority is removed',
    why: 'the loader expects the code at byte 45, and Surfpool moves it to byte 13',
    where: [
      { field: '1.space', reference: 149, sundog: 181 },
      { field: '1.data', reference: /^03(00){12}7f454c46/, sundog: /^03(00){44}7f454c46/ },
    ],
  },
  {
    what: '`exportSnapshot` accepts a filter without a scope',
    why: '`network` is the only scope',
    where: [{ call: '"a filter without a scope"', field: /^(error|has|first)$/ }],
  },
  {
    what: '`getSurfnetInfo` has a `startup` phase',
    why: 'Surfpool 1.6 added it, and its clients wait for `ready`',
    where: [{ call: /^"info/, field: /^(result\.)?(value\.)?startup$/, reference: 'absent' }],
  },
  {
    what: 'some errors are worded differently, or have no `data`',
    why: "that text comes from Surfpool's parsers; every error code is the same",
    where: [
      { field: 'error.message', reference: /^Invalid params: / },
      { field: 'error.message', call: /^"(data as a list|authority of a wallet)"$/ },
      { field: 'error.data', call: /^"(bad|authority of) /, sundog: 'absent' },
    ],
  },
];
