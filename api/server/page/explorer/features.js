// The feature gates: which are pending, and which have changed the chain since its genesis.

import { figure, h, remark, table } from '../elements.js';
import { addressLink, queryOf } from './links.js';
import { card, chosenCommitment, chosenNode, pageTitle, silenceRemark, viewpointControls } from './viewpoint.js';
/** @import { Answer, Content, Context, FeatureGate, FeatureReport, GateMoment } from './types.js' */

/** @param {GateMoment | null} moment @returns {string} */
function gateMomentWords(moment) {
  if (!moment) return '';
  const seconds = Math.ceil(moment.remaining_ms / 1000);
  const wait = seconds < 120 ? `${seconds} s` : `${figure(Math.floor(seconds / 60))} min`;
  return `epoch ${figure(moment.epoch)}, slot ${figure(moment.slot)}${seconds ? `, in about ${wait}` : ''}`;
}

/** @param {FeatureGate} gate @returns {Content[]} */
function changedGateRow({ name, address, state, activation, slot_time: change }) {
  const effect = change ? `${change.slot_ms} ms slots from ${gateMomentWords(change.from)}` : '';
  return [addressLink(address, name), h('b', { class: state === 'pending' ? 'warn' : 'good' }, state), gateMomentWords(activation), effect];
}

/** @param {Context} context @returns {Content[]} */
export function featuresPage(context) {
  if (!context.source.isLive) {
    return [pageTitle('Feature gates'), card('Changes', remark('Feature gates need a running cluster. This is a recording.'))];
  }
  /** @type {Answer<FeatureReport>[] | undefined} */
  const answers = context.source.ask(`explore/features?${queryOf({ commitment: chosenCommitment(context), node: chosenNode(context)?.id })}`);
  const title = pageTitle('Feature gates', viewpointControls(context, { view: 'features' }, true));
  if (!answers?.length) return [title, card('Changes', silenceRemark(context, answers))];

  const [{ facts }] = answers.toSorted((one, other) => other.facts.slot - one.facts.slot);
  const gates = facts.gates.toSorted((one, other) => one.name.localeCompare(other.name));
  const changed = gates.filter(({ activation }) => activation?.slot);
  const inactive = gates.filter(({ state, support = 'gated' }) => state === 'inactive' && support === 'gated');
  const unsupported = gates.filter(({ support }) => support === 'unsupported');
  const fromGenesis = gates.length - changed.length - inactive.length - unsupported.length;
  return [
    title,
    card('Changes',
      changed.length
        ? table('Since genesis', ['gate', 'state', 'activation', 'slot time'], changed.map(changedGateRow))
        : h('p', {}, 'No gate has changed since genesis. On a chain with cheatcodes, ', h('code', {}, 'sundog localnet activate-feature'), ' requests one.'),
      remark(`The chain follows Agave ${facts.rules} with ${facts.slot_ms} ms slots. ${fromGenesis} gates have been in effect since genesis.`)),
    card('Inactive gates', table('Inactive gates', ['gate', 'address'], inactive.map(({ name, address }) => [name, addressLink(address)]))),
    unsupported.length > 0 && card('Unsupported gates',
      table('Unsupported gates', ['gate', 'address'], unsupported.map(({ name, address }) => [name, h('span', { class: 'key' }, address)])),
      remark('Sundog does not implement these, so they cannot be activated.')),
  ];
}
