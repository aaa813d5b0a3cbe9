// The differences that the differential test accepts. The guide has a row for each `topic`, with the reason why no
// ordinary suite depends on it. `where` has the form that ../differences.mjs uses.

const U64_MAX = '18446744073709551615n';
const SIMULATED = /^(error\.data|result\.value)\./.source;

export const EXPECTED = [
  {
    topic: '`rentEpoch`',
    where: [{ field: /rentEpoch$/, reference: 0, sundog: new RegExp(`^(1|${U64_MAX})$`) }],
  },
  {
    topic: 'genesis accounts',
    where: [
      { call: 'profile', field: /readonlyAccountStates\.1{32}\.(data\.0|space)$/ },
      { call: 'getAccountInfo of a fixed address', field: 'result.value.lamports' },
    ],
  },
  {
    topic: 'missing fields',
    where: [
      { field: /\.(costUnits|transactionIndex)$/, reference: 'absent' },
      { field: new RegExp(`${SIMULATED}(fee|loadedAddresses|(pre|post)(Token)?Balances|loadedAccountsDataSize)$`), reference: null },
      { call: 'simulate', field: 'result.value.accounts', reference: null },
      { call: 'simulate', field: 'result.value.loadedAccountsDataSize' },
    ],
  },
  {
    topic: 'fees and token amounts',
    where: [
      { call: /^send/, field: 'result.meta.fee' },
      { field: /\.uiAmountString$/, reference: /\.\d*0$/ },
      { call: /^send/, field: /\.uiTokenAmount\.uiAmount$/, reference: 0, sundog: null },
      { call: 'quote', field: 'fee.result.value', reference: 5000 },
      { call: 'getTokenSupply', field: 'result.value.uiAmountString' },
    ],
  },
  {
    topic: 'errors',
    where: [
      { call: /^getToken/, field: 'error.message' },
      { call: /^send/, field: 'error.message', reference: /^Transaction verification failed/, sundog: /^Transaction simulation failed/ },
      { call: /^send/, field: 'error.data', reference: 'absent' },
      { field: /(^|\.)err$/, reference: 'InvalidProgramForExecution', sundog: 'ProgramAccountNotFound' },
      { field: /\.(message|errorMessage)$/, reference: /may not be used for executing/, sundog: /program that does not exist/ },
    ],
  },
  {
    topic: 'lookup tables',
    where: [{ call: 'useLookupTable', field: 'err', sundog: null }],
  },
  {
    topic: 'notifications',
    where: [{ call: 'logsSubscribe', field: /^\d+\.err$/, reference: null }],
  },
  {
    topic: 'finality',
    where: [{ call: 'getSignaturesForAddress', field: /\.confirmationStatus$/, sundog: /^(confirmed|finalized)$/ }],
  },
  {
    topic: "the Clock's slot",
    where: [{ call: 'travel', field: 'clockSlotFollows', reference: false, sundog: true }],
  },
];
