import t from 'tap'
import {
  decodeBlob,
  encodeBlob,
  encodeNumberFrame,
  TransferFrameKind
} from '../../../src/consensus/transfer/frames.js'

const PAYLOAD = Buffer.alloc(1200 * 1024, 'manifest')

function decode([first, ...rest]: readonly Buffer[]): Promise<Buffer> {
  return decodeBlob(first!, async () => rest.shift()!)
}

t.test('a large payload is split across frames and reassembled', async t => {
  const frames = [...encodeBlob(TransferFrameKind.begin, PAYLOAD)]
  t.equal(frames.length, 3)
  t.ok((await decode(frames)).equals(PAYLOAD))
})

t.test('a payload is rejected if it is corrupt, interrupted by another frame, or too large', async t => {
  const [first, second, third] = encodeBlob(TransferFrameKind.begin, PAYLOAD)
  const corrupt = Buffer.from(second!).fill(0, 100, 101)
  await t.rejects(decode([first!, corrupt, third!]), { reason: 'broken', message: /Checksum mismatch/ })
  await t.rejects(decode([first!, encodeNumberFrame(TransferFrameKind.end)]), {
    message: /unexpected frame of kind 4/
  })
  await t.rejects(decode([encodeNumberFrame(TransferFrameKind.begin, 2 ** 26 + 1)]), {
    message: /exceeds the limit/
  })
})
