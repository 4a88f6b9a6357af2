import assert from 'node:assert'
import { gzipSync } from 'node:zlib'
import * as fc from 'fast-check'
import t from 'tap'
import { AdmissionControl, unlimitedReservation } from '../../../../src/kernel/index.js'
import type { GrpcStatusError } from '../../../../src/wire/grpc/index.js'
import { MessageDeframer } from '../../../../src/wire/http2/index.js'
import { unauthenticatedOwner } from '../../../../src/wire/index.js'
import { exhaust, testOwner } from '../../../support/admission.js'
import { liveBytes } from '../../../support/live-memory.js'
import { manualScheduler, unhurriedScheduler } from '../../../support/scheduler.js'

const scheduler = unhurriedScheduler()

class Sink {
  readonly messages: Buffer[] = []
  readonly faults: GrpcStatusError[] = []
  ends = 0
  onMessageHook: () => void = () => {}

  onMessage(message: Buffer): void {
    this.messages.push(message)
    this.onMessageHook()
  }

  onComplete(): void {
    this.ends++
  }

  onError(fault: GrpcStatusError): void {
    this.faults.push(fault)
  }
}

function frame(message: Buffer): Buffer {
  const prefix = Buffer.alloc(5)
  prefix.writeUInt32BE(message.length, 1)
  return Buffer.concat([prefix, message])
}

function feed(deframer: MessageDeframer, bytes: Buffer, sizes: readonly number[]): void {
  for (let at = 0, index = 0; at < bytes.length; index++) {
    const size = sizes.length === 0 ? bytes.length : sizes[index % sizes.length]!
    const end = Math.min(at + size, bytes.length)
    deframer.push(bytes, at, end)
    at = end
  }
  deframer.end()
}

const messages = fc.array(
  fc.uint8Array({ maxLength: 300 }).map(bytes => Buffer.from(bytes)),
  { maxLength: 30 }
)

t.test('passes oversize messages to a reader without buffering them, however the input is split', async t => {
  const property = fc.property(
    messages,
    fc.array(fc.integer({ min: 1, max: 400 }), { maxLength: 5 }),
    fc.boolean(),
    (sent, sizes, isPaused) => {
      const sink = new Sink()
      const onOversize = () => {
        const chunks: Buffer[] = []
        return {
          push: (chunk: Buffer) => chunks.push(chunk),
          end: () => sink.onMessage(Buffer.concat(chunks))
        }
      }
      const deframer = new MessageDeframer(
        Object.assign(sink, { onOversize }),
        { scheduler, messageBytesMax: 6 },
        'identity',
        unlimitedReservation()
      )
      if (isPaused) sink.onMessageHook = () => deframer.pause()
      feed(deframer, Buffer.concat(sent.map(frame)), sizes)
      for (const _ of sent) deframer.resume()
      assert.deepStrictEqual([sink.messages, sink.faults, sink.ends], [sent, [], 1])
    }
  )
  t.doesNotThrow(() => fc.assert(property))
})

t.test(
  'delivers the same messages regardless of how the input is split and when reading is paused',
  async t => {
    await fc.assert(
      fc.asyncProperty(
        messages,
        fc.array(fc.integer({ min: 1, max: 400 }), { maxLength: 5 }),
        fc.nat(3),
        async (sent, sizes, pauseEvery) => {
          const sink = new Sink()
          const deframer = new MessageDeframer(
            sink,
            { scheduler, messageBytesMax: 300 },
            'identity',
            unlimitedReservation()
          )
          sink.onMessageHook = () => {
            if (pauseEvery === 0 || sink.messages.length % pauseEvery !== 0) return
            deframer.pause()
            setImmediate(() => deframer.resume())
          }
          feed(deframer, Buffer.concat(sent.map(frame)), sizes)
          for (let step = 0; sink.ends === 0 && step < 2000; step++)
            await new Promise(resolve => setImmediate(resolve))
          assert.deepStrictEqual(sink.messages, sent)
          assert.equal(sink.ends, 1)
          assert.equal(sink.faults.length, 0)
        }
      ),
      { numRuns: 300 }
    )
    t.pass('for all messages and splits')
  }
)

