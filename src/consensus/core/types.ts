/** Identifies a member of a group, from 1 to 2^32-1. Ids are never reused: a node that rejoins gets a new one. */
export type MemberId = number
export type Index = number
export type Term = number

/** The placeholder id for "no member", as in no leader or no vote. */
export const NONE: MemberId = 0
/** Pseudo member ids for the recipients of storage requests (`LocalAppendThread` and `LocalApplyThread` in etcd). */
export const APPEND_THREAD: MemberId = -1
export const APPLY_THREAD: MemberId = -2

/** Disables a limit on bytes or entries. */
export const UNLIMITED = Number.MAX_SAFE_INTEGER

/** The type of a log entry. The values are stored in the log: never renumber them. */
export const EntryKind = { normal: 0, confChangeV1: 1, confChange: 2 } as const

export interface Entry {
  readonly index: Index
  readonly term: Term
  /** One of `EntryKind`. */
  readonly kind: number
  readonly data: Buffer
}

/** Raft's persistent state (figure 2). A message that depends on this state is sent only after the state is durable. */
export interface HardState {
  readonly term: Term
  readonly vote: MemberId
  readonly commit: Index
}

/** Volatile state, which is never persisted. */
export interface SoftState {
  readonly leader: MemberId
  readonly role: Role
}

/** The stored form of a group's configuration. `outgoing` is empty unless the configuration is joint. */
export interface ConfState {
  readonly voters: readonly MemberId[]
  readonly outgoing: readonly MemberId[]
  readonly learners: readonly MemberId[]
  /** Outgoing voters that become learners when the group leaves the joint configuration. */
  readonly learnersNext: readonly MemberId[]
  readonly autoLeave: boolean
}

/** Metadata of a snapshot, which replaces the log up to and including `index`. The driver transfers the data separately. */
export interface SnapshotMeta {
  readonly index: Index
  readonly term: Term
  readonly conf: ConfState
}

/** The result of a ReadIndex request. The read is linearizable once `index` has been applied. */
export interface ReadState {
  readonly index: Index
  /** The id that the requester passed to `readIndex`. */
  readonly context: number
}

export const Role = { follower: 0, candidate: 1, leader: 2, preCandidate: 3 } as const
export type Role = (typeof Role)[keyof typeof Role]

export const EMPTY_HARD_STATE: HardState = { term: 0, vote: NONE, commit: 0 }
export const EMPTY_CONF_STATE: ConfState = {
  voters: [],
  outgoing: [],
  learners: [],
  learnersNext: [],
  autoLeave: false
}

/** Returns whether `id` is a voter, an outgoing voter or a learner. */
export function isMember({ voters, outgoing, learners }: ConfState, id: MemberId): boolean {
  return voters.includes(id) || outgoing.includes(id) || learners.includes(id)
}

export function isEmptyHardState({ term, vote, commit }: HardState): boolean {
  return term === 0 && vote === NONE && commit === 0
}

export function sameHardState(a: HardState, b: HardState): boolean {
  return a.term === b.term && a.vote === b.vote && a.commit === b.commit
}

/** Returns the size of an entry in etcd's protobuf encoding, in bytes. */
export function entrySize({ index, term, data }: Entry): number {
  const payload = data.length === 0 ? 0 : 1 + varintSize(data.length) + data.length
  return 4 + varintSize(term) + varintSize(index) + payload
}

/** Returns the total size of the entries' data, in bytes. The limits on uncommitted and in-flight bytes use this measure. */
export function payloadSize(entries: readonly Entry[]): number {
  let bytes = 0
  for (const { data } of entries) bytes += data.length
  return bytes
}

/** Returns the longest prefix of `entries` that fits in `bytesMax`, but at least one entry. */
export function limitSize(entries: readonly Entry[], bytesMax: number): readonly Entry[] {
  if (bytesMax >= UNLIMITED) return entries
  let bytes = 0
  for (let i = 0; i < entries.length; i++) {
    bytes += entrySize(entries[i]!)
    if (bytes > bytesMax && i > 0) return entries.slice(0, i)
  }
  return entries
}

function varintSize(value: number): number {
  let size = 1
  for (let rest = value; rest >= 128; rest = Math.floor(rest / 128)) size++
  return size
}
