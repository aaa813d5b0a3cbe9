// The parts of a transaction's page that come from tracing it: the failing line, a divergence and the profile.

import { figure, h, remark, table, withCommands } from '../elements.js';
import { flameGraph, unitShare } from './flame.js';
import { addressLink, linked, queryOf, shortAddressLink, signatureLink, slotLink } from './links.js';
import { card } from './viewpoint.js';
/** @import { Answer, Content, Context, DebugReport, Divergence, Excerpt, Profile, StackFrame, Verdict, Writer } from './types.js' */

const FUNCTIONS_SHOWN = 50;

/** @param {string} text @returns {string} */
const asSentence = (text) => text.charAt(0).toUpperCase() + text.slice(1).replace(/\.?$/, '.');

/** @param {Excerpt} excerpt @param {string} color @returns {Content} */
function sourceExcerpt({ file, line, first_line: first, lines, is_edited: isEdited }, color) {
  const row = (/** @type {string} */ text, /** @type {number} */ index) => {
    const isCurrent = first + index === line;
    return h('li', { class: isCurrent && color, 'aria-current': isCurrent && 'location' },
      h('span', {}, isCurrent && '▸ ', first + index), h('code', {}, text));
  };
  return h('div', {},
    h('h4', {}, h('code', {}, `${file}:${line}`), isEdited && h('span', { class: 'warn' }, ' was edited after the build')),
    h('ol', { class: 'source', 'aria-label': 'Source' }, lines.map(row)));
}

/** @param {StackFrame[]} stack @returns {Content} The frames, innermost first, under the invocation that they ran in. */
function callStack(stack) {
  const items = [];
  for (const [index, frame] of stack.entries()) {
    if (frame.instruction !== stack[index - 1]?.instruction) {
      const program = addressLink(frame.program, frame.program_name);
      items.push(h('li', { class: 'invocation' }, index ? 'called by ' : 'in ', program, `, instruction ${frame.instruction}`));
    }
    if (!frame.function && !frame.address) continue;
    const place = frame.file ? [frame.file, frame.line && `:${frame.line}`] : frame.function && frame.address;
    items.push(h('li', { class: frame.is_own ? 'own' : 'grey' },
      h('code', {}, frame.function ?? frame.address), ' ',
      h('span', { class: 'grey' }, place), frame.is_inlined && [' ', h('span', { class: 'flag' }, 'inlined')]));
  }
  return h('div', {}, h('h4', {}, 'Call stack'), h('ol', { class: 'stack scrolls', tabindex: 0, 'aria-label': 'Call stack' }, items));
}

/** @param {{ stack: StackFrame[], source: Excerpt | null }} place @param {string} color @returns {Content} */
function codePlace({ stack, source }, color) {
  return h('div', { class: 'columns' }, source && sourceExcerpt(source, color), stack.length > 0 && callStack(stack));
}

/** @param {NonNullable<DebugReport['failure']>} failure @param {Content} notes @returns {Content} */
function failureCard(failure, notes) {
  return card('Where it failed',
    h('h3', {}, 'Where it failed'),
    h('p', {}, linked(failure.panic ? `It panicked: ${failure.panic}` : failure.message)),
    !failure.source && failure.function && h('h4', {}, 'In ', h('code', {}, failure.function)),
    codePlace(failure, 'bad'),
    notes);
}

/** @param {Writer | null} writer @returns {Content} */
function writerLinks(writer) {
  if (!writer) return 'unknown';
  return [writer.signature && [signatureLink(writer.signature), ' in '], slotLink(writer.slot, `slot ${writer.slot}`)];
}

/** @param {Divergence} divergence @returns {Content} */
function divergenceCard(divergence) {
  const other = divergence.other.kind === 'simulation' ? 'preflight' : `slot ${divergence.other.slot}`;
  const rows = divergence.accounts.map((account) => [
    [shortAddressLink(account.address), account.is_cause && [' ', h('span', { class: 'flag' }, 'cause')]],
    linked(account.change), writerLinks(account.writer), writerLinks(account.other_writer),
  ]);
  return card('Where the executions diverge',
    h('h3', {}, 'Where the executions diverge'),
    h('p', {}, linked(asSentence(divergence.summary))),
    codePlace(divergence, 'warn'),
    rows.length > 0 && table('Accounts that differed', ['account', `change from ${other}`, 'written by', `${other} saw`], rows));
}

/** @param {Context} context @param {DebugReport} report @param {Profile} profile @param {Content} notes @returns {Content} */
function profileCard(context, { programs }, profile, notes) {
  const names = new Set(programs.map(({ name, address }) => name ?? address));
  const rows = profile.functions.slice(0, FUNCTIONS_SHOWN).map(({ name, program, kind, own, total }) =>
    [h('code', {}, name), linked(program), kind, figure(own), unitShare(own, profile.units), figure(total)]);
  const caption = `Compute units by function${profile.functions.length > rows.length ? `, the top ${rows.length}` : ''}`;
  return card('Profile',
    h('h3', {}, `Profile: ${figure(profile.units)} compute units`),
    notes,
    flameGraph(context, profile, names),
    table(caption, ['function', 'program', 'kind', 'own', 'share', 'with callees'], rows));
}

/**
 * The cards that go above the transaction's story, those that go below it, and the names of the programs that ran.
 * @param {Context} context
 * @param {string} signature
 * @param {Verdict} outcome
 * @returns {[above?: Content, below?: Content, names?: Map<string, string | null>]}
 */
export function debugCards(context, signature, { slot, explanation }) {
  // Builtins have no code to trace, and never log what they consumed.
  const ranProgram = explanation?.logs.some((text) => /^(Program \w+ consumed |Log truncated)/.test(text));
  if (!ranProgram || !context.source.isLive) return [];

  /** @type {Answer<DebugReport>[] | undefined} */
  const answers = context.source.ask(`explore/debug/${signature}?${queryOf({ slot: slot ?? undefined })}`);
  const absent = (/** @type {string} */ why) => card('Profile', h('h3', {}, 'Call stack and profile'), remark(withCommands(why, linked)));
  if (!answers) return [undefined, absent('Tracing the transaction…')];
  if (!answers.length) return [undefined, absent('Only a localnet’s dashboard has these. Run `sundog explain SIGNATURE --url RPC_URL` instead.')];
  const report = answers[0].facts;
  if (report.unavailable) return [undefined, absent(asSentence(report.unavailable))];

  const { failure, divergence, profile, mismatches } = report;
  const notes = [
    mismatches.map((text) => h('p', { class: 'warn' }, `This trace may be wrong: ${text}.`)),
    report.programs.flatMap((program) => program.notes).map((note) => remark(withCommands(note, linked))),
  ];
  return [
    [failure && failureCard(failure, notes), divergence && divergenceCard(divergence)],
    profile && profileCard(context, report, profile, !failure && notes),
    new Map(report.programs.map(({ address, name }) => [address, name])),
  ];
}
