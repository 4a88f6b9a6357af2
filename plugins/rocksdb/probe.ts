import { spawn } from 'node:child_process'
import { mkdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { isSea } from 'node:sea'
import { reasonOf } from '../../src/kernel/index.js'
import type { InstalledBinding } from './installed-binding.js'

/** Whether a binding works on this machine. `works` and `why` are stored in `bindings.json`. */
export interface ProbeResult {
  readonly works: boolean
  /** The reason why the binding does not work. */
  readonly why?: string
  /** Whether another probe would give the same result. True after a load failure or a crash, false after an I/O error. */
  readonly isFinal: boolean
}

interface ProbeExit {
  readonly code: number | null
  readonly signal: NodeJS.Signals | null
  readonly output: string
}

/** A probe needs less than a second of CPU time, but a starved machine can stretch that to minutes. */
const PROBE_TIMEOUT_MS = 10 * 60_000
/** The signals that a process brings on itself. Any other comes from outside, such as from the OOM killer or an operator's Ctrl-C. */
const CRASH_SIGNALS = ['SIGABRT', 'SIGBUS', 'SIGFPE', 'SIGILL', 'SIGSEGV', 'SIGSYS', 'SIGTRAP']
/** The errors of a machine that lacks disk space, memory, threads or file descriptors. */
const SHORTAGE =
  /No space left|quota exceeded|Cannot allocate memory|out of memory|bad_alloc|temporarily unavailable|thread_create|Too many open files/i
const OUTPUT_CHARACTERS_MAX = 2000
const LOAD_FAILED = 3
/** The errors for a missing dependency, and for a missing binary of `@harperfast/rocksdb-js`, which npm installs as an optional package. */
const NOT_INSTALLED = /^(Cannot find (module|package)|Unable to locate rocksdb-js native binding)/

/**
 * The script for the child process. It is plain CommonJS in a string, so that it needs no loader and none of our source files. It writes,
 * closes, reopens, reads and iterates, because any of these code paths may use instructions that this CPU lacks.
 */
const SCRIPT = `
const [packageName, entry, location] = process.argv.slice(1)
let library
try { library = require(entry) } catch (error) { console.error(error.message); process.exit(${LOAD_FAILED}) }
const key = i => Buffer.from('key' + i)
const call = f => new Promise((resolve, reject) => f((error, value) => error ? reject(error) : resolve(value)))
async function leveldown() {
  for (let round = 0; round < 2; round++) {
    const db = library(location)
    await call(done => db.open(done))
    const batch = db.batch()
    for (let i = 0; i < 100; i++) batch.put(key(i), key(i))
    await call(done => batch.write({ sync: true }, done))
    check(await call(done => db.getMany([key(7)], done)))
    const iterator = db.iterator({})
    await iterator.next()
    await call(done => iterator.end(done))
    await call(done => db.close(done))
  }
}
async function abstractLevel() {
  for (let round = 0; round < 2; round++) {
    const db = new library.ClassicLevel(location, { keyEncoding: 'buffer', valueEncoding: 'buffer' })
    await db.open()
    const batch = db.batch()
    for (let i = 0; i < 100; i++) batch.put(key(i), key(i))
    await batch.write({ sync: true })
    check(await db.getMany([key(7)]))
    const iterator = db.iterator({})
    await iterator.nextv(10)
    await iterator.close()
    await db.close()
  }
}
async function harperfast() {
  for (let round = 0; round < 2; round++) {
    const db = library.RocksDatabase.open(location, { keyEncoding: 'binary', encoding: 'binary' })
    await db.transaction(batch => { for (let i = 0; i < 100; i++) batch.putSync(key(i), key(i)) })
    await db.syncWal()
    check(await db.getManyBinary([key(7)]))
    Array.from(db.getRange({ limit: 10 }))
    db.close()
  }
}
function check([value]) { if (String(value) !== 'key7') throw new Error('the value read back differs from the value written') }
const run = { rocksdb: leveldown, '@harperfast/rocksdb-js': harperfast }[packageName] || abstractLevel
run().then(() => process.exit(0), error => { console.error((error.cause || error).message); process.exit(1) })
`

/**
 * Tests a binding in a child process, because an incompatible binding can abort the process without a catchable error. The test runs inside
 * the store's `directory`, because a temporary directory may be on another disk or not writable. Rejects if the machine kept the probe from
 * finishing, because that is no reason to pass over a binding.
 */
export async function probeBinding(
  installed: InstalledBinding,
  directory: string,
  timeoutMs = PROBE_TIMEOUT_MS
): Promise<ProbeResult> {
  // A single executable application always runs the server, regardless of its arguments, so it cannot run the probe script.
  if (isSea()) {
    return { works: false, why: 'it cannot be probed from a single executable application', isFinal: false }
  }
  const location = join(directory, `probe.${installed.binding.name}`)
  try {
    await rm(location, { recursive: true, force: true })
    await mkdir(location, { recursive: true })
    return toProbeResult(
      await runChild([installed.binding.packageName, installed.entry, location], timeoutMs)
    )
  } catch (error) {
    throw new Error(
      `The test of the storage engine ${installed.binding.name} in ${directory} could not finish (${reasonOf(error)}). That says nothing about the engine, and no data was changed. Check that the directory is writable and that the machine has CPU time, memory and disk space to spare, and start the node again`,
      { cause: error }
    )
  } finally {
    await rm(location, { recursive: true, force: true })
  }
}

function runChild(args: readonly string[], timeoutMs: number): Promise<ProbeExit> {
  return new Promise((resolve, reject) => {
    const child = spawn(process.execPath, ['-e', SCRIPT, '--', ...args], {
      stdio: ['ignore', 'ignore', 'pipe'],
      // Options meant for the server, such as a debugger, would pause or slow down the child.
      env: { ...process.env, NODE_OPTIONS: '' },
      signal: AbortSignal.timeout(timeoutMs),
      killSignal: 'SIGKILL'
    })
    let output = ''
    // There is no `stderr` if the process has run out of file descriptors.
    child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      output = (output + text).slice(0, OUTPUT_CHARACTERS_MAX)
    })
    child.on('error', error =>
      reject(
        error.name === 'AbortError' ? new Error(`it did not finish within ${timeoutMs / 1000} s`) : error
      )
    )
    child.on('close', (code, signal) => resolve({ code, signal, output: output.trim() }))
  })
}

/** Throws if the way in which the probe ended says nothing about the binding. */
function toProbeResult({ code, signal, output }: ProbeExit): ProbeResult {
  if (code === 0) return { works: true, isFinal: true }
  const shortage = output.split('\n').find(line => SHORTAGE.test(line))
  if (shortage !== undefined) throw new Error(shortage.trim())
  if (signal !== null && !CRASH_SIGNALS.includes(signal)) throw new Error(`it was ended by ${signal}`)
  const details = output === '' ? '' : `: ${output.split('\n')[0]}`
  if (signal !== null)
    return { works: false, why: `it crashed the probe with ${signal}${details}`, isFinal: true }
  if (code === LOAD_FAILED && NOT_INSTALLED.test(output))
    return { works: false, why: `a package that it needs is not installed${details}`, isFinal: false }
  if (code === LOAD_FAILED) return { works: false, why: `it failed to load${details}`, isFinal: true }
  return { works: false, why: `the probe failed${details}`, isFinal: false }
}
