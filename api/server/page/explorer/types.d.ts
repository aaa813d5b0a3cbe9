// The dashboard's state, and the nodes' answers (validator/reports/src/queries).

export type { Content } from '../elements.js';

/** An integer. One that a float would round arrives as text. */
export type Integer = number | string;
export type Commitment = 'processed' | 'confirmed' | 'finalized';
export type Standing = Commitment | 'other-fork' | 'rolled-back';
/** The parameters of a link. */
export type Place = Record<string, string | number | undefined>;

export interface Member { id: number; name: string; short: string; colour: string; identity: string; share: number; place: number }
export interface Answer<Facts> { node: number; facts: Facts }
export interface Silence { name: string; why: string }
export interface Result { ok: boolean; message: string }
export interface ClusterEvent { at: number; words: string; pattern?: string; code?: string }
export interface NotedBlock { at: number; key: [number, number]; parent: [number, number]; transactions: number; last: string | null }

export interface Context {
  past: {
    nodes: Member[];
    node(id: number): Member;
    about: { acts?: boolean; began: number };
    first: number;
    last: number;
    events: { items: ClusterEvent[] };
    broken?: ClusterEvent;
    networks: { last(at: number): unknown };
    blocks: { between(after: number, at: number): NotedBlock[] };
  };
  moment: {
    at: number;
    isLatest: boolean;
    clock: number;
    finalized: number;
    tree: { slot: number; transactions: number }[];
    versions(slot: number): { fate: string }[];
    halted(node: Member): string | undefined;
    leader(slot: number): Member | undefined;
  };
  source: {
    isLive: boolean;
    token?: string | null;
    ask<Facts>(path: string, isChanging?: boolean): Answer<Facts>[] | undefined;
    askWhenIdle<Facts>(path: string): Answer<Facts>[] | undefined;
    whyMissing?(reason: string): string;
    act(order: object): Promise<Result>;
  };
  /** The nodes on the current page of a large cluster. */
  nodes: Member[];
  width: number;
  ui: Partial<Record<'view' | 'node' | 'commitment' | 'address' | 'slot' | 'outcome' | 'program' | 'before' | 'skip' | 'votes', string>> & {
    flamePath?: string[];
    searchProblem?: string;
    heldFeed?: List;
    /** The last command that a button sent. */
    order?: Result & { name: string; endedAt?: number; network?: unknown };
    /** Why the server does not respond. */
    trouble?: string;
    copied?: string;
    failures?: string;
    tower?: string;
    at?: number;
    openEvents?: string;
    showsAllEvents?: boolean;
    messageKind?: string;
    transfer?: { signature: string; newToTabs: Set<string> };
    followsTransfer?: boolean;
  };
  /** Pauses at a moment. */
  go(at: number): void;
  /** Changes the state. */
  set(changes: object): void;
  /** Goes to another page, with an entry in the browser's history. */
  open(place: Place): void;
}

export interface Call { path: string; depth: number; program: string; program_name: string | null; name: string | null; failed: boolean }
export interface Decoded { program: string; name?: string; problem?: string; arguments?: object; account_names?: (string | null)[]; fields?: unknown }
export interface Details { accounts: { address: string; signer: boolean; writable: boolean }[]; data: string; decoded: Decoded | null }
export interface Explanation {
  error: { text: string; code: number | null; name: string | null; message: string | null } | null;
  instructions: Call[];
  logs: string[];
  compute_units: number | null;
  fee: Integer;
  balances: { address: string; before: string; after: string; token: { mint: string; before: string; after: string } | null }[];
}

export interface LostFork { base: number; lost: number[]; won: number[] }
export interface Mark { at: number; words: string; peer: number | null; blame: number }
export interface TracedBlock {
  slot: number; shred: number | null; fate: string; standing: Standing; error: string | null; fork: LostFork | null;
  explanation: Explanation; details: Details[];
}
export interface Rejection { at: number; explanation: Explanation; details: Details[] }
export interface Bundle { id: string; status: string; why: string | null }
export interface Trace { steps: Mark[]; blocks: TracedBlock[]; rejection: Rejection | null; bundle: Bundle | null; is_purged: boolean }
export interface Verdict {
  kind: 'succeeded' | 'processed' | 'failed' | 'rolled-back' | 'rejected' | 'dropped' | 'pending' | 'stuck' | 'unknown';
  summary: string; slot: number | null; explanation: Explanation | null; details: Details[];
}
export interface TransactionPage { outcome: Verdict; sections: Section[]; nodes: { node: number; facts: Trace; outcome: Verdict }[] }
export interface Failure { at: number; kind: string; signature: string; slot: number | null; why: string; is_expiry: boolean }

export interface Arrival { at_ms: number; kind: string; index: number; how: string; layer: number | null; from: string | null }
export interface Shreds {
  leader: string; first_unix_ms: number; complete_ms: number | null; arrivals: Arrival[]; counts: Record<string, number>;
  left_out: number; two_versions: boolean; padding_shreds: number; direct: boolean;
}

export interface Listing { node: number; standing: Standing | null }
export interface Row {
  signature: string; slot: number; index: number; standing: Standing; time: number; payer: string | null; explanation: Explanation;
  nodes?: Listing[];
}
export interface FeedCoverage { matching: number; first_slot: number; last_slot: number; is_loading: boolean; programs: string[] }
export interface List { rows: Row[]; older: string | null; coverage: FeedCoverage | null }

