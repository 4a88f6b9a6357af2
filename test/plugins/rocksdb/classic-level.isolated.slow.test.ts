import { randomBytes } from 'node:crypto'
import { cpSync, readdirSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { testEngine } from './support/engine-tests.js'
import { reasonToSkip, storeIn, temporaryDirectory } from './support/state-stores.js'

const ENGINE = 'classic-level'
const ROWS = { gte: Buffer.from([1]), lt: Buffer.from([2]) }
/** This many batches fill a memtable, so the next one makes the engine start a new log file. */
const BATCHES = 8
const BATCH_BYTES = 1024 * 1024

await testEngine(t, ENGINE)

t.test('an fsynced batch also makes earlier batches durable, even those in an older log file', async t => {
  const reason = await reasonToSkip(t, ENGINE)
  if (reason !== undefined) return t.pass(reason, { skip: reason })
  const directory = await temporaryDirectory(t)
  const store = storeIn(directory, ENGINE)
  await store.open()
  for (let row = 0; row <= BATCHES; row++) {
    const batch = store.batch()
    batch.put(Buffer.from([1, row]), randomBytes(BATCH_BYTES))
    await batch.write({ sync: row === BATCHES })
  }
  const survivor = await afterPowerFailure(t, directory)
  await store.close()

  const copy = storeIn(survivor, ENGINE)
  await copy.open()
  const rows: number[] = []
  for await (const [key] of copy.iterate(ROWS)) rows.push(key[1]!)
  await copy.close()
  t.strictSame(
    rows,
    Array.from({ length: BATCHES + 1 }, (_, row) => row)
  )
})

/** Copies the store as a power failure would leave it: LevelDB fsyncs tables and its newest log, but older logs may be lost. */
async function afterPowerFailure(t: Test, directory: string): Promise<string> {
  const survivor = await temporaryDirectory(t)
  cpSync(directory, survivor, { recursive: true })
  const logs = readdirSync(join(survivor, 'db')).filter(name => name.endsWith('.log'))
  for (const log of logs.sort().slice(0, -1)) truncateSync(join(survivor, 'db', log))
  return survivor
}
