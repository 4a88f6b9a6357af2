import { fileURLToPath } from 'node:url'
import { CheckpointChain, type KeyValueStore, StorageCorruptionError } from '../../../../src/storage/index.js'
import { storeIn } from './state-stores.js'

/** Path of this script, for `node <corruptionChild> write-batches|write-logs|write-tables|read <directory> <engine>`. */
export const corruptionChild = fileURLToPath(import.meta.url)

/** What the child process found in a corrupted store. */
export interface Findings {
  /** The error message if the store could not be opened. */
  openFailure?: string
  rows: number
  /** Whether the rows are 0, 1, 2, ... without a gap. */
  isContiguous: boolean
  wrongValues: number
  corruptionReports: number
  /** Number of the newest checkpoint, or the error reported by the checkpoint chain. */
  checkpoint?: number | string
}

export const BATCHES = 400
const TABLE_ROWS = 6000
const ROWS = { gte: Buffer.from([1]), lt: Buffer.from([2]) }
const CHAIN_PREFIX = Buffer.from([9])

const [, script, command, directory = '', engine = ''] = process.argv
if (script === corruptionChild) await run()

async function run(): Promise<void> {
  const store = storeIn(directory, engine)
  if (command === 'write-batches') await writeBatches(store)
  if (command === 'write-logs') await writeLogs(store)
  if (command === 'write-tables') await writeTables(store)
  if (command === 'read') process.stdout.write(JSON.stringify(await readEverything(store)))
}

/** Writes fsynced batches with one row and one checkpoint each, then kills the process. */
async function writeBatches(store: KeyValueStore): Promise<void> {
  await store.open()
  const chain = new CheckpointChain(CHAIN_PREFIX)
  await chain.open(store)
  for (let row = 0; row < BATCHES; row++) {
    const batch = store.batch()
    batch.put(keyOf(row), noiseOf(row))
    chain.append(batch, Buffer.from(`checkpoint of row ${row}`))
    await batch.write({ sync: true })
    chain.markWritten()
  }
  process.kill(process.pid, 'SIGKILL')
}

/** Writes more than a memtable holds, fsyncs only the last batch, then kills the process. */
async function writeLogs(store: KeyValueStore): Promise<void> {
  await store.open()
  for (let row = 0; row <= 9; row++) {
    const batch = store.batch()
    batch.put(keyOf(row), Buffer.alloc(1024 * 1024, noiseOf(row)))
    await batch.write({ sync: row === 9 })
  }
  process.kill(process.pid, 'SIGKILL')
}

async function writeTables(store: KeyValueStore): Promise<void> {
  await store.open()
  const batch = store.batch()
  for (let row = 0; row < TABLE_ROWS; row++) batch.put(keyOf(row), noiseOf(row))
  await batch.write({ sync: true })
  await store.compact({ gte: Buffer.from([0]), lt: Buffer.from([255]) })
  await store.close()
  // Reopening flushes the rest of the log to a table, even in engines that cannot flush on request.
  await store.open()
  await store.close()
}

async function readEverything(store: KeyValueStore): Promise<Findings> {
  const findings: Findings = { rows: 0, isContiguous: true, wrongValues: 0, corruptionReports: 0 }
  try {
    await store.open()
  } catch (error) {
    return { ...findings, openFailure: corruptionMessage(error), corruptionReports: 1 }
  }
  await walk(store, findings)
  await lookUp(store, findings)
  await openChain(store, findings)
  await store.close()
  return findings
}

async function walk(store: KeyValueStore, findings: Findings): Promise<void> {
  try {
    for await (const [key, value] of store.iterate(ROWS)) {
      const row = key.readUInt32BE(1)
      if (row !== findings.rows++) findings.isContiguous = false
      if (!value.equals(noiseOf(row))) findings.wrongValues++
    }
  } catch (error) {
    corruptionMessage(error)
    findings.corruptionReports++
  }
}

async function lookUp(store: KeyValueStore, findings: Findings): Promise<void> {
  const check = async (_: unknown, row: number) => {
    try {
      const value = await store.get(keyOf(row))
      if (value !== undefined && !value.equals(noiseOf(row))) findings.wrongValues++
    } catch (error) {
      corruptionMessage(error)
      findings.corruptionReports++
    }
  }
  await Promise.all(Array.from({ length: TABLE_ROWS }, check))
}

async function openChain(store: KeyValueStore, findings: Findings): Promise<void> {
  try {
    findings.checkpoint = (await new CheckpointChain(CHAIN_PREFIX).open(store))?.number ?? 0
  } catch (error) {
    findings.checkpoint = corruptionMessage(error)
  }
}

/** Corruption must be reported as a `StorageCorruptionError` with a remedy. Any other error crashes the child. */
function corruptionMessage(error: unknown): string {
  if (error instanceof StorageCorruptionError && /is corrupt: .*from a backup/s.test(error.message))
    return error.message
  throw error
}

function keyOf(row: number): Buffer {
  const key = Buffer.alloc(5, 1)
  key.writeUInt32BE(row, 1)
  return key
}

/** Returns incompressible data, so that blocks keep their size. */
function noiseOf(row: number): Buffer {
  const value = Buffer.alloc(100)
  for (let i = 0; i < value.length; i++) value[i] = Math.imul(row * 100 + i, 2654435761) >>> 24
  return value
}
