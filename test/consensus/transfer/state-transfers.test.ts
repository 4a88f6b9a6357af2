import t from 'tap'
import {
  encodeChunkFrame,
  encodeNumberFrame,
  TransferFrameKind
} from '../../../src/consensus/transfer/frames.js'
import {
  decodeTransferHeader,
  encodeTransferHeader,
  type TransferLimits,
  TransferManager,
  type TransferResult
} from '../../../src/consensus/transfer/index.js'
import { ManualClock, silentLogger } from '../../../src/kernel/index.js'
import { ServerError } from '../../../src/wire/index.js'
import { StreamPair, type StreamPairOptions } from './memory-stream.js'
import { POSITION, SmallSink, SmallSource } from './small-state.js'

const HEADER = { group: 9, from: 1, to: 2, term: 4 }

interface Attempt {
  readonly source: SmallSource
  readonly sink: SmallSink
  readonly pair: StreamPair
  readonly sent: Promise<TransferResult>
  readonly received: Promise<TransferResult>
}

/** Two nodes with a clock that the test controls. */
class Nodes {
  readonly clock = new ManualClock()
  readonly sender: TransferManager
  readonly receiver: TransferManager

  constructor(limits: Partial<TransferLimits> = {}) {
    const options = { clock: this.clock, log: silentLogger, limits }
    this.sender = new TransferManager(options)
    this.receiver = new TransferManager(options)
  }

  attempt(
    source: SmallSource,
    sink: SmallSink,
    {
      group = HEADER.group,
      accept,
      install,
      ...options
    }: StreamPairOptions & {
      group?: number
      accept?: () => Promise<SmallSink>
      install?: (commit: () => Promise<void>) => Promise<void>
    } = {}
  ): Attempt {
    const pair = new StreamPair(options)
    const header = { ...HEADER, group }
    const sent = this.sender.send({ header, source, open: () => pair.a })
    const received = this.receiver.receive({
      header,
      stream: pair.b,
      accept: accept ?? (async () => sink),
      install: install ?? (commit => commit())
    })
    return { source, sink, pair, sent, received }
  }
}

const nextTick = () => new Promise(resolve => setImmediate(resolve))

t.test('a header round-trips through its encoding, and other bytes are not mistaken for one', async t => {
  t.same(decodeTransferHeader(encodeTransferHeader(HEADER)), HEADER)
  t.equal(decodeTransferHeader(Buffer.from('something else, of 24 b.')), undefined)
  t.equal(decodeTransferHeader(Buffer.alloc(0)), undefined)
})

t.test("a state is transferred in full and installed at its position, with the receiver's id", async t => {
  const nodes = new Nodes()
  const { source, sink, sent, received } = nodes.attempt(
    new SmallSource(300, 100, 2_000_000),
    new SmallSink()
  )
  t.match(await sent, { ok: true, chunks: 300, bytes: 30_000, position: POSITION })
  t.match(await received, { ok: true, chunks: 300, bytes: 30_000, position: { index: 120 } })
  t.equal(sink.chunks.length, 300)
  t.equal(sink.manifest?.length, 2_000_000, 'a manifest may be larger than a chunk')
  t.match(sink.committed, { ...POSITION, membership: { ...POSITION.membership, self: 2 } })
  t.equal(source.released, 1)
  t.equal(sink.aborts, 0)
  t.match(nodes.sender.stats, { sending: 0, sentChunks: 300, sentBytes: 30_000, completed: 1 })
  t.match(nodes.receiver.stats, { receiving: 0, receivedChunks: 300, receivedBytes: 30_000, completed: 1 })
})

t.test('the number of chunks in flight never exceeds the window', async t => {
  const nodes = new Nodes({ windowChunks: 5 })
  const sink = new SmallSink()
  let go: () => void = () => {}
  const held = new Promise<void>(resolve => {
    go = resolve
  })
  sink.onWrite = () => held
  const { source, sent } = nodes.attempt(new SmallSource(40), sink, { capacity: 1000 })
  for (let i = 0; i < 20; i++) await nextTick()
  t.equal(nodes.sender.stats.sentChunks, 5)
  t.equal(source.requested, 6, 'one more chunk was read ahead')
  go()
  t.match(await sent, { ok: true, chunks: 40 })
})

t.test(
  'a stream that fails at any frame leaves the old state in place, and the next one sends only the remainder',
  async t => {
    const source = new SmallSource(12)
    const whole = new Nodes().attempt(source, new SmallSink())
    await whole.sent
    for (let breakAt = 0; breakAt < whole.pair.frames; breakAt++) {
      const nodes = new Nodes()
      const sink = new SmallSink()
      const first = nodes.attempt(new SmallSource(12), sink, { breakAt })
      const [sent, received] = await Promise.all([first.sent, first.received])
      // After the commit, only the last frame can be lost.
      const isCommitted = sink.committed !== undefined
      t.match(sent, { ok: false, reason: 'broken' }, `frame ${breakAt}`)
      t.equal(received.ok, isCommitted)
      t.equal(first.source.released, 1)
      if (isCommitted) continue
      const retained = sink.chunks.length
      const second = nodes.attempt(new SmallSource(12), sink)
      t.match(await second.sent, { ok: true, chunks: 12 - retained })
      t.equal(sink.chunks.length, 12)
      t.equal(nodes.sender.stats.failures.broken, 1)
    }
  }
)

