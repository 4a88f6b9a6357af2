import type { ConfState, Index, MemberId, Message } from './core/index.js'

/**
 * A node's role in a group. Only primaries vote and lead; backups and secondaries are learners in Raft. A MESSAGING_ONLY member
 * has no log: the leader tells it who the members are.
 */
export type GroupRole = 'PRIMARY' | 'ACTIVE_BACKUP' | 'PASSIVE_BACKUP' | 'SECONDARY' | 'MESSAGING_ONLY'

export interface Member {
  /** Each join gets a new id. Ids are never used again. */
  readonly id: MemberId
  /** The node's name, by which the transport finds it. */
  readonly node: string
  readonly role: GroupRole
  /** 0-255; a healthy member with a higher one gets the leadership after a while. */
  readonly priority: number
}

/** The members of a group at one position of its log; stored with every checkpoint (JSON). */
export interface Membership {
  /** This node's own id in the group. */
  readonly self: MemberId
  readonly conf: ConfState
  readonly members: readonly Member[]
  /** Members of the commit gate. While the configuration is joint, these are still the previous ones. */
  readonly gate?: readonly MemberId[]
  /** Ids of removed members. Messages from them are refused forever. */
  readonly removed?: readonly MemberId[]
  /** Version of the rules of apply in force; absent: 1. */
  readonly rules?: number
  /** The secondaries have the events of all entries up to this index, so primaries may delete them. Absent: none may be deleted. */
  readonly purgeFloor?: number
  /** Identity of the log in which each member stored its votes and confirmed entries, as far as the members have agreed on it. */
  readonly disks?: Readonly<Record<MemberId, number>>
}

/** A position in a group's log, and the configuration in force there. */
export interface GroupPosition {
  readonly index: number
  readonly term: number
  readonly membership?: Membership
  /** Checksum chain over the log up to here, equal on all members. */
  readonly digest?: number
  /** The newest terms, oldest first and without a gap. They identify the history after the log is compacted. */
  readonly terms?: readonly TermStart[]
  /** The digests of the entries right before this one, oldest first (`StateTransfer.recentDigestsMax`). */
  readonly recentDigests?: readonly number[]
  /** Checksum over the effects of the entries up to here. */
  readonly stateDigest?: StateDigestValue
}

/** A term, the index of its first known entry, and the digests of the log from that entry on. */
export type TermStart = readonly [term: number, index: number, ...digests: number[]]

export interface StateDigestValue {
  /** The value covers the entries after this index. Only values with the same start can be compared. */
  readonly since: number
  /** Unsigned 32 bits. */
  readonly value: number
}

/** How far a log is known to reach, and in which term. */
export interface LogHead {
  readonly index: number
  readonly term: number
}

/** Two members disagree about what the group has stored, because a node was restored from an older copy of its disk. */
export interface Fork {
  /**
   * `diverged`: this member has entries that the leader's history lacks, and has stopped. `rolledBack`: it has lost entries that it had
   * acknowledged to the leader, and has stopped. `blockedElection`: the group has no leader, and this member and the peer do not vote for
   * each other.
   */
  readonly kind: 'diverged' | 'rolledBack' | 'blockedElection'
  readonly head: LogHead
  /** Name of the other member's node. */
  readonly peer: string
  /** Its member id. A node that has lost its data joins again with another. */
  readonly peerId: number
  /** As of the detection. */
  readonly peerHead: LogHead
}

export interface CommittedEntry {
  readonly index: number
  readonly term: number
  readonly data: Buffer
}

