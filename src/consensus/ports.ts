import type { ConfState, Index, MemberId, Message } from './core/index.js'

/**
 * A node's role in a group. Only primaries vote and can become leader; backups and secondaries are Raft learners. A MESSAGING_ONLY member
 * has no log, and is only notified of the leader and the members.
 */
export type GroupRole = 'PRIMARY' | 'ACTIVE_BACKUP' | 'PASSIVE_BACKUP' | 'SECONDARY' | 'MESSAGING_ONLY'

export interface Member {
  /** Assigned on each join, and never reused. */
  readonly id: MemberId
  /** The node's name, which the transport uses as its address. */
  readonly node: string
  readonly role: GroupRole
  /** Leader priority, from 0 to 255. Leadership eventually moves to the healthy member with the highest priority. */
  readonly priority: number
}

/** The membership of a group at one log position. Stored as JSON with every checkpoint. */
export interface Membership {
  /** This node's member id in the group. */
  readonly self: MemberId
  readonly conf: ConfState
  readonly members: readonly Member[]
  /** The members of the commit gate. During joint consensus, these are still the members from before the change. */
  readonly gate?: readonly MemberId[]
  /** Ids of removed members, whose messages are rejected permanently. */
  readonly removed?: readonly MemberId[]
  /** The feature version in effect, which determines how entries are applied. Defaults to 1. */
  readonly rules?: number
  /** Primaries may delete events up to this index, because the secondaries have them. If absent, nothing may be deleted. */
  readonly purgeFloor?: number
  /** The disk identity of each member, by member id. It identifies the journal that holds the member's votes and acknowledged entries. */
  readonly disks?: Readonly<Record<MemberId, number>>
  /** The leader that an operator has chosen last. It may have expired. */
  readonly pin?: LeaderPin
}

/** An operator's choice of a leader. The member ranks above every priority, and balancing does not take the group from it. */
export interface LeaderPin {
  readonly member: MemberId
  /** When the pin expires, in milliseconds since the epoch. If absent, it holds until it is replaced or the member is no longer a voter. */
  readonly untilMs?: number
}

/** A `LeaderPin` as shown to operators. */
export interface PinnedLeader extends Pick<LeaderPin, 'untilMs'> {
  readonly node: string
}

/** A position in a group's log, with the membership in effect at that position. */
export interface GroupPosition {
  readonly index: number
  readonly term: number
  readonly membership?: Membership
  /** The checksum chain over the log up to this position. It is the same on all members. */
  readonly digest?: number
  /** The retained terms, oldest first and without gaps. They identify the history once the log has been compacted. */
  readonly terms?: readonly TermStart[]
  /** The log digests of the entries immediately before this position, oldest first. See `StateTransfer.recentDigestsMax`. */
  readonly recentDigests?: readonly number[]
  /** The checksum over the effects of all entries up to this position. */
  readonly stateDigest?: StateDigestValue
}

/** A term, the index of its first known entry, and the log digests starting at that entry. */
export type TermStart = readonly [term: number, index: number, ...digests: number[]]

export interface StateDigestValue {
  /** The digest covers the entries after this index. Two digests are only comparable if they start at the same index. */
  readonly since: number
  /** An unsigned 32-bit checksum. */
  readonly value: number
}

/** The last known index of a log, and its term. */
export interface LogHead {
  readonly index: number
  readonly term: number
}

/** A conflict between the histories of two members, caused by restoring a node from an older copy of its disk. */
export interface Fork {
  /**
   * How the fork was detected.
   * - `diverged`: this member has entries that are not in the leader's history, and has stopped.
   * - `rolledBack`: this member has lost entries that it acknowledged to the leader, and has stopped.
   * - `blockedElection`: the group has no leader, and this member and the peer will not vote for each other.
   */
  readonly kind: 'diverged' | 'rolledBack' | 'blockedElection'
  readonly head: LogHead
  /** The peer's node name. */
  readonly peer: string
  /** The peer's member id. A node that has lost its data rejoins with a new id. */
  readonly peerId: number
  /** The head of the peer's log at the time the fork was detected. */
  readonly peerHead: LogHead
  /** Set if no conflict is proven, but one of the histories is too old to be compared with the other. */
  readonly isIncomparable?: true
}

export interface CommittedEntry {
  readonly index: number
  readonly term: number
  readonly data: Buffer
}

