import t from 'tap'
import { EntryKind, Message, MessageType } from '../../../src/consensus/core/index.js'
import { soleMembership } from '../../../src/consensus/driver/members/membership.js'
import {
  attachDigest,
  attachDisk,
  attachReport,
  digestIn,
  diskIn,
  encodeExclusion,
  encodeMembers,
  exclusionIn,
  membersIn,
  reportIn
} from '../../../src/consensus/driver/messages/extensions.js'

// Nodes of other versions read these fields, so each test states them and does not only read back what it wrote.
const ENVELOPE = { to: 2, from: 1, term: 7 }

function message(type: MessageType, fields: Partial<Message> = {}): Message {
  return Object.assign(new Message(type), fields)
}

t.test('the disk travels in `vote`, but not with appends, heartbeats and snapshots', async t => {
  const response = message(MessageType.appendResponse)
  attachDisk(response, 99)
  t.same(response, message(MessageType.appendResponse, { vote: 99 }))
  t.equal(diskIn(response), 99)
  for (const type of [MessageType.append, MessageType.heartbeat, MessageType.snapshot]) {
    const plain = message(type)
    attachDisk(plain, 99)
    t.same(plain, message(type))
  }
})

t.test('a heartbeat carries the digest, and its response the report', async t => {
  const heartbeat = message(MessageType.heartbeat)
  t.equal(digestIn(heartbeat), undefined)
  attachDigest(heartbeat, { index: 10_000, digest: 5 })
  t.same(heartbeat, message(MessageType.heartbeat, { index: 10_000, context: 5 }))
  t.same(digestIn(heartbeat), { index: 10_000, digest: 5 })

  const response = message(MessageType.heartbeatResponse)
  t.same(reportIn(response), { applied: 0, rules: 1, isDiskStalled: false })
  const report = { applied: 40, rules: 3, isDiskStalled: true }
  attachReport(response, report)
  t.same(response, message(MessageType.heartbeatResponse, { index: 40, context: 3, hint: 1 }))
  t.same(reportIn(response), report)
})

t.test('removal and refusal are rejected pre-votes with `force`', async t => {
  for (const [exclusion, fields] of [
    [{ kind: 'removal', index: 12 }, { index: 12 }],
    [{ kind: 'refusal', disk: 99 }, { hint: 99 }]
  ] as const) {
    const notice = encodeExclusion(ENVELOPE, exclusion)
    t.same(
      notice,
      message(MessageType.preVoteResponse, { ...ENVELOPE, reject: true, force: true, ...fields })
    )
    t.same(exclusionIn(notice), exclusion)
  }
})

t.test('the members travel in an append with `force`', async t => {
  const content = { epoch: 4, members: soleMembership('a').members }
  const notice = encodeMembers(ENVELOPE, content)
  const entries = [{ index: 4, term: 7, kind: EntryKind.confChange }]
  t.has(notice, { ...ENVELOPE, type: MessageType.append, force: true, entries })
  t.same(membersIn(notice), content)
})

t.test('what Raft itself says in these fields is not taken for an addition', async t => {
  const { entries } = encodeMembers(ENVELOPE, { epoch: 4, members: [] })
  for (const plain of [
    message(MessageType.append, { index: 3, entries }),
    message(MessageType.appendResponse, { index: 3, reject: true, hint: 2 }),
    message(MessageType.preVoteResponse, { reject: true }),
    message(MessageType.vote, { index: 3, force: true })
  ]) {
    for (const read of [digestIn, reportIn, exclusionIn, membersIn]) t.equal(read(plain), undefined)
  }
})
