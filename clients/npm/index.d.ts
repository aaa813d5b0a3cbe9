/// <reference lib="esnext.disposable" />

/** How a localnet is started. */
export interface LocalnetOptions {
  /** A data directory to keep. Default: a temporary directory that is removed at the end. */
  directory?: string;
  /** Deletes the localnet in `directory` instead of resuming it. Default: false. */
  reset?: boolean;
  /** How many validators. Default: 3. */
  validators?: number;
  /** Slots of 100 ms instead of 400 ms. Default: false. */
  fast?: boolean;
  /** Confirm and finalize transactions as fast as the validators can. */
  instant?: boolean;
  /** Runs Alpenglow instead of Tower BFT. Default: false. */
  alpenglow?: boolean;
  /** Enables fault injection, which `partition`, `lag` and the other network and node faults need. Default: false. */
  faults?: boolean;
  /** Enables `setAccount`, `timeTravel` and the other cheatcodes. Default: false. */
  cheatcodes?: boolean;
  /** The RPC URL of a cluster to fetch accounts from when they are first needed. Implies `cheatcodes`. */
  fork?: string;
  /** A file that keeps the accounts fetched by `fork`, so that the next run works offline. */
  forkCache?: string;
  /** A file from `exportSnapshot`, whose accounts are loaded at genesis. */
  snapshot?: string;
  /** Programs to load at genesis, by address or keypair file: a `.so` file, optionally with an upgrade authority. */
  programs?: Readonly<Record<string, string | URL | { file: string | URL; authority?: Address | null }>>;
  /** Accounts to load at genesis, by address: their fields, or a file from `solana account --output json`. */
  accounts?: Readonly<Record<string, string | URL | (AccountUpdate & { lamports: U64 })>>;
  /** Port of node 0's JSON-RPC; node i has this + 10 i. Default: 0, which means free ports. */
  rpcPort?: number;
  /** Extra flags for `sundog localnet`, such as `['--slots-per-epoch', '128']`. */
  flags?: readonly string[];
  /** How long the start, and later each `fund` or cheatcode, may take. Default: 120,000. */
  timeoutMs?: number;
}

/** A node of a localnet. */
export interface LocalnetNode {
  /** `node-0` and so on. */
  name: string;
  /** Its public key, base58. */
  identity: string;
  /** URL of its JSON-RPC. */
  rpc: string;
  /** URL of its JSON-RPC over WebSocket. */
  websocket: string;
  /** URL of its Yellowstone gRPC. */
  grpc: string;
}

/** A node's progress. The slots are `null` if it does not respond. */
export interface NodeStatus {
  name: string;
  /** `ok`, `down`, or the error from `getHealth`. */
  health: string;
  processed: number | null;
  confirmed: number | null;
  finalized: number | null;
}

/** The cluster's diagnosis, as `sundog localnet status` prints it. */
export interface Status {
  state: 'starting' | 'healthy' | 'degraded' | 'halted';
  /** Root causes come first. `cause` is a stable name, such as `stake_offline`. */
  causes: { cause: string; text: string }[];
  /** The commands that fix it, in order. */
  fix: string[];
  nodes: NodeStatus[];
}

/** A base58 string, or a `PublicKey`. */
export type Address = string | { toBase58(): string };

/** An unsigned 64-bit integer. Use a bigint from 2^53 on: cheatcodes refuse a number that may have been rounded. */
export type U64 = number | bigint;

/** An account in a snapshot. `setAccount` accepts it as it is. */
export interface Account {
  lamports: bigint;
  data: Uint8Array;
  /** The owning program, base58. */
  owner: string;
  executable: boolean;
  rentEpoch: bigint;
}

/** The fields of an account to change. The others keep their values. */
export interface AccountUpdate {
  /** 0 removes the account. A new account defaults to the rent-exempt minimum. */
  lamports?: U64;
  /** Replaces all of the data. */
  data?: Uint8Array;
  /** Default for a new account: the system program. */
  owner?: Address;
  executable?: boolean;
  rentEpoch?: U64;
}

