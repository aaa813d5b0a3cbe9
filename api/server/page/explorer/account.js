// The page of an address: a wallet or other account, a token account, a mint or a program.

import { figure, h, remark, table } from '../elements.js';
import { airdropCard } from './actions.js';
import { historyCard, holdingsCard, idlCard } from './holdings.js';
import { addressLink, hrefOf, isAddress, knownName, slotLink } from './links.js';
import { counted, factList, fieldRows, fieldValue, hexBytes, sol, statList } from './values.js';
import { COMMITMENTS, card, chosenAnswers, chosenCommitment, comparison, copyableKey, pageTitle, prevailing, silenceRemark, viewpointControls } from './viewpoint.js';
/** @import { AccountFacts, AccountState, Answer, Content, Context, Member } from './types.js' */
/**
 * @typedef {object} TokenFields The fields of a mint that name it.
 * @property {{ extension: string, state?: { name?: string } }[]} [extensions]
 */

const DIFFERENCES_SHOWN = 12;

/** @param {AccountFacts} facts @param {number} level @returns {AccountState | null} */
const stateAt = ({ levels, states }, level) => states[levels[level].state];

/** @param {AccountState | null} state @returns {string} Equal for equal states. */
function stateKey(state) {
  return state ? [state.lamports, state.owner, state.executable, state.data_hash, state.program_data?.data_hash].join(' ') : 'absent';
}

/** @param {AccountState | null} state @param {'mint' | 'account'} name @returns {TokenFields | undefined} */
function tokenFields(state, name) {
  const isToken = state?.owner.startsWith('Token') && state.decoded?.program.startsWith('spl-token') && state.decoded.name === name;
  return isToken ? Object(state?.decoded?.fields) : undefined;
}

/** @param {AccountState | null} state @param {'mint' | 'account'} name @returns {string | undefined} Its supply or its balance. */
function tokensOf(state, name) {
  return (tokenFields(state, name) && state?.tokens) ?? undefined;
}

/** @param {string} address @param {AccountState | null} state @param {AccountFacts | undefined} facts @returns {string} */
function accountTitle(address, state, facts) {
  const mint = tokenFields(state, 'mint');
  const kind = state?.executable ? 'Program' : mint ? 'Token' : tokenFields(state, 'account') ? 'Token account' : 'Account';
  const metadata = mint?.extensions?.find(({ extension }) => extension === 'tokenMetadata');
  const name = knownName(address) ?? facts?.idl?.name ?? metadata?.state?.name;
  return name ? `${kind}: ${name}` : kind;
}

/** @param {AccountState | null} state @returns {string} The figure that says the most about an account. */
function stateHeadline(state) {
  const [supply, held] = [tokensOf(state, 'mint'), tokensOf(state, 'account')];
  if (supply) return `supply ${supply}`;
  if (held) return `${held} tokens`;
  return state ? sol(state.lamports) : 'no account';
}

/** @param {Context} context @param {string} address @param {Answer<AccountFacts>[]} answers @param {number | undefined} shown @returns {Content} */
function accountComparison(context, address, answers, shown) {
  const place = { view: 'account', address };
  const cellsOf = (/** @type {AccountFacts} */ facts, /** @type {Member} */ node) => COMMITMENTS.map((commitment, level) => {
    const state = stateAt(facts, level);
    const hash = state?.space ? `, data\u00a0${(state.program_data ?? state).data_hash.slice(0, 4)}` : '';
    const content = [
      h('a', { href: hrefOf({ ...place, node: node.name, commitment }) }, stateHeadline(state)),
      h('small', { class: 'grey' }, `slot ${facts.levels[level].slot}${hash}`),
    ];
    return { key: stateKey(state), content, isChosen: node.id === shown && commitment === chosenCommitment(context) };
  });
  return comparison(context, { place, heads: COMMITMENTS, answers, cellsOf });
}

/** @param {unknown} value @param {string} path @param {Map<string, unknown>} leaves @returns {Map<string, unknown>} */
function leavesOf(value, path, leaves) {
  if (value === null || typeof value !== 'object') return leaves.set(path, value);
  for (const [name, inner] of Object.entries(value)) leavesOf(inner, path ? `${path}.${name}` : name, leaves);
  return leaves;
}

