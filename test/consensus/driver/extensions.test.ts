import t from 'tap'
import { EntryKind, Message, MessageType } from '../../../src/consensus/core/index.js'
import { singleNodeMembership } from '../../../src/consensus/driver/members/membership.js'
import {
  attachDiskIdentity,
  attachHeartbeatReport,
  attachLogDigest,
  decodeExclusion,
  decodeMembersNotice,
  decodeStateDigest,
  encodeExclusion,
  encodeMembersNotice,
  encodeStateDigest,
  type LogWithDigests,
  readDiskIdentity,
  readHeartbeatReport
} from '../../../src/consensus/driver/messages/extensions.js'

// Other versions read these fields, so each test asserts their values instead of only checking a round trip.
const ENVELOPE = { to: 2, from: 1, term: 7 }

function message(type: MessageType, fields: Partial<Message> = {}): Message {
  return Object.assign(new Message(type), fields)
}

t.test('the disk identity is sent in `vote`, except in appends, heartbeats and snapshots', async t => {
  const response = message(MessageType.appendResponse)
  attachDiskIdentity(response, 99)
  t.same(response, message(MessageType.appendResponse, { vote: 99 }))
  t.equal(readDiskIdentity(response), 99)
  for (const type of [MessageType.append, MessageType.heartbeat, MessageType.snapshot]) {
    const plain = message(type)
    attachDiskIdentity(plain, 99)
    t.same(plain, message(type))
  }
})

t.test(
  'an acknowledgement carries the digest and term, unless a later leader may have overwritten the entry',
  async t => {
    const log = { core: { raft: { term: 7 } }, history: { digestAt: () => 5 }, termAt: () => 6 }
    for (const [term, added] of [
      [7, { context: 5, logTerm: 6 }],
      [6, {}]
    ] as const) {
      const response = message(MessageType.appendResponse, { term, index: 3 })
      attachLogDigest(response, log as unknown as LogWithDigests)
      t.strictSame(response, message(MessageType.appendResponse, { term, index: 3, ...added }))
    }
  }
)

t.test('the state digest is sent in a dedicated message', async t => {
  const digest = { index: 40, since: 3, value: 5 }
  const sent = encodeStateDigest(ENVELOPE, digest)
  t.same(sent, message(MessageType.stateDigest, { ...ENVELOPE, index: 40, hint: 3, context: 5 }))
  t.same(decodeStateDigest(sent), digest)
})

t.test('a heartbeat response carries the report', async t => {
  const response = message(MessageType.heartbeatResponse)
  const report = { applied: 40, featureVersionMax: 3, isDiskStalled: true, ledGroups: 5 }
  attachHeartbeatReport(response, report)
  t.same(response, message(MessageType.heartbeatResponse, { index: 40, context: 3, hint: 1, commit: 6 }))
  t.same(readHeartbeatReport(response), report)
})

t.test('removal and disk mismatch notices are rejected pre-votes with `force`', async t => {
  for (const [exclusion, fields] of [
    [{ kind: 'removal', index: 12 }, { index: 12 }],
    [{ kind: 'diskMismatch', disk: 99 }, { hint: 99 }]
  ] as const) {
    const notice = encodeExclusion(ENVELOPE, exclusion)
    t.same(
      notice,
      message(MessageType.preVoteResponse, { ...ENVELOPE, reject: true, force: true, ...fields })
    )
    t.same(decodeExclusion(notice), exclusion)
  }
})

t.test('a members notice is an append with `force`', async t => {
  const content = { epoch: 4, members: singleNodeMembership('a').members }
  const notice = encodeMembersNotice(ENVELOPE, content)
  const entries = [{ index: 4, term: 7, kind: EntryKind.confChange }]
  t.has(notice, { ...ENVELOPE, type: MessageType.append, force: true, entries })
  t.same(decodeMembersNotice(notice), content)
})

t.test("Raft's own use of these fields is not mistaken for an extension", async t => {
  const { entries } = encodeMembersNotice(ENVELOPE, { epoch: 4, members: [] })
  for (const plain of [
    message(MessageType.append, { index: 3, entries }),
    message(MessageType.appendResponse, { index: 3, reject: true, hint: 2 }),
    message(MessageType.preVoteResponse, { reject: true }),
    message(MessageType.vote, { index: 3, force: true })
  ]) {
    for (const read of [decodeStateDigest, readHeartbeatReport, decodeExclusion, decodeMembersNotice])
      t.equal(read(plain), undefined)
  }
})