/** The fields of a token account to change. The others keep their values. */
export interface TokenAccountUpdate {
  /** The new balance, in base units. The mint's supply does not change. */
  amount?: U64;
  state?: 'initialized' | 'frozen';
  /** `null` removes the delegate. */
  delegate?: Address | null;
  delegatedAmount?: U64;
  /** `null` removes the close authority. */
  closeAuthority?: Address | null;
  /** The mint's token program. Default: the SPL Token program. */
  tokenProgram?: Address;
}

/** Where to move the clock: a Unix time in milliseconds, a slot, or the start of an epoch. */
export type TimeTarget =
  | { timestampMs: number; slot?: never; epoch?: never }
  | { timestampMs?: never; slot: U64; epoch?: never }
  | { timestampMs?: never; slot?: never; epoch: U64 };

/** The position of the Clock sysvar, in the shape of `getEpochInfo`. */
export interface EpochInfo {
  absoluteSlot: number;
  blockHeight: number;
  epoch: number;
  slotIndex: number;
  slotsInEpoch: number;
  transactionCount: number | null;
}

/** What `exportSnapshot` exports, and where to. */
export interface SnapshotOptions {
  /** Also writes the snapshot to this file, for the option `snapshot` or `sundog localnet --snapshot`. */
  file?: string;
  /** Includes programs and their program data. Default: false. */
  includeProgramAccounts?: boolean;
  /** Includes these accounts even if another option leaves them out. */
  includeAccounts?: readonly Address[];
  excludeAccounts?: readonly Address[];
  excludeSysvars?: boolean;
  excludeFeatureGates?: boolean;
}

/** Options that most faults share. */
export interface FaultOptions {
  /** Undoes the fault after this long, such as `'10s'` or `'20 slots'`. The call does not wait for that. */
  duration?: `${number}${'ms' | 's' | 'min' | 'h' | ' slots'}`;
}

/** How `link` degrades traffic. */
export interface LinkOptions extends FaultOptions {
  /** Affects only what the first node sends to the second. */
  oneWay?: boolean;
  /** Affects only these protocols. `sync` can only be blocked. */
  protocols?: readonly ('gossip' | 'turbine' | 'repair' | 'votes' | 'transactions' | 'sync')[];
  /** Blocks all traffic. */
  block?: boolean;
  /** The share of packets to drop. */
  lossPercent?: number;
  /** Delays every packet. */
  delayMs?: number;
  /** Adds a random delay of up to this much to each packet, which reorders some. */
  jitterMs?: number;
  /** The share of packets to send twice. */
  duplicatePercent?: number;
  /** Limits each protocol to this many kilobits per second. */
  rateKbit?: number;
}

/** What `flood` sends. */
export type FloodKind =
  | 'transactions'
  | 'heavy'
  | 'programs'
  | 'duplicates'
  | 'votes'
  | 'gossip'
  | 'proofs'
  | 'repair'
  | 'shreds';

/** How `flood` sends it. */
export interface FloodOptions extends FaultOptions {
  /** The node that floods the others. Default: 0. */
  from?: number;
  /** Packets per second, up to 50,000. Default: 1,000. */
  rate?: number;
  /** The compute unit price of its transactions, in micro-lamports. Default: 0. */
  price?: U64;
}

/** A node's own build and settings. It keeps them until they are changed, also through a resume. */
export interface NodeSetup {
  /** The path of another `sundog` binary. */
  binary?: string;
  /** Settings of `sundog validator`, such as `{ 'ledger-slots': 512 }`. */
  settings?: Readonly<Record<string, string | number | boolean>>;
}

/** What a restart changes. */
export interface RestartOptions extends NodeSetup {
  /** Forgets the node's own binary and settings first. */
  defaults?: boolean;
}

/** A localnet operation failed. The message says why, mostly in the words of the `sundog` program. */
export class LocalnetError extends Error {
  /** The kind of error, such as `node-down`, if the program reported one. Codes never change. */
  code?: string;
  /** The option or call that fixes it, such as `restart(2)`, if a single one does. */
  remedy?: string;
}

/** A cluster of validators on this machine. It stops when this process exits, even on a crash. */
export class Localnet {
  private constructor();

  /** Starts a localnet, and waits until every node is ready. */
  static start(options?: LocalnetOptions): Promise<Localnet>;

  /** The data directory. Logs are in `node-0/validator.log` and so on. */
  readonly directory: string;

  /** All nodes, including stopped ones. */
  readonly nodes: LocalnetNode[];