t.test('corruption of any frame in transit is detected', async t => {
  for (let number = 1; number <= 5; number++) {
    const change = (frame: Buffer, at: number) => {
      if (at !== number) return frame
      const changed = Buffer.from(frame)
      changed[changed.length - 1]! ^= 0x10
      return changed
    }
    const sink = new SmallSink()
    const { sent, received } = new Nodes().attempt(new SmallSource(3), sink, { change })
    const results = await Promise.all([sent, received])
    t.ok(
      results.some(result => !result.ok && result.reason === 'broken'),
      `frame ${number}`
    )
    t.equal(sink.committed, undefined)
  }
})

t.test('the sender receives the reason when the receiver rejects a state', async t => {
  const nodes = new Nodes()
  const reason = 'this node is not a follower'
  const refuse = async () => {
    throw new ServerError('AXONIQ-10001', reason)
  }
  const accepting = nodes.attempt(new SmallSource(3), new SmallSink(), { accept: refuse })
  t.match(await accepting.sent, { ok: false, reason: 'refused', message: reason })
  t.match(await accepting.received, { ok: false, reason: 'failed', message: reason })
  const installing = nodes.attempt(new SmallSource(3), new SmallSink(), { install: refuse })
  t.match(await installing.sent, { ok: false, reason: 'refused', message: reason })
  t.equal(installing.sink.committed, undefined)
  t.equal(installing.sink.aborts, 1)
  const sink = new SmallSink()
  sink.onWrite = async () => {
    throw new Error('the disk is full')
  }
  const writing = nodes.attempt(new SmallSource(3000, 1000), sink)
  t.match(await writing.sent, { ok: false, reason: 'refused', message: 'the disk is full' })
  t.match(await writing.received, { ok: false, reason: 'failed' })
  t.equal(writing.sink.aborts, 1)
  t.match(nodes.sender.stats.failures, { refused: 3 })
})

t.test('a sender that cannot read its state reports the reason', async t => {
  const source = new SmallSource(3)
  source.chunks = async function* () {
    yield Buffer.alloc(10)
    throw new ServerError('AXONIQ-9000', 'a segment was deleted')
  }
  const { sent, received, sink } = new Nodes().attempt(source, new SmallSink())
  t.match(await sent, { ok: false, reason: 'failed', message: 'a segment was deleted' })
  t.match(await received, { ok: false, reason: 'refused', message: 'a segment was deleted' })
  t.equal(sink.aborts, 1)
  t.equal(source.released, 1)
})

t.test('every wait has a timeout', async t => {
  const limits = { stallMs: 1000, installMs: 5000 }
  const cases: [
    what: string,
    prepare: (attempt: { sink: SmallSink; source: SmallSource }) => object,
    ms: number
  ][] = [
    ['a receiver that does not respond', () => ({ accept: () => new Promise<SmallSink>(() => {}) }), 5001],
    [
      'a receiver that hangs while writing a chunk',
      ({ sink }) => {
        sink.onWrite = () => new Promise(() => {})
        return {}
      },
      1001
    ],
    ['an installation that hangs', () => ({ install: () => new Promise<void>(() => {}) }), 5001],
    [
      'a sender that reads nothing',
      ({ source }) => {
        source.chunks = async function* () {
          await new Promise(() => {})
          yield Buffer.alloc(1)
        }
        return {}
      },
      1001
    ]
  ]
  for (const [what, prepare, ms] of cases) {
    const nodes = new Nodes(limits)
    const sink = new SmallSink()
    const source = new SmallSource(100)
    const { sent } = nodes.attempt(source, sink, prepare({ sink, source }))
    for (let i = 0; i < 20; i++) await nextTick()
    nodes.clock.advance(ms - 2)
    await nextTick()
    t.equal(nodes.sender.stats.sending, 1, `${what}: the sender is still waiting`)
    nodes.clock.advance(2)
    t.match(await sent, { ok: false, reason: 'timeout' }, what)
    t.equal(source.released, 1)
  }
})

t.test('a transfer to a peer that reads nothing is aborted', async t => {
  const nodes = new Nodes({ stallMs: 1000 })
  const sink = new SmallSink()
  const attempt = nodes.attempt(new SmallSource(100), sink, { capacity: 3 })
  while (sink.chunks.length < 20) await Promise.resolve()
  attempt.pair.b.paused = true
  for (let i = 0; i < 20; i++) await nextTick()
  nodes.clock.advance(1001)
  t.match(await attempt.sent, { ok: false, reason: 'timeout' })
  t.match(await attempt.received, { ok: false })
})

