import t from 'tap'
import { BufferPool, FrameWriter } from '../../../src/wire/http2/frame-writer.js'

function writer(pool: BufferPool) {
  const writes: Buffer[] = []
  const output = new FrameWriter({ schedule() {}, write: bytes => void writes.push(bytes), end() {} }, pool)
  const data = (length: number, fill: number) => {
    const at = output.beginData(length, 1)
    output.bytes.fill(fill, at, at + length)
  }
  return { output, writes, data }
}

t.test(
  'a thousand connections with one small response each allocate no buffer after the first round',
  async t => {
    const pool = new BufferPool()
    const writers = Array.from({ length: 1000 }, () => writer(pool))
    const buffers = new Set<ArrayBufferLike>()
    for (let round = 0; round < 3; round++) {
      for (const { data } of writers) data(300, round)
      for (const { output } of writers) output.flush()
      for (const { output, writes } of writers) {
        buffers.add(writes.pop()!.buffer)
        output.sent()
      }
    }
    t.equal(buffers.size, 1000)
    t.ok([...buffers].every(({ byteLength }) => byteLength <= 2048))
  }
)

t.test('output that outgrows the first buffer still takes one write, and keeps its bytes', async t => {
  const { output, writes, data } = writer(new BufferPool())
  for (let i = 1; i <= 9; i++) data(1000, i)
  output.flush()
  t.equal(writes.length, 1)
  const payloads: Buffer[] = []
  for (let rest = writes[0]!; rest.length > 0; rest = rest.subarray(9 + rest.readUIntBE(0, 3)))
    payloads.push(rest.subarray(9, 9 + rest.readUIntBE(0, 3)))
  t.ok(
    Buffer.concat(payloads).equals(
      Buffer.concat(Array.from({ length: 9 }, (_, i) => Buffer.alloc(1000, i + 1)))
    )
  )
})

t.test('the pool keeps a bounded number of free buffers', async t => {
  const pool = new BufferPool()
  for (const bytes of [1, 10_000]) {
    const acquireAll = () =>
      Array.from({ length: Math.ceil(5e6 / Math.max(2048, bytes)) }, () => pool.acquire(bytes))
    const first = new Set(acquireAll())
    for (const buffer of first) pool.release(buffer)
    const reusedBytes = acquireAll().reduce((sum, buffer) => sum + (first.has(buffer) ? buffer.length : 0), 0)
    t.ok(reusedBytes > 4e6 && reusedBytes <= 4 * 1024 * 1024, `${reusedBytes}`)
  }
})