/** A group's replicated state machine. It must be deterministic: the same entries give the same state and results on every node. */
export interface StateMachine {
  /** Loads the data that `apply` will read, immediately before the entry is applied. Returns undefined if it is already in memory. */
  prepare(data: Buffer): Promise<void> | undefined
  /** Applies a committed entry and returns the result for the proposer. Throwing stops the group on this node. */
  apply(entry: CommittedEntry): unknown
  /** Called after each batch of applied entries. The next batch waits for the returned promise. */
  endBatch(): Promise<void> | undefined
  /** Called whenever the leader changes. `isLeader` is true if this node is the new leader. */
  leaderChanged?(isLeader: boolean): void
  /** Whether this node cannot store new entries, for example on a nearly full disk. If so, leadership should move to another member. */
  readonly cannotWrite?: boolean
  /** Whether leading this group costs almost nothing. If so, balancing neither counts nor moves it. */
  readonly isLightweight?: boolean
  /**
   * Whether to fsync the commit index before applying an entry, at the cost of an extra fsync per batch. A restarted node can then replay
   * the entry without a leader. If false, a crash may roll the state back to its last checkpoint until a leader makes contact.
   */
  readonly needsDurableCommit?: boolean
  /** The highest feature version that this build supports. Defaults to 1. */
  readonly featureVersionMax?: number
  /** Sets the feature version for all subsequent entries. Also called at startup, before anything is applied. */
  useFeatureVersion?(version: number): void
  /**
   * Returns a 32-bit checksum of the effect of the last `apply`, or of the whole state after it. The value must be the same on all members
   * and across releases. The method runs after every `apply`, so it must be cheap. If absent, members do not compare their states.
   */
  stateDigest?(): number
  /** Transfers the state to peers that cannot catch up from the log. If absent, a new member needs the entire log. */
  readonly transfer?: StateTransfer
}

/** Transfers a state machine's checkpoint to a peer. This is the data of a Raft snapshot (Raft §7). */
export interface StateTransfer {
  /** Pins the latest checkpoint until the source is released. Takes a new checkpoint first if the latest one is below `atLeast`. */
  openSource(atLeast?: Index): Promise<StateSource>
  /**
   * Opens a sink that replaces this node's state. Only one sink may be open at a time. `needsProof` means that the logs could not be
   * compared. The sink must then not destroy anything irreplaceable, unless it finds that the new state continues the old one.
   */
  openSink(options?: { readonly needsProof: boolean }): Promise<StateSink>
  /**
   * Returns whether a state is small, meaning that fsyncs and round trips dominate its transfer time. Many small transfers can run
   * concurrently. Pass `manifest` to check an incoming state, or omit it to check this node's own state. Defaults to false.
   */
  isSmall?(manifest?: Buffer): boolean
  /**
   * How many digests of recent log entries to store with each checkpoint. They help detect an incoming state from a forked history, so set
   * this if the sink cannot detect that by itself. Defaults to 0.
   */
  readonly recentDigestsMax?: number
}

export interface StateSource {
  readonly position: GroupPosition
  /** Describes the contents of the state, so that the receiver can determine what it is missing. */
  readonly manifest: Buffer
  /**
   * Yields the chunks that the receiver is missing. `have` is the receiver's response to the manifest. Chunks are at most 1 MiB, and come
   * in an order that the sink accepts. Can only be iterated once.
   */
  chunks(have: Buffer): AsyncIterable<Buffer>
  release(): void
}

export interface StateSink {
  /** Starts receiving. Returns a description of the verified data that this node already has, such as from an interrupted transfer. */
  begin(manifest: Buffer): Promise<Buffer>
  /** Writes a chunk. Resolves once it is durable enough that a resumed transfer can skip it. */
  write(chunk: Buffer): Promise<void>
  /**
   * Atomically and durably replaces the old state. The state machine neither prepares nor applies entries meanwhile. If the promise
   * rejects, the old state remains in use. Rejects with `ForkedStateError` if the new state lacks changes that were applied here.
   */
  commit(position: GroupPosition): Promise<void>
  /** Abandons the transfer and keeps the old state. Does nothing after a commit. */
  abort(): Promise<void>
}

export interface GroupMessage {
  readonly group: number
  readonly message: Message
}

/** Carries Raft messages between nodes. It may lose messages, and never blocks. */
export interface Transport {
  /** Registers the receiver for all incoming traffic. Called once, before anything is sent. */
  receive(receiver: TransportReceiver): void
  /**
   * Sends the messages from one iteration of the driver's loop to a node. If the send queue is full, messages are dropped and the node is
   * reported as unreachable.
   */
  send(node: string, messages: readonly GroupMessage[]): void
  /** Returns whether this node can currently connect to `node`. Without it, a leader that has lost its active backups keeps leading. */
  reaches?(node: string): boolean
  /** Opens a stream with backpressure to a node, for a state transfer. */
  openStream(node: string, header: Buffer): PeerStream
  close(): Promise<void>
}

export interface TransportReceiver {
  received(node: string, messages: readonly GroupMessage[]): void
  /** Reports that messages to the node were lost, for one group or, if `group` is undefined, for all groups. */
  unreachable(node: string, group: number | undefined): void
  /**
   * Reports that the node's process has exited: its port refused a connection, or it has reconnected with a new incarnation.
   * The report may be wrong, and is repeated if messages from that process may have arrived after it.
   */
  ended(node: string): void
  streamOpened(node: string, header: Buffer, stream: PeerStream): void
  /** Returns whether this node is member `id` of the group. If not, the transport notifies the sender. If absent, any id is accepted. */
  isMember?(group: number, id: MemberId): boolean
}

/** An ordered, bidirectional stream of chunks. */
export interface PeerStream {
  /** Writes a chunk. Resolves when the stream can accept more, and rejects if the stream has failed. */
  write(chunk: Buffer): Promise<void>
  /** Yields incoming chunks until the peer calls `end`. Throws if the stream has failed. */
  [Symbol.asyncIterator](): AsyncIterator<Buffer>
  end(): void
  abort(error: Error): void
}
