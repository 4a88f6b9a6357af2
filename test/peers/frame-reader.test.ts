import t from 'tap'
import { FrameReader, lengthPrefix } from '../../src/peers/frames/frame-reader.js'

const frames = [Buffer.from('one'), Buffer.alloc(0), Buffer.alloc(70_000, 7), Buffer.from('last')]
const bytes = Buffer.concat(frames.flatMap(frame => [lengthPrefix(frame), frame]))

function readIn(chunks: readonly Buffer[]): Buffer[] {
  const read: Buffer[] = []
  const reader = new FrameReader((bytes, start, end) => void read.push(bytes.subarray(start, end)))
  for (const chunk of chunks) reader.read(chunk)
  return read
}

t.test('reads frames correctly regardless of how the input is split', async t => {
  t.strictSame(readIn([bytes]), frames)
  t.strictSame(readIn(Array.from(bytes, (_, at) => bytes.subarray(at, at + 1))), frames, 'byte by byte')
  for (const at of [1, 3, 4, 5, 8, 11, 12, 500, bytes.length - 5, bytes.length - 1])
    t.strictSame(readIn([bytes.subarray(0, at), bytes.subarray(at)]), frames, `split at ${at}`)
})

t.test('rejects a length above the maximum frame size without buffering anything', async t => {
  t.throws(() => readIn([Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n')]), /not a cluster node/)
  t.throws(() => readIn([Buffer.from([0x16, 0x03, 0x01, 0x02, 0x00])]), { name: 'MalformedFrameError' })
})
