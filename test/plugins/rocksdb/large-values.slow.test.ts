import { randomBytes } from 'node:crypto'
import t from 'tap'
import { filesWith } from '../../support/files-with.js'
import { reasonToSkip, storeIn, temporaryDirectory } from './support/state-stores.js'

const skip = (await reasonToSkip(t, 'harperfast')) ?? false
const SECRET = randomBytes(16).toString('hex')
/** More than fits into one table. */
const FILLER_MB = 70

t.test('eraseValueTraces erases a large value whose file also serves another table', { skip }, async t => {
  const directory = await temporaryDirectory(t)
  const store = storeIn(directory, 'harperfast')
  await store.open()
  const write = (entries: [string, Buffer][]) => {
    const batch = store.batch()
    for (const [key, value] of entries) batch.put(Buffer.from(key), value)
    return batch.write({ sync: false })
  }
  const compact = (gte: string, lt: string) => store.compact({ gte: Buffer.from(gte), lt: Buffer.from(lt) })
  const kept = randomBytes(4000)
  await write([
    ['a', Buffer.concat([randomBytes(2000), Buffer.from(SECRET), randomBytes(2000)])],
    ['z', kept]
  ])
  for (let mb = 0; mb < FILLER_MB; mb++)
    await write(Array.from({ length: 500 }, (_, i) => [`m${mb}-${i}`, randomBytes(2000)]))
  await compact('m', 'n')
  await write([['a', Buffer.from('new')]])
  await compact('a', 'b')
  t.match(filesWith(directory, SECRET), [/blob$/], 'a compaction of its range is not enough')

  const freeBytes = t.capture(Reflect.get(store, 'options'), 'freeBytes', async () => 100e6)
  await t.rejects(store.eraseValueTraces(), /MB more of free disk space/)
  freeBytes.restore()
  await store.eraseValueTraces()
  t.strictSame(filesWith(directory, SECRET), [])
  t.strictSame(await store.get(Buffer.from('z')), kept)
  await store.close()
})