t.test('a message that arrives byte by byte is cheap to reassemble', t => {
  const sink = new Sink()
  const deframer = new MessageDeframer(
    sink,
    { scheduler, messageBytesMax: 100_000 },
    'identity',
    unlimitedReservation()
  )
  const message = Buffer.from(Array.from({ length: 100_000 }, (_, index) => index % 251))
  const bytes = frame(message)
  const last = bytes.length - 1
  const startMs = performance.now()
  for (let at = 0; at < last; at++) deframer.push(bytes, at, at + 1)
  const takenMs = performance.now()
  deframer.push(bytes, last, last + 1)
  t.ok(performance.now() - takenMs < takenMs - startMs)
  t.strictSame(sink.messages, [message])
  t.end()
})

t.test('random bytes yield messages followed by exactly one error or completion', t => {
  fc.assert(
    fc.property(fc.uint8Array({ maxLength: 100 }), fc.integer({ min: 1, max: 100 }), (bytes, size) => {
      const sink = new Sink()
      feed(
        new MessageDeframer(sink, { scheduler, messageBytesMax: 50 }, 'gzip', unlimitedReservation()),
        Buffer.from(bytes),
        [size]
      )
      assert.equal(sink.ends + sink.faults.length, 1)
    }),
    { numRuns: 1000 }
  )
  t.pass('for all inputs')
  t.end()
})

t.test('spreads decompression over event loop iterations, and keeps the order of the messages', async t => {
  const sink = new Sink()
  const { scheduler, clock, iterate } = manualScheduler()
  sink.onMessageHook = () => clock.advance(5)
  const large = (fill: number) => frame(gzipSync(Buffer.alloc(3_000_000, fill))).fill(1, 0, 1)
  feed(
    new MessageDeframer(sink, { scheduler, messageBytesMax: 4_000_000 }, 'gzip', unlimitedReservation()),
    Buffer.concat([large(1), large(2), large(3), frame(Buffer.of(4)), large(5), large(6)]),
    [1000]
  )
  t.equal(sink.messages.length, 2)
  while (sink.ends + sink.faults.length === 0) t.ok((await iterate()) <= 15)
  t.same(
    sink.messages.map(([first]) => first),
    [1, 2, 3, 4, 5, 6]
  )
  t.same([sink.ends, sink.faults], [1, []])
})

t.test('waiting for a turn fails a call at its memory limit only if it is unauthenticated', async t => {
  const message = frame(gzipSync(Buffer.alloc(10_000), { level: 0 })).fill(1, 0, 1)
  for (const [owner, expected] of [
    [testOwner(), [10, 0]],
    [unauthenticatedOwner('a'), [0, 1]]
  ] as const) {
    const sink = new Sink()
    const { scheduler, clock, iterate } = manualScheduler()
    scheduler.run('other', () => clock.advance(10))
    const memory = new AdmissionControl().memory.reserve(owner)
    exhaust(memory)
    const deframer = new MessageDeframer(sink, { scheduler, messageBytesMax: 10_100 }, 'gzip', memory)
    feed(deframer, Buffer.concat(Array(10).fill(message)), [message.length])
    await iterate()
    t.same([sink.messages.length, sink.faults.length], expected)
  }
})

t.test('an incomplete message does not pin the read buffer', async t => {
  for (const length of [2, 16_384]) {
    const sink = new Sink()
    const deframer = new MessageDeframer(
      sink,
      { scheduler, messageBytesMax: 20_000 },
      'identity',
      unlimitedReservation()
    )
    const message = Buffer.alloc(20_000, 7)
    const bytes = frame(message)
    const readBuffer = Buffer.alloc(65_536, bytes)
    deframer.push(readBuffer, 0, length)
    // This would corrupt the message if the deframer had kept a view.
    readBuffer.fill(0xff)
    deframer.push(bytes, length, bytes.length)
    t.ok(sink.messages[0]?.equals(message), `${length} bytes`)
  }
})

t.test('the first byte of the next message does not pin the buffers of the previous one', async t => {
  const bytes = Buffer.concat([frame(Buffer.alloc(24_500)), Buffer.of(0)])
  const sink = { onMessage() {}, onComplete() {}, onError() {} }
  const memory = unlimitedReservation()
  const before = await liveBytes()
  const deframers = Array.from({ length: 1000 }, () => {
    const deframer = new MessageDeframer(sink, { scheduler, messageBytesMax: 100_000 }, 'identity', memory)
    for (const [from, to] of [
      [0, 10],
      [10, 8190],
      [8190, bytes.length]
    ] as const)
      deframer.push(bytes, from, to)
    return deframer
  })
  t.ok((await liveBytes()) - before < 4096 * deframers.length)
})