  /** The JSON-RPC URL for apps: node 0's, or the gateway's with `--conditions`. */
  readonly rpcUrl: string;

  /** The WebSocket URL for apps: node 0's, or the gateway's with `--conditions`. */
  readonly wsUrl: string;

  /** The dashboard's URL. */
  readonly dashboardUrl: string;

  /** Whether the cluster is healthy, and why not. Takes a second. */
  status(): Promise<Status>;

  /**
   * Says why a transaction failed or where it went, as text. Without a signature, lists the recent failures.
   * `idls` are Anchor IDL files that name instructions and errors, besides those in `target/idl`.
   */
  explain(signature?: string, options?: { idls?: readonly string[] }): Promise<string>;

  /**
   * Pays lamports to an address, 1 SOL unless told otherwise, and waits until that is confirmed.
   * Returns the transaction's signature.
   */
  fund(address: Address, lamports?: U64): Promise<string>;

  // Cheatcodes need the option `cheatcodes` or `fork`. Each goes to the first running node, and returns once that node has
  // finalized the change.

  /** Creates, changes or removes an account. */
  setAccount(address: Address, update: AccountUpdate): Promise<void>;

  /** Creates or changes the owner's associated token account. The mint need not exist. */
  setTokenAccount(owner: Address, mint: Address, update?: TokenAccountUpdate): Promise<void>;

  /** Removes an account, and optionally the accounts that it owns. With `fork`, they are fetched again. */
  resetAccount(address: Address, options?: { includeOwnedAccounts?: boolean }): Promise<void>;

  /** Creates an upgradeable program from the contents of a `.so` file, or overwrites its code from `offset` on. */
  writeProgram(program: Address, code: Uint8Array, options?: { offset?: number; authority?: Address }): Promise<void>;

  /** Sets a program's upgrade authority. `null` makes the program immutable. */
  setProgramAuthority(program: Address, authority: Address | null): Promise<void>;

  /** Moves the Clock sysvar's timestamp, slot and epoch forward together. `getSlot` and `getEpochInfo` do not move. */
  timeTravel(target: TimeTarget): Promise<EpochInfo>;

  /** Freezes the Clock sysvar's timestamp. Slots keep advancing. */
  pauseClock(): Promise<EpochInfo>;

  /** Lets the timestamp advance again. */
  resumeClock(): Promise<EpochInfo>;

  /**
   * Makes a feature gate pending, by name or address, so that the next epoch activates it.
   * `wait` returns only once it has taken effect, and `travel` also moves the clock there.
   */
  activateFeature(gate: string, options?: { wait?: boolean; travel?: boolean }): Promise<void>;

  /** Returns the cluster's accounts by address. */
  exportSnapshot(options?: SnapshotOptions): Promise<Record<string, Account>>;

  /** Saves the state of all nodes under a name. */
  save(name: string): Promise<void>;

  /** Returns all nodes to a saved state, on the same ports. */
  restore(name: string): Promise<void>;

  /** Adds an unstaked node, such as an RPC node, and returns it. It catches up by itself, which may take seconds. */
  add(options?: NodeSetup): Promise<LocalnetNode>;

  /** Kills a node at once, as in a crash. */
  kill(node: number, options?: FaultOptions): Promise<void>;

  /** Stops one node cleanly. */
  stopNode(node: number, options?: FaultOptions): Promise<void>;

  /**
   * Starts a node that was killed, or restarts a running one. It catches up by itself, which may take seconds.
   * `voteWithoutTower` lets it vote although its tower file is missing or stale.
   */
  restart(node: number, options?: RestartOptions & { voteWithoutTower?: boolean }): Promise<void>;

  /** Restarts all nodes in turn, and waits for each to vote again. */
  rollingRestart(options?: RestartOptions): Promise<void>;

  /** Restarts the whole cluster from a slot. Default: the latest confirmed one. */
  hardFork(slot?: U64): Promise<void>;

  /** Suspends a node's process. */
  pause(node: number, options?: FaultOptions): Promise<void>;

  /** Resumes a paused node. */
  resume(node: number): Promise<void>;

  /** Moves aside a stopped node's tower file, the votes of its last run, or its ledger. */
  lose(node: number, what: 'tower' | 'votes' | 'ledger'): Promise<void>;

