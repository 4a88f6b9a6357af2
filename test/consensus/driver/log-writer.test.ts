import t from 'tap'
import { type Entry, Message, MessageType } from '../../../src/consensus/core/index.js'
import { LogWriter, type LogWriterClient } from '../../../src/consensus/driver/log/log-writer.js'
import { StorageFullError } from '../../../src/storage/index.js'
import { HeldLog } from './held-log.js'

const hard = (term: number, commit = 0) => ({ term, vote: 1, commit })
const entries = (from: number, to: number, term: number): Entry[] =>
  Array.from({ length: to - from + 1 }, (_, i) => ({
    index: from + i,
    term,
    kind: 0,
    data: Buffer.from('x')
  }))
const response = (index: number) => {
  const message = new Message(MessageType.appendResponse, 1, 1)
  message.index = index
  return message
}

class Group implements LogWriterClient {
  readonly events: string[] = []

  constructor(readonly id: number) {}

  stored(responses: readonly Message[]): void {
    this.events.push(`stored ${responses.map(({ index }) => index)}`)
  }

  diskFull(error: Error): void {
    this.events.push(`disk full: ${error.message}`)
  }

  fail(reason: string): void {
    this.events.push(`failed: ${reason}`)
  }
}

function writer() {
  const log = new HeldLog()
  log.hold()
  const retries: number[] = []
  let ended = 0
  let nowMs = 0
  const subject = new LogWriter({
    log,
    now: () => nowMs,
    ended: () => {
      ended++
      subject.submit()
    },
    retryLater: () => retries.push(nowMs)
  })
  return {
    log,
    subject,
    retries,
    pass: (ms: number) => {
      nowMs += ms
    },
    ended: () => ended
  }
}

const settled = () => new Promise(resolve => setImmediate(resolve))

t.test(
  'one write is in flight while the next batch fills, and later entries overwrite earlier ones in it',
  async t => {
    const { subject, log, pass } = writer()
    const group = new Group(1)
    subject.write(group, hard(1), { entries: entries(1, 1, 1), responses: [response(1)] })
    subject.submit()
    subject.write(group, hard(1), { entries: entries(2, 4, 1), responses: [response(4)] })
    subject.write(group, hard(2), { entries: entries(3, 3, 2), responses: [response(3)] })
    subject.submit()
    pass(7)
    t.equal(subject.writingMs, 7)
    t.equal(log.held, 1)
    t.same(group.events, [])
    log.releaseWrites()
    await settled()
    t.same(group.events, ['stored 1'])
    const [append] = log.appends[1]!
    t.same(
      append!.entries.map(({ index, term }) => `${index}/${term}`),
      ['2/1', '3/2']
    )
    t.same(append!.hardState, hard(2))
    log.releaseWrites()
    await settled()
    t.same(group.events, ['stored 1', 'stored 4,3'])
    t.equal(subject.hasPending(group), false)
  }
)

t.test("a response without a write waits for its group's latest write", async t => {
  const { subject, log } = writer()
  const group = new Group(1)
  t.equal(subject.joinPending(group, [response(9)]), false, 'no write is pending')
  subject.write(group, hard(1), { entries: entries(1, 1, 1), responses: [] })
  subject.submit()
  t.equal(subject.joinPending(group, [response(5)]), true)
  subject.write(group, hard(1), { entries: entries(2, 2, 1), responses: [] })
  t.equal(subject.joinPending(group, [response(6)]), true)
  t.equal(subject.joinPending(new Group(2), [response(7)]), false)
  log.releaseWrites()
  await settled()
  t.same(group.events, ['stored 5'])
  log.releaseWrites()
  await settled()
  t.same(group.events, ['stored 5', 'stored 6'])
})

t.test(
  'a batch that fails on a full disk sends no responses, and is retried ahead of later writes',
  async t => {
    const { subject, log, retries } = writer()
    const group = new Group(1)
    subject.write(group, hard(1), { entries: entries(1, 3, 1), responses: [response(3)] })
    subject.submit()
    subject.write(group, hard(2), { entries: entries(3, 4, 2), responses: [response(4)] })
    log.refuse(new StorageFullError('full'))
    await settled()
    t.same(group.events, ['disk full: full'])
    t.equal(subject.refusal!.message, 'full')
    t.equal(log.held, 0, 'not before the retry')
    t.equal(retries.length, 1)
    subject.retry()
    t.same(
      log.appends[1]![0]!.entries.map(({ index, term }) => `${index}/${term}`),
      ['1/1', '2/1', '3/2', '4/2']
    )
    log.releaseWrites()
    await settled()
    t.same(group.events, ['disk full: full', 'stored 3,4'])
    t.equal(subject.refusal, undefined)
  }
)

t.test('any other failure stops the groups in the batch', async t => {
  const { subject, log, ended } = writer()
  const groups = [new Group(1), new Group(2), new Group(3)] as const
  for (const group of groups.slice(0, 2))
    subject.write(group, hard(1), { entries: entries(1, 1, 1), responses: [] })
  subject.submit()
  subject.write(groups[2], hard(1), { entries: entries(1, 1, 1), responses: [] })
  log.refuse(new Error('gone'))
  await settled()
  t.same(groups[0].events, ['failed: its log cannot be written: gone'])
  t.same(groups[1].events, groups[0].events)
  t.equal(ended(), 1)
  log.releaseWrites()
  await settled()
  t.same(groups[2].events, ['stored '])
})

t.test("a forgotten group's entries are not written and its responses are not delivered", async t => {
  const { subject, log } = writer()
  const group = new Group(1)
  subject.write(group, hard(1), { entries: entries(1, 1, 1), responses: [response(1)] })
  subject.submit()
  subject.write(group, hard(1), { entries: entries(2, 2, 1), responses: [response(2)] })
  subject.forget(group)
  log.releaseWrites()
  await settled()
  t.same(group.events, [])
  t.equal(log.appends.length, 1)
})

t.test("a forgotten group's entries do not count towards the next batch", async t => {
  const { subject, log } = writer()
  const gone = new Group(1)
  subject.write(gone, hard(1), { entries: entries(1, 1, 1), responses: [] })
  subject.submit()
  subject.write(gone, hard(1), { entries: entries(2, 9, 1), responses: [] })
  subject.forget(gone)
  log.releaseWrites()
  await settled()
  t.equal(subject.hasPending(gone), false)
  t.equal(subject.fillingBytes, 0)
})

t.test("a group that is forgotten while the disk is full does not block other groups' writes", async t => {
  const { subject, log } = writer()
  const gone = new Group(1)
  subject.write(gone, hard(1), { entries: entries(1, 1, 1), responses: [] })
  subject.submit()
  log.refuse(new StorageFullError('full'))
  await settled()
  t.equal(subject.refusal!.message, 'full')
  subject.forget(gone)
  subject.retry()
  t.equal(subject.refusal, undefined)
})