export interface Invalid { why: string; entry: number | null }
export interface Block {
  parent: number; blockhash: string; bank_hash: string; height: number; time: number;
  transactions: number; votes: number; failed: number; fees: Integer; compute_units: Integer;
  rewards: { address: string; kind: string; lamports: Integer }[];
  reward_count: number;
}
export interface SlotFacts {
  slot: number;
  ledger_slot: number | null;
  invalid: Invalid | null;
  /** The block that the logs know by this slot's number, after time travel. */
  namesake_slot: number | null;
  leader: string | null;
  absence?: 'dead' | 'purged' | 'skipped' | 'incomplete' | 'future' | 'missing';
  block?: Block;
  rows?: Row[];
  standing?: Standing;
  fork?: LostFork | null;
}

export interface AccountState {
  lamports: Integer; owner: string; executable: boolean; space: number; data_hash: string; data: string;
  decoded: Decoded | null;
  tokens: string | null;
  program_data?: AccountState;
}
export interface IdlOutline {
  name: string;
  instructions: { name: string; arguments: string[]; accounts: string[] }[];
  errors: { code: number; name: string; msg?: string }[];
}
export interface AccountFacts {
  /** Processed, confirmed and finalized. */
  levels: { slot: number; state: number }[];
  states: (AccountState | null)[];
  reads_latest: boolean;
  may_import: boolean;
  idl: IdlOutline | null;
}
export interface Holdings {
  owned?: { address: string; lamports: Integer; space: number; decoded?: Decoded | null }[];
  token_accounts?: { address: string; owner: string; mint: string; amount: Integer; tokens: string | null }[];
  count: number;
  is_partial: boolean;
}

/** What a tab shows. */
export interface View { main: unknown; tables?: unknown; events?: ClusterEvent[] }

export interface Step {
  mechanism: string; at: number | null; ms: number | null; text: string; detail: string; nodes: number[]; retry: boolean;
  tone: 'plain' | 'good' | 'waiting' | 'bad';
}
export interface Section { heading: [string, string]; steps: Step[]; fork: { outcome: 'won' | 'lost' | 'open' } | null }

export interface GossipMessage { at: number; kind: string; from: string; text: string }
export interface GossipTraffic { totals: Record<string, number>; messages: GossipMessage[] }

export interface PohEntry { index: number; tick: number; num_hashes: number; hash_count: number; hash: string; transactions: number; votes: number }
export interface PohBlock {
  slot: number; skipped_slots: number; leader: string | null; keeps_time: boolean; ticks: number; entries: PohEntry[];
  invalid: Invalid | null; rejected_by: number[]; standing: Standing | null; is_partial: boolean;
}

export interface Forwards {
  at: number; slot: number; to: string; leader_slot: number | null; transactions: number;
  ledger_slot: number; ledger_leader_slot: number | null;
}
export interface SenderReport {
  by: 'sender' | 'payer';
  first_slot: number | null;
  rows: {
    address: string;
    received: number;
    landed: number;
    pending: number;
    latency_slots: { p50: number; p90: number } | null;
    losses: { reason: string; leader: string; transactions: number; winning_price: number | null }[];
  }[];
}
export interface Forwarding {
  forwards: Forwards[];
  totals: { submitted: number; forwarded: number; retried: number; landed: number; lost: number; waiting: number };
}

// A traced transaction (tools/debug).

export type CostKind = 'program' | 'function' | 'syscall' | 'overhead';
export interface Excerpt { file: string; line: number; first_line: number; lines: string[]; is_edited: boolean }
export interface Writer { slot: number; signature: string | null }
export interface Flame { name: string; kind: CostKind; units: number; path: string[]; children: Map<string, Flame> }

export interface StackFrame {
  instruction: string;
  program: string;
  program_name: string;
  address: string | null;
  function: string | null;
  file: string | null;
  line: number | null;
  is_own: boolean;
  is_inlined: boolean;
}

export interface Profile {
  units: number;
  functions: { name: string; program: string; kind: CostKind; own: number; total: number }[];
  stacks: { frames: string[]; kind: CostKind; units: number }[];
}

export interface Divergence {
  summary: string;
  other: { kind: 'block' | 'simulation'; slot: number };
  stack: StackFrame[];
  source: Excerpt | null;
  accounts: { address: string; is_cause: boolean; change: string; writer: Writer | null; other_writer: Writer | null }[];
}

export interface DebugReport {
  unavailable: string | null;
  mismatches: string[];
  programs: { address: string; name: string | null; notes: string[] }[];
  failure: { message: string; stack: StackFrame[]; source: Excerpt | null; function: string | null; panic: string | null } | null;
  profile: Profile | null;
  divergence: Divergence | null;
}

export interface GateMoment { slot: number; epoch: number; remaining_ms: number }
export interface FeatureGate {
  name: string;
  address: string;
  state: 'inactive' | 'pending' | 'active';
  support?: 'gated' | 'permanent' | 'unsupported';
  activation: GateMoment | null;
  slot_time: { slot_ms: number; from: GateMoment } | null;
}
export interface FeatureReport { rules: string; slot: number; slot_ms: number; gates: FeatureGate[] }
