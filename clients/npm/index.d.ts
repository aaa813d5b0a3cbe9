/// <reference lib="esnext.disposable" />

/** How a localnet is started. */
export interface LocalnetOptions {
  /** A data directory to keep. Default: a temporary directory that is removed at the end. */
  directory?: string;
  /** How many validators. Default: 3. */
  validators?: number;
  /** Slots of 100 ms instead of 400 ms. Default: false. */
  fast?: boolean;
  /** Enables fault injection, which `partition` and `heal` need. Default: false. */
  faults?: boolean;
  /** Port of node 0's JSON-RPC; node i has this + 10 i. Default: 0, which means free ports. */
  rpcPort?: number;
  /** Extra flags for `sundog localnet`, such as `['--slots-per-epoch', '128']`. */
  flags?: readonly string[];
  /** How long the start, and later each `fund`, may take. Default: 120,000. */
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

/** A localnet operation failed. The message says why, mostly in the words of the `sundog` program. */
export class LocalnetError extends Error {}

/** A cluster of validators on this machine. It stops when this process exits, even on a crash. */
export class Localnet {
  private constructor();

  /** Starts a localnet, and waits until every node is ready. */
  static start(options?: LocalnetOptions): Promise<Localnet>;

  /** The data directory. Logs are in `node-0/validator.log` and so on. */
  readonly directory: string;

  /** All nodes, including stopped ones. */
  readonly nodes: LocalnetNode[];

  /**
   * Pays lamports to an address, 1 SOL unless told otherwise, and waits until that is confirmed.
   * Returns the transaction's signature.
   */
  fund(address: string | { toBase58(): string }, lamports?: number | bigint): Promise<string>;

  /** Kills a node at once, as in a power failure. */
  kill(node: number): Promise<void>;

  /** Starts a node that was killed, or restarts a running one. It catches up by itself, which may take seconds. */
  restart(node: number): Promise<void>;

  /** Suspends a node's process. */
  pause(node: number): Promise<void>;

  /** Resumes a paused node. */
  resume(node: number): Promise<void>;

  /**
   * Splits the network into groups that cannot reach each other, such as `partition([0, 1], [2])`. Nodes that are not
   * named form one more group. Needs the option `faults`.
   */
  partition(...groups: (readonly number[])[]): Promise<void>;

  /** Ends the partition and all other faults. */
  heal(): Promise<void>;

  /** Runs any `sundog localnet` command, such as `order('link', 0, 1, '--loss', 10)`. Returns its output. */
  order(verb: string, ...words: (string | number)[]): Promise<string>;

  /** Stops all nodes, and waits until they have ended. */
  stop(): Promise<void>;

  /** The same as `stop`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void>;
}