/** The replicated state of one group. `apply` is deterministic: the same entries give the same state and answers anywhere. */
export interface StateMachine {
  /** Loads the data that `apply` will read. Undefined: everything is in memory. Called right before the entry is applied. */
  prepare(data: Buffer): Promise<void> | undefined
  /** Its result answers the proposer. A throw stops the group on this node. */
  apply(entry: CommittedEntry): unknown
  /** Called after each round of applies. The next round waits for the returned promise. */
  endRound(): Promise<void> | undefined
  /** Told when this node begins to lead the group, and when it no longer does. */
  leads?(isLeader: boolean): void
  /** True while this node refuses proposals because its disk is nearly full. A member that has space should lead then. */
  readonly isShortOfSpace?: boolean
  /**
   * If true, the commit index is fsynced before an entry is applied, so that the next start applies it again without a leader. This costs
   * one more fsync per batch. Otherwise a crash may take the state back to its last checkpoint until a leader is heard.
   */
  readonly needsDurableCommit?: boolean
  /** The newest version of the rules of apply that this build knows; absent: 1. */
  readonly rulesMax?: number
  /** From the next entry on, these rules are in force; also called at the start, before anything is applied. */
  useRules?(version: number): void
  /**
   * A 32-bit checksum of what the last `apply` did, or of the whole state after it. It must be equal on all members, also on those of
   * other releases, and cheap: it is called after each `apply`. Absent: the members do not compare their states.
   */
  stateDigest?(): number
  /** For peers that need more than the log has. Without it, a new member needs the log from its beginning. */
  readonly transfer?: StateTransfer
}

/** Moves a state machine's checkpointed state to a peer. */
export interface StateTransfer {
  /** Pins the newest checkpoint until released; takes a new one when the newest does not contain `atLeast`. */
  openSource(atLeast?: Index): Promise<StateSource>
  /** Opens a sink that replaces this node's state. Only one at a time. */
  openSink(): Promise<StateSink>
  /**
   * True if the transfer of this node's state, or of the one in the manifest, mostly waits for syncs and answers. Many of these run at
   * the same time. Absent: false.
   */
  isSmall?(manifest?: Buffer): boolean
  /**
   * For a state from which a sink cannot tell whether it continues the receiver's own: how many log digests before its position each
   * checkpoint carries instead. Absent: 0.
   */
  readonly recentDigestsMax?: number
}

export interface StateSource {
  readonly position: GroupPosition
  /** Lists the content of the state, so that the receiver can compare it with what it has. */
  readonly manifest: Buffer
  /**
   * The pieces that the receiver lacks, according to `have`, its answer to the manifest. At most 1 MiB each, in an order that the
   * sink accepts. Can be iterated once.
   */
  pieces(have: Buffer): AsyncIterable<Buffer>
  release(): void
}

export interface StateSink {
  /** Returns which data is already here and verified, also from an earlier transfer that was interrupted. */
  begin(manifest: Buffer): Promise<Buffer>
  /** Resolves when the piece is durable enough to be left out after a reconnect. */
  write(piece: Buffer): Promise<void>
  /**
   * Replaces the old state with the new one, at this position, in one synced step. The state machine neither prepares nor applies
   * meanwhile. If the promise rejects, the old state stays in use. Rejects with `ForkedStateError` if the new state does not continue
   * the old one.
   */
  commit(position: GroupPosition): Promise<void>
  /** Keeps the old state. Does nothing after a commit. */
  abort(): Promise<void>
}

export interface GroupMessage {
  readonly group: number
  readonly message: Message
}

/** Carries messages between nodes; may lose them, and never blocks. */
export interface Transport {
  /** Sets the receiver of everything that arrives. Called once, before anything is sent. */
  receive(receiver: TransportReceiver): void
  /**
   * Sends all messages of one round of the driver to a node. Messages that do not fit into the queue are dropped and reported as
   * unreachable.
   */
  send(node: string, messages: readonly GroupMessage[]): void
  /** A stream of pieces to a node, with back-pressure; for state transfers. */
  openStream(node: string, header: Buffer): PeerStream
  close(): Promise<void>
}

export interface TransportReceiver {
  received(node: string, messages: readonly GroupMessage[]): void
  /** Messages to the node were lost: those of this group, or of all groups if it is undefined. */
  unreachable(node: string, group: number | undefined): void
  /** The process of the node is known to have ended (connection refused or reset). */
  ended(node: string): void
  streamOpened(node: string, header: Buffer, stream: PeerStream): void
  /** False: this node is not that member of the group, and the sender of the message is told so. Absent: all messages are accepted. */
  isMember?(group: number, id: MemberId): boolean
}

/** An ordered stream in both directions. */
export interface PeerStream {
  /** Resolves when the stream accepts more. Rejects when the stream broke. */
  write(piece: Buffer): Promise<void>
  /** Ends after the other side's `end`; throws when the stream broke. */
  [Symbol.asyncIterator](): AsyncIterator<Buffer>
  end(): void
  abort(error: Error): void
}