t.test('at most two states are sent, and one received, concurrently', async t => {
  const nodes = new Nodes()
  const wait = () => new Promise<SmallSink>(() => {})
  const first = nodes.attempt(new SmallSource(3), new SmallSink(), { accept: wait })
  const second = nodes.attempt(new SmallSource(3), new SmallSink(), { group: 10 })
  t.match(await second.received, { ok: false, reason: 'busy' }, 'one state is already being received')
  t.match(await second.sent, { ok: false, reason: 'refused', message: /at most at a time/ })
  const silent = () => new StreamPair()
  const request = (source: SmallSource) => ({ header: HEADER, source, open: () => silent().a })
  const third = nodes.sender.send(request(new SmallSource(3)))
  const fourth = new SmallSource(3)
  t.match(await nodes.sender.send(request(fourth)), { ok: false, reason: 'busy' })
  t.equal(fourth.released, 1)
  t.equal(nodes.sender.stats.failures.busy, 1)
  await nodes.sender.close()
  t.match(await first.sent, { ok: false, reason: 'broken', message: /shutting down/ })
  t.match(await third, { ok: false, reason: 'broken' })
})

t.test('the log index of a state that is being sent is pinned', async t => {
  const nodes = new Nodes()
  t.equal(nodes.sender.pinnedIndex(9), undefined)
  const { sent, pair } = nodes.attempt(new SmallSource(3), new SmallSink(), {
    accept: () => new Promise(() => {})
  })
  t.equal(nodes.sender.pinnedIndex(9), 120)
  t.equal(nodes.sender.pinnedIndex(8), undefined)
  pair.break(new Error('gone'))
  await sent
  t.equal(nodes.sender.pinnedIndex(9), undefined)
})

t.test("the rate limit applies to all of a node's streams combined", async t => {
  const nodes = new Nodes({ bytesPerSecondMax: 1000, stallMs: 1e9, installMs: 1e9, inMax: 2 })
  const attempts = [1, 2].map(group => nodes.attempt(new SmallSource(20, 100), new SmallSink(), { group }))
  const sentAfter: number[] = []
  for (let second = 0; second < 5; second++) {
    for (let i = 0; i < 50; i++) await nextTick()
    sentAfter.push(nodes.sender.stats.sentBytes)
    for (let i = 0; i < 10; i++) {
      nodes.clock.advance(100)
      for (let k = 0; k < 5; k++) await nextTick()
    }
  }
  for (const attempt of attempts) t.match(await attempt.sent, { ok: true })
  t.ok(sentAfter[0]! <= 1200, `${sentAfter[0]} in the initial burst`)
  for (let i = 1; i < sentAfter.length; i++) {
    const rate = sentAfter[i]! - sentAfter[i - 1]!
    t.ok(rate <= 1200, `${rate} bytes in second ${i}`)
  }
  t.equal(nodes.sender.stats.sentBytes, 4000)
})

t.test('closing aborts all streams, but waits for an installation in progress', async t => {
  const nodes = new Nodes()
  let finish: () => void = () => {}
  const sink = new SmallSink()
  const installing = new Promise<void>(resolve => {
    finish = resolve
  })
  const { received } = nodes.attempt(new SmallSource(3), sink, {
    install: async commit => {
      await installing
      await commit()
    }
  })
  for (let i = 0; i < 20; i++) await nextTick()
  let isClosed = false
  const closing = nodes.receiver.close().then(() => {
    isClosed = true
  })
  for (let i = 0; i < 5; i++) await nextTick()
  t.equal(isClosed, false)
  finish()
  await closing
  t.match(await received, { ok: true })
  t.ok(sink.committed)
  const late = nodes.attempt(new SmallSource(3), new SmallSink())
  t.match(await late.received, { ok: false, reason: 'busy' })
  t.match(await late.sent, { ok: false, reason: 'refused' })
})

t.test('a frame that is out of sequence aborts the transfer, and nothing is installed', async t => {
  const cases = [
    [
      TransferFrameKind.begin,
      encodeNumberFrame(TransferFrameKind.end),
      'received',
      /unexpected frame of kind 4/
    ],
    [
      TransferFrameKind.chunk,
      encodeChunkFrame({ number: 2, bytes: Buffer.of(1) }),
      'received',
      /Chunk 2 .* out of order/
    ],
    [
      TransferFrameKind.end,
      encodeNumberFrame(TransferFrameKind.end, 2),
      'received',
      /unexpected frame of kind 4/
    ],
    [
      TransferFrameKind.ack,
      encodeNumberFrame(TransferFrameKind.ack, 4),
      'sent',
      /acknowledged chunk 4 out of sequence/
    ]
  ] as const
  for (const [kind, replacement, side, message] of cases) {
    const change = (frame: Buffer) => (frame[0] === kind ? replacement : frame)
    const attempt = new Nodes().attempt(new SmallSource(3), new SmallSink(), { change })
    await Promise.all([attempt.sent, attempt.received])
    t.match(await attempt[side], { ok: false, reason: 'broken', message })
    t.equal(attempt.sink.committed, undefined)
  }
})
