import t from 'tap'
import {
  ByteWriter,
  decodeHello,
  decodeMemberNotFound,
  decodeRefusal,
  decodeWelcome,
  encodeHello,
  encodeMemberNotFound,
  encodeRefusal,
  encodeWelcome,
  MalformedFrameError,
  parseFrameHeader
} from '../../src/peers/index.js'

const address = { host: 'b.example', port: 8224 }

t.test('handshake frames survive an encoding round trip', t => {
  const names = {
    lane: 2,
    node: 'a',
    incarnation: 2 ** 48,
    target: 'b',
    targetIncarnation: 0,
    address
  } as const
  for (const text of ['some', undefined]) {
    const hello = { ...names, header: Buffer.from('h'), nonce: text, cluster: text }
    t.strictSame(decodeHello(parseFrameHeader(encodeHello(hello)).body), hello)
  }
  const welcome = { node: 'b', incarnation: 7, proof: 'p' }
  t.strictSame(decodeWelcome(parseFrameHeader(encodeWelcome(welcome)).body), welcome)
  const gone = { node: 'b', incarnation: 7, members: [{ group: 0, id: 3 }] }
  t.strictSame(decodeMemberNotFound(parseFrameHeader(encodeMemberNotFound(gone)).body), gone)
  t.equal(decodeRefusal(parseFrameHeader(encodeRefusal('not you')).body), 'not you')
  t.ok(
    decodeRefusal(parseFrameHeader(encodeRefusal('ö'.repeat(5000))).body).length > 100,
    'long reasons are truncated'
  )
  t.end()
})

t.test('rejects a frame with an incompatible protocol version', t => {
  t.throws(() => parseFrameHeader(Buffer.from([0x20, 4])), /version 32/)
  t.throws(() => parseFrameHeader(Buffer.alloc(0)), MalformedFrameError)
  t.end()
})

t.test('rejects numbers outside the safe integer range', t => {
  const tooLarge = Buffer.from([0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x7f])
  const welcome = Buffer.concat([Buffer.from([0x10, 2, 1, 0x62]), tooLarge])
  t.throws(() => decodeWelcome(parseFrameHeader(welcome).body), /safe integer range/)
  const tooLong = Buffer.concat([Buffer.from([0x10, 2, 1, 0x62]), Buffer.alloc(12, 0x80)])
  t.throws(() => decodeWelcome(parseFrameHeader(tooLong).body), /too long/)
  const largest = new ByteWriter(8)
  largest.varint(Number.MAX_SAFE_INTEGER)
  const { body } = parseFrameHeader(Buffer.concat([Buffer.from([0x10, 2]), largest.finish()]))
  t.equal(body.varint(), Number.MAX_SAFE_INTEGER)
  t.end()
})

t.test('rejects an oversized list of removed members and an invalid hello', t => {
  const members = Array.from({ length: 4096 }, (_, i) => ({ group: i, id: i + 1 }))
  const frame = encodeMemberNotFound({ node: 'b', incarnation: 1, members })
  t.strictSame(decodeMemberNotFound(parseFrameHeader(frame).body).members, members)
  const over = encodeMemberNotFound({ node: 'b', incarnation: 1, members: [...members, { group: 1, id: 1 }] })
  t.throws(() => decodeMemberNotFound(parseFrameHeader(over).body), /number of members/)
  const hello = { lane: 1, node: '', incarnation: 1, target: 'b', targetIncarnation: 0, address } as const
  t.throws(
    () => decodeHello(parseFrameHeader(encodeHello({ ...hello, header: Buffer.alloc(0) })).body),
    /node name is empty/
  )
  t.throws(() => encodeHello({ ...hello, header: Buffer.alloc(70_000) }), { name: 'RangeError' })
  t.end()
})