  // The remaining faults need the option `faults`.

  /**
   * Splits the network into groups that cannot reach each other, such as `partition([0, 1], [2])`. Nodes that are not
   * named form one more group.
   */
  partition(...groups: (readonly number[])[]): Promise<void>;
  partition(...groupsAndOptions: [...(readonly number[])[], FaultOptions]): Promise<void>;

  /** Degrades the traffic on a link. An end is a node, `all` nodes, a client's name, or `feed`. Without options, restores the link. */
  link(from: number | string, to: number | string, options?: LinkOptions): Promise<void>;

  /** Makes a leader sign a duplicate block in each of its slots, for the nodes in `to`. Default: every second peer. */
  equivocate(node: number, options?: FaultOptions & { to?: readonly number[] }): Promise<void>;

  /** Makes a leader sign blocks with a flaw. Default: `transaction`. */
  spoil(node: number, how?: 'hash' | 'ticks' | 'transaction' | 'erasure', options?: FaultOptions): Promise<void>;

  /** Makes a leader skip its slots. It keeps voting. */
  skip(node: number, options?: FaultOptions): Promise<void>;

  /** Makes a node withhold its shreds, which is the default, or its votes. */
  withhold(node: number, what?: 'shreds' | 'votes', options?: FaultOptions): Promise<void>;

  /** Makes a node flood the others. Default: with `transactions`. */
  flood(kind?: FloodKind, options?: FloodOptions): Promise<void>;

  /** Fills the compute limit of these accounts in every block, at a `price` in micro-lamports. Default: 1,000,000. */
  congest(accounts: string | readonly string[], options?: FaultOptions & { from?: number; price?: number | bigint }): Promise<void>;

  /** Gives a client a place in the network, and returns the addresses at which it reaches each node. */
  client(name: string, options?: { region?: string }): Promise<{ rpc: string; websocket: string; grpc: string; tpu: string }[]>;

  /** Sets a node's wall clock ahead, or behind if `ms` is negative. */
  skew(node: number, ms: number, options?: FaultOptions): Promise<void>;

  /** Delays each of a node's durable writes, by up to 2,000 ms. Default: 200. */
  slowDisk(node: number, ms?: number, options?: FaultOptions): Promise<void>;

  /** Makes a node's computing take 2 to 1,000 times as long. The others skip its late blocks. Default: 200. */
  slowCpu(node: number, factor?: number, options?: FaultOptions): Promise<void>;

  /** Makes a node's writes fail. It exits, and is restarted when the fault ends. */
  fullDisk(node: number, options?: FaultOptions): Promise<void>;

  /** Flips a byte in a stopped node's ledger. It refuses to start until the fault ends. */
  corrupt(node: number, options?: FaultOptions): Promise<void>;

  /** Gives a stopped node another cluster's genesis. It refuses to start until the fault ends. */
  foreign(node: number, options?: FaultOptions): Promise<void>;

  /** Keeps a node up to 200 slots behind the others, like a lagging node in an RPC pool. Default: 20. */
  lag(node: number, slots?: number, options?: FaultOptions): Promise<void>;

  /** Closes a node's WebSocket connections, including new ones. */
  hangUp(node: number, options?: FaultOptions): Promise<void>;

  /** Truncates a share of the packets that a node sends. Default: 10 percent. */
  truncate(node: number, percent?: number, options?: FaultOptions): Promise<void>;

  /** Makes a node's bank hashes diverge. It stops voting until it is restarted without the fault. */
  diverge(node: number, options?: FaultOptions): Promise<void>;

  /** Makes a node serve forged accounts to joining nodes. */
  forge(node: number, options?: FaultOptions): Promise<void>;

  /** Makes a node act like an older client: no block ids in its votes, and no bulk sync. */
  downgrade(node: number, options?: FaultOptions): Promise<void>;

  /** Ends the partition and all other faults. Killed, stopped and paused nodes stay that way. */
  heal(): Promise<void>;

  /** Runs any `sundog localnet` command, such as `order('logs', 2, '-n', 100)`. Returns its output. */
  order(verb: string, ...words: (string | number)[]): Promise<string>;

  /** Stops all nodes, and waits until they have ended. */
  stop(): Promise<void>;

  /** The same as `stop`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void>;
}
