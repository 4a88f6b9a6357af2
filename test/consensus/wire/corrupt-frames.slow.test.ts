import * as fc from 'fast-check'
import t from 'tap'
import { Message, MessageType } from '../../../src/consensus/core/message.js'
import type { GroupMessage } from '../../../src/consensus/ports.js'
import { FrameAssembler, packFrames } from '../../../src/consensus/wire/index.js'
import { writeRecord } from '../../../src/consensus/wire/message-record.js'
import { FRAME_MESSAGES_MAX, FrameSection } from '../../../src/consensus/wire/pack-frames.js'
import { beginFrame } from '../../../src/peers/frames/index.js'
import {
  decodeHello,
  decodeMemberNotFound,
  decodeWelcome,
  encodeWelcome,
  FrameKind,
  MalformedFrameError,
  parseFrameHeader
} from '../../../src/peers/index.js'
import { anyHeartbeat, anyMessage, appendOf, repack, unpack } from './frames.js'

const runs = { numRuns: process.env.CI_FULL === '1' ? 50_000 : 3000 }

t.test('random bytes either decode to valid messages or are rejected with the expected error', t => {
  const head = fc.constantFrom([0x10, 4], [0x10, 5], [0x10, 1], [0x10, 2], [0x10, 3], [])
  fc.assert(
    fc.property(head, fc.uint8Array({ maxLength: 200 }), (start, bytes) => {
      decodeAny(Buffer.from([...start, ...bytes]))
    }),
    runs
  )
  t.end()
})

t.test('a corrupt frame is either rejected or decodes to values that are all within bounds', t => {
  const change = fc.tuple(fc.nat(), fc.nat(255))
  const messages = fc.array(fc.oneof(anyMessage, anyHeartbeat), { minLength: 1, maxLength: 4 })
  let refused = 0
  fc.assert(
    fc.property(messages, fc.array(change, { minLength: 1, maxLength: 3 }), (sent, changes) => {
      for (const frame of packFrames(sent)) {
        const changed = Buffer.from(frame)
        for (const [at, byte] of changes) changed[at % changed.length] = byte
        if (!decodeAny(changed)) refused++
      }
    }),
    runs
  )
  t.ok(refused > 100, `${refused} rejected`)
  t.end()
})

t.test('a truncated frame is rejected at every length', t => {
  fc.assert(
    fc.property(anyMessage, fc.nat(), (message, at) => {
      const [frame] = [...packFrames([message])] as [Buffer]
      // A frame may be empty after its two header bytes.
      const length = at % frame.length
      if (length !== 2) t.throws(() => unpackStrict(frame.subarray(0, length)), MalformedFrameError)
    }),
    { numRuns: 500 }
  )
  t.end()
})

t.test('data added by a newer version is skipped', t => {
  const sent = appendOf(5, 9, Buffer.from('payload'))
  const [frame] = [...packFrames([sent])] as [Buffer]
  const later = Buffer.from(frame)
  later[0] = 0x1f
  t.strictSame(unpack([later]), [sent], 'a higher minor version')
  const section = Buffer.from([9, 0, 0, 0, 3, 1, 2, 3])
  t.strictSame(unpack([Buffer.concat([frame, section])]), [sent], 'an unknown section')
  t.strictSame(unpack([withLongerRecord(frame)]), [sent], 'fields after the known ones')
  const welcome = Buffer.concat([encodeWelcome({ node: 'b', incarnation: 7 }), Buffer.from([1, 2])])
  t.match(decodeWelcome(parseFrameHeader(welcome).body), { node: 'b', incarnation: 7 }, 'a longer handshake')
  t.end()
})

t.test('a message of an unknown type is skipped and counted', t => {
  const writer = beginFrame(FrameKind.messages, 64)
  writer.u8(FrameSection.records)
  writer.setU32(writer.skip(4), 4 + 3)
  writer.setU32(writer.skip(4), 3)
  for (const byte of [99, 1, 2]) writer.u8(byte)
  const assembler = new FrameAssembler({ messageBytesMax: 1000 })
  t.strictSame(unpack([writer.finish()], assembler), [])
  t.end()
})

t.test('a local message type is rejected when it comes from a peer', t => {
  const [frame] = [...packFrames([{ group: 1, message: new Message(MessageType.timeoutNow, 2, 1) }])] as [
    Buffer
  ]
  const type = frame.indexOf(MessageType.timeoutNow, 11)
  for (const local of [0, 1, 10, 11, 12, 19, 20, 21, 22, 23]) {
    const changed = Buffer.from(frame)
    changed[type] = local
    t.throws(() => unpack([changed]), MalformedFrameError, `type ${local}`)
  }
  t.end()
})