/** @param {Context} context @param {Answer<AccountFacts>[]} answers @param {number} level @returns {Content} The fields that differ. */
function fieldDifferences({ past, nodes }, answers, level) {
  const shown = answers.filter(({ node }) => nodes.includes(past.node(node)));
  const states = shown.map(({ facts }) => stateAt(facts, level));
  // Otherwise the comparison has already said everything: a balance, or that there is no account.
  const hashes = new Set(states.flatMap((state) => (state ? [`${state.owner} ${(state.program_data ?? state).data_hash}`] : [])));
  if (hashes.size < 2) return undefined;
  const columns = states.map((state) => {
    const fields = (state?.program_data ?? state)?.decoded?.fields ?? { 'data hash': state?.data_hash };
    return leavesOf(fields, '', new Map([['owner program', state?.owner]]));
  });
  const paths = [...new Set(columns.flatMap((leaves) => [...leaves.keys()]))];
  const differing = paths.filter((path) => columns.some((leaves) => leaves.get(path) !== columns[0].get(path)));
  const rows = differing.slice(0, DIFFERENCES_SHOWN).map((path) => [path, ...columns.map((leaves) => fieldValue(leaves.get(path)))]);
  return rows.length > 0 && h('div', { class: 'card' },
    table(`Fields that differ at ${COMMITMENTS[level]}`, ['field', ...shown.map(({ node }) => past.node(node).name)], rows),
    differing.length > rows.length && remark(`${counted(differing.length - rows.length, 'more field')} differ.`));
}

/** @param {AccountState} state @returns {Content} */
function accountData({ decoded, data, space, executable, program_data: code }) {
  if (!space || (executable && !decoded)) return undefined;
  const fields = decoded?.fields;
  if (!fields) {
    const why = decoded?.problem ? `It is a ${decoded.name}, but ${decoded.problem}.` : 'No built-in parser or IDL describes this data.';
    return [h('h3', {}, 'Data'), remark(why), h('p', {}, hexBytes(data, space))];
  }
  const { slot, authority } = Object(code?.decoded?.fields);
  const rows = typeof fields === 'object' ? fieldRows(fields) : [];
  if (code) rows.push(['upgrade authority', fieldValue(authority)], ['deployed in slot', slot], ['program data size', counted(code.space, 'byte')]);
  return [h('h3', {}, `${decoded.program}: ${decoded.name}`), factList(rows)];
}

/** @param {Context} context @param {Answer<AccountFacts>} answer @param {number} level @returns {Content} */
function accountOverview({ past }, { node, facts }, level) {
  const state = stateAt(facts, level);
  const seen = [`on ${past.node(node).name}, ${COMMITMENTS[level]} at slot `, slotLink(facts.levels[level].slot)];
  const absence = facts.may_import
    ? 'This fork has not imported the account. Its source may have it: an app’s first request imports it, and this page never does.'
    : 'There is no account at this address: it has never been funded, or it was closed.';
  const ownerName = state && knownName(state.owner);
  return card('Overview',
    h('div', { class: 'row' }, h('h3', {}, 'Overview'), h('span', { class: 'grey' }, seen)),
    state ? [
      statList({
        supply: tokensOf(state, 'mint'), tokens: tokensOf(state, 'account'),
        balance: sol(state.lamports), data: counted(state.space, 'byte'),
      }),
      factList([['owner program', addressLink(state.owner, ownerName ?? state.owner)], ['lamports', figure(BigInt(state.lamports))]]),
      accountData(state),
    ] : h('p', {}, absence),
    facts.reads_latest && remark('On this chain, apps that ask for finalized data get confirmed data. This page shows the true commitments.'));
}

/** @param {Context} context @returns {Content[]} */
export function accountPage(context) {
  const { source, ui: { address = '' } } = context;
  if (!isAddress(address)) return [pageTitle('Account'), card('Overview', 'An address has 32 bytes in base58.')];
  if (!source.isLive) {
    return [pageTitle(accountTitle(address, null, undefined), copyableKey(context, address)),
      card('Overview', remark('Accounts, tokens and programs need a running cluster. This is a recording.'))];
  }
  /** @type {Answer<AccountFacts>[] | undefined} */
  const answers = source.ask(`explore/account/${address}`);
  const level = COMMITMENTS.indexOf(chosenCommitment(context));
  const answer = prevailing(context, chosenAnswers(context, answers ?? []), (facts) => stateKey(stateAt(facts, level)));
  const state = answer ? stateAt(answer.facts, level) : null;
  const isProgram = Boolean(state?.executable);
  const isMint = Boolean(tokenFields(state, 'mint'));
  const idl = answer?.facts.idl;
  return [
    pageTitle(accountTitle(address, state, answer?.facts), copyableKey(context, address), viewpointControls(context, { view: 'account', address }, true)),
    h('div', { class: 'columns' },
      h('div', {},
        answer ? accountOverview(context, answer, level) : card('Overview', silenceRemark(context, answers)),
        !isProgram && !isMint && airdropCard(context, address)),
      h('div', {},
        answers && [accountComparison(context, address, answers, answer?.node), fieldDifferences(context, answers, level)],
        idl && idlCard(idl))),
    h('div', {}, answer && holdingsCard(context, address, { node: answer.node, isMint })),
    historyCard(context, address, isProgram),
  ];
}
