/// <reference lib="esnext.disposable" />

/** How a localnet is started. */
export interface LocalnetOptions {
  /** Where it lives and stays. Default: a temporary directory that is removed at the end. */
  directory?: string;
  /** How many validators. Default: 3. */
  validators?: number;
  /** Slots of 100 ms in place of 400 ms. Default: false. */
  fast?: boolean;
  /** Whether the network can be parted, as `partition` and `heal` need it. Default: false. */
  faults?: boolean;
  /** Port of node 0's JSON-RPC; node i has this + 10 i. Default: 0, which means free ports. */
  rpcPort?: number;
  /** Further flags of `sundog localnet`, such as `['--slots-per-epoch', '128']`. */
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

/** The localnet cannot do what it was asked to. The message says why, mostly in the words of the `sundog` program. */
export class LocalnetError extends Error {}

/** A cluster of validators on this machine. It ends with this process at the latest, however that ends. */
export class Localnet {
  private constructor();

  /** Starts a localnet, and waits until every node is ready. */
  static start(options?: LocalnetOptions): Promise<Localnet>;

  /** Where it lives: logs are in `node-0/validator.log` and so on. */
  readonly directory: string;

  /** Its nodes, also those that do not run at the moment. */
  readonly nodes: LocalnetNode[];

  /**
   * Pays lamports to an address, 1 SOL unless told otherwise, and waits until that is confirmed.
   * Returns the transaction's signature.
   */
  fund(address: string | { toBase58(): string }, lamports?: number | bigint): Promise<string>;

  /** Kills a node at once, as a power cut does. */
  kill(node: number): Promise<void>;

  /** Starts a node that was killed, or restarts a running one. It catches up by itself, which may take seconds. */
  restart(node: number): Promise<void>;

  /** Halts a node's process: it sends nothing, while the clock runs on. */
  pause(node: number): Promise<void>;

  /** Lets a paused node continue. */
  resume(node: number): Promise<void>;

  /**
   * Splits the network into groups that cannot reach each other, such as `partition([0, 1], [2])`. Nodes that are not
   * named form one more group. Needs the option `faults`.
   */
  partition(...groups: (readonly number[])[]): Promise<void>;

  /** Mends the network. */
  heal(): Promise<void>;

  /** Any verb of `sundog localnet`, such as `order('link', 0, 1, '--loss', 10)`. Returns what the program prints. */
  order(verb: string, ...words: (string | number)[]): Promise<string>;

  /** Stops all nodes, and waits until they have ended. */
  stop(): Promise<void>;

  /** The same as `stop`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void>;
}