t.test('a heartbeat with an out-of-range disk identity is rejected', t => {
  const message = Object.assign(new Message(MessageType.heartbeatResponse, 1, 2), { vote: 2 ** 32 })
  const [frame] = [...packFrames([{ group: 1, message }])] as [Buffer]
  t.throws(() => unpackStrict(frame), MalformedFrameError)
  t.end()
})

t.test('a small frame cannot make the receiver allocate a large amount of memory', t => {
  const rows = beginFrame(FrameKind.messages, 64)
  rows.u8(FrameSection.heartbeats)
  rows.setU32(rows.skip(4), 4)
  rows.varint(200_000_000)
  t.throws(() => unpack([rows.finish()]), /number of groups/)
  const chunk = beginFrame(FrameKind.chunk, 64)
  chunk.varint(2 ** 40)
  chunk.varint(0)
  chunk.varint(1)
  chunk.u8(1)
  t.throws(() => unpack([chunk.finish()]), /chunked message length/)
  t.end()
})

t.test('out-of-order chunks are rejected', t => {
  const frames = [...packFrames([appendOf(1, 1, Buffer.alloc(3 * 1024 * 1024))])]
  t.equal(frames.length, 4)
  const [first, second, third] = frames as [Buffer, Buffer, Buffer, Buffer]
  t.throws(() => unpack([second]), /does not follow/, 'the middle chunk first')
  t.throws(() => unpack([first, third]), /does not follow/, 'a missing chunk')
  t.throws(() => unpack([first, first]), /does not follow/, 'a duplicate chunk')
  const empty = beginFrame(FrameKind.chunk, 64)
  for (const number of [10, 0, 0]) empty.varint(number)
  t.throws(() => unpack([empty.finish()]), /invalid chunk of 0 bytes/)
  t.end()
})

/** Decodes a frame of any kind. Returns false if it is rejected. */
function decodeAny(bytes: Buffer): boolean {
  try {
    const { kind, body } = parseFrameHeader(bytes)
    if (kind === FrameKind.hello) decodeHello(body)
    else if (kind === FrameKind.welcome) decodeWelcome(body)
    else if (kind === FrameKind.gone) decodeMemberNotFound(body)
    else for (const message of unpack([bytes])) check(message)
    return true
  } catch (error) {
    if (!(error instanceof MalformedFrameError)) throw error
    return false
  }
}

function check({ group, message }: GroupMessage): void {
  const ids = [message.to, message.from]
  const numbers = [message.term, message.logTerm, message.index, message.commit, message.hint]
  numbers.push(message.readSequence, message.context, message.voteCommit, message.voteCommitTerm)
  for (const { index, term } of message.entries) numbers.push(index, term)
  const isBounded =
    numbers.every(number => Number.isSafeInteger(number) && number >= 0) &&
    ids.every(id => id >= 1 && id <= 0xffffffff) &&
    [group, message.vote].every(number => number >= 0 && number <= 0xffffffff)
  if (!isBounded) throw new Error(`out of bounds: ${JSON.stringify({ group, message })}`)
  // A decoded message must be encodable again, which shows that all its values are in range.
  if (repack([{ group, message }]).length !== 1) throw new Error('the message cannot be encoded again')
}

function unpackStrict(frame: Buffer): GroupMessage[] {
  parseFrameHeader(frame)
  return unpack([frame])
}

/** Appends two bytes to the only record in a frame. */
function withLongerRecord(frame: Buffer): Buffer {
  const longer = Buffer.concat([frame, Buffer.from([7, 7])])
  longer.writeUInt32BE(longer.readUInt32BE(3) + 2, 3)
  longer.writeUInt32BE(longer.readUInt32BE(7) + 2, 7)
  return longer
}

t.test('a frame with too many messages is rejected', async t => {
  const writer = beginFrame(FrameKind.messages, 1024 * 1024)
  writer.u8(FrameSection.records)
  writer.setU32(writer.skip(4), 9 * (FRAME_MESSAGES_MAX + 1))
  const message = new Message(MessageType.timeoutNow, 1, 2)
  for (let i = 0; i <= FRAME_MESSAGES_MAX; i++) {
    writer.setU32(writer.skip(4), 5)
    writeRecord(writer, { group: 1, message })
  }
  t.throws(() => unpack([writer.finish()]), /more than 65536 messages/)
})
