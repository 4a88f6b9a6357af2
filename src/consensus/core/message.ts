import { type Entry, type Index, type MemberId, NONE, type SnapshotMeta, type Term } from './types.js'

/** The message types, numbered as in etcd. The values are part of the peer protocol: never renumber them. */
export const MessageType = {
  hup: 0,
  beat: 1,
  propose: 2,
  append: 3,
  appendResponse: 4,
  vote: 5,
  voteResponse: 6,
  snapshot: 7,
  heartbeat: 8,
  heartbeatResponse: 9,
  unreachable: 10,
  snapshotStatus: 11,
  checkQuorum: 12,
  transferLeader: 13,
  timeoutNow: 14,
  readIndex: 15,
  readIndexResponse: 16,
  preVote: 17,
  preVoteResponse: 18,
  storageAppend: 19,
  storageAppendResponse: 20,
  storageApply: 21,
  storageApplyResponse: 22,
  forgetLeader: 23,
  // Exchanged between drivers and never passed to the core.
  forkNotice: 24,
  stateDigest: 25
} as const
export type MessageType = (typeof MessageType)[keyof typeof MessageType]

export const NO_ENTRIES: readonly Entry[] = []
export const NO_MESSAGES: readonly Message[] = []

/** A Raft message. All types share one shape, with every field initialized, so that the hot path stays monomorphic. */
export class Message {
  term: Term = 0
  logTerm: Term = 0
  index: Index = 0
  commit: Index = 0
  vote: MemberId = NONE
  reject = false
  /** In a rejected append response: the highest index at which the logs may match. `logTerm` is the term at that index. */
  hint: Index = 0
  /** In heartbeats and their responses: the number of the heartbeat round. The leader uses it to match responses to pending reads. */
  readSequence = 0
  /** In ReadIndex requests and responses: an id chosen by the requester. */
  context = 0
  /** In vote requests: whether the campaign is part of a leadership transfer, which overrides the leader's lease. */
  force = false
  /** In vote requests and rejections: the sender's commit index, and the term of that entry. */
  voteCommit: Index = 0
  voteCommitTerm: Term = 0
  entries: readonly Entry[] = NO_ENTRIES
  snapshot: SnapshotMeta | undefined = undefined
  /** In storage requests: the messages to deliver once the request has completed. */
  responses: readonly Message[] = NO_MESSAGES

  constructor(
    readonly type: MessageType,
    public to: MemberId = NONE,
    public from: MemberId = NONE
  ) {}
}

const LOCAL: ReadonlySet<number> = new Set([
  MessageType.hup,
  MessageType.beat,
  MessageType.unreachable,
  MessageType.snapshotStatus,
  MessageType.checkQuorum,
  MessageType.storageAppend,
  MessageType.storageAppendResponse,
  MessageType.storageApply,
  MessageType.storageApplyResponse,
  MessageType.forgetLeader
])

const RESPONSES: ReadonlySet<number> = new Set([
  MessageType.appendResponse,
  MessageType.voteResponse,
  MessageType.heartbeatResponse,
  MessageType.unreachable,
  MessageType.readIndexResponse,
  MessageType.preVoteResponse,
  MessageType.storageAppendResponse,
  MessageType.storageApplyResponse
])

/** Returns whether messages of this type are local to a node and never cross the network. */
export function isLocal(type: MessageType): boolean {
  return LOCAL.has(type)
}

export function isResponse(type: MessageType): boolean {
  return RESPONSES.has(type)
}

export function isVoteRequest(type: MessageType): boolean {
  return type === MessageType.vote || type === MessageType.preVote
}

/** Returns whether messages of this type acknowledge durable state, and must therefore wait for the write that stores it. */
export function requiresDurableState(type: MessageType): boolean {
  return (
    type === MessageType.appendResponse ||
    type === MessageType.voteResponse ||
    type === MessageType.preVoteResponse
  )
}
