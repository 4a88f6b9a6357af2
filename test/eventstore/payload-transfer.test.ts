import t from 'tap'
import type { Checkpointer } from '../../src/eventstore/core/checkpointer.js'
import { PayloadTransfer } from '../../src/eventstore/index.js'

const CHECKPOINT = { position: { index: 7, term: 2 }, payload: { contexts: ['orders'] } }

/** Creates a transfer that both sends and receives `CHECKPOINT`, and records what it makes durable. */
async function setUp() {
  const replaced: unknown[] = []
  const checkpointer: Pick<Checkpointer, 'advanceTo' | 'newest' | 'replace'> = {
    advanceTo: async () => {},
    newest: () => CHECKPOINT,
    replace: async (_group, checkpoint) => void replaced.push(checkpoint)
  }
  const transfer = new PayloadTransfer({
    group: 0,
    checkpointer: checkpointer as Checkpointer,
    refuse: () => undefined,
    installed: () => {}
  })
  const source = await transfer.openSource()
  const chunks: Buffer[] = []
  for await (const chunk of source.chunks(Buffer.alloc(0))) chunks.push(chunk)
  return { transfer, replaced, manifest: source.manifest, bytes: Buffer.concat(chunks) }
}

t.test('rejects a payload that is truncated, modified or too long', async t => {
  const { transfer, replaced, manifest, bytes } = await setUp()
  const modified = Buffer.from(bytes.toString().replace('orders', 'others'))
  const sink = await transfer.openSink()
  for (const received of [bytes.subarray(1), modified]) {
    await sink.begin(manifest)
    await sink.write(received)
    await t.rejects(sink.commit(CHECKPOINT.position), { message: /incomplete or corrupt/ })
  }
  await t.rejects(sink.write(Buffer.of(0)), { message: /incomplete or corrupt/ })
  await t.rejects(sink.begin(Buffer.from(JSON.stringify({ bytes: 2 ** 30 }))), { message: /the limit is/ })
  t.same(replaced, [])
})

t.test('receives one payload at a time, and accepts the next after an abort', async t => {
  const { transfer, replaced, manifest, bytes } = await setUp()
  const aborted = await transfer.openSink()
  await t.rejects(transfer.openSink(), { message: /another transfer is in progress/ })
  await aborted.abort()

  const sink = await transfer.openSink()
  await sink.begin(manifest)
  await sink.write(bytes)
  await sink.commit(CHECKPOINT.position)
  t.same(replaced, [CHECKPOINT])
})

t.test('does not send a checkpoint that is older than requested', async t => {
  const { transfer } = await setUp()
  await t.rejects(transfer.openSource(8), { code: 'AXONIQ-7000' })
})
