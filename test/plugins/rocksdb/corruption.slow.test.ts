import { spawn } from 'node:child_process'
import { cp, open, readdir, stat } from 'node:fs/promises'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { BINDINGS, type BindingName } from '../../../plugins/rocksdb/bindings.js'
import { BATCHES, corruptionChild, type Findings } from './support/corruption-child.js'
import { reasonToSkip, temporaryDirectory } from './support/state-stores.js'

// The test starts many child processes.
t.setTimeout(300_000)

/** Where in a table the corruption is. Both are in data blocks. */
const FRACTIONS = process.env.CI_FULL === '1' ? [0.3, 0.7] : [0.3]

type Corrupter = (bytes: Buffer, position: number) => void
const CORRUPTERS: Readonly<Record<string, Corrupter>> = {
  'a flipped byte': (bytes, position) => {
    bytes[position]! ^= 0x10
  },
  'a zeroed page': (bytes, position) => void bytes.fill(0, position & ~4095, (position & ~4095) + 4096)
}

for (const { name } of BINDINGS) {
  t.test(name, async t => {
    const reason = await reasonToSkip(t, name)
    if (reason !== undefined) return t.pass(reason, { skip: reason })
    await t.test('the checkpoint chain detects corruption in the write-ahead log that the engine misses', t =>
      testCorruptLog(t, name)
    )
    await t.test('a corrupt table never returns a wrong value', t => testCorruptTable(t, name))
  })
}

/**
 * An engine with a corrupt write-ahead log may silently lose fsynced batches. Either the checkpoint chain reports that, or the store has
 * exactly the content of the chain's newest checkpoint.
 */
async function testCorruptLog(t: Test, engine: BindingName): Promise<void> {
  const original = await temporaryDirectory(t)
  t.equal((await child('write-batches', original, engine)).signal, 'SIGKILL')
  for (const [what, corrupt] of Object.entries(CORRUPTERS)) {
    const directory = await copyOf(t, original)
    await corruptLargestFile(join(directory, 'db'), /\.log$/, { corrupt, fraction: 0.5 })
    const { findings } = await child('read', directory, engine)
    t.comment(`${engine}, ${what}: ${describeFindings(findings)}`)
    t.ok(
      findings !== undefined && findings.wrongValues === 0,
      'the child exits normally and reads no wrong value'
    )
    if (findings?.openFailure !== undefined) continue
    t.ok(
      findings!.rows < BATCHES,
      'the store opens without an error, although acknowledged batches are missing'
    )
    if (typeof findings!.checkpoint === 'number') {
      t.strictSame([findings!.isContiguous, findings!.rows], [true, findings!.checkpoint])
    } else {
      t.match(findings!.checkpoint, /is corrupt/)
    }
  }
}

/** `rocksdb` 5 does not verify blocks while iterating, but has assertions. It may abort the process, but never returns a wrong value. */
async function testCorruptTable(t: Test, engine: BindingName): Promise<void> {
  const original = await temporaryDirectory(t)
  t.equal((await child('write-tables', original, engine)).code, 0)
  for (const [what, corrupt] of Object.entries(CORRUPTERS)) {
    for (const fraction of FRACTIONS) {
      const directory = await copyOf(t, original)
      await corruptLargestFile(join(directory, 'db'), /\.(sst|ldb)$/, { corrupt, fraction })
      const { findings, signal } = await child('read', directory, engine)
      t.comment(
        `${engine}, ${what} at ${fraction}: ${findings === undefined ? signal : describeFindings(findings)}`
      )
      if (findings === undefined) {
        t.strictSame([engine, signal], ['rocksdb', 'SIGABRT'])
      } else {
        t.equal(findings.wrongValues, 0)
        t.ok(findings.corruptionReports > 0, 'the corruption is reported')
      }
    }
  }
}

async function copyOf(t: Test, original: string): Promise<string> {
  const directory = await temporaryDirectory(t)
  await cp(original, directory, { recursive: true })
  return directory
}

async function corruptLargestFile(
  directory: string,
  names: RegExp,
  { corrupt, fraction }: { readonly corrupt: Corrupter; readonly fraction: number }
): Promise<void> {
  const files = (await readdir(directory)).filter(name => names.test(name)).map(name => join(directory, name))
  const sized = await Promise.all(files.map(async path => ({ path, size: (await stat(path)).size })))
  const { path, size } = sized.sort((a, b) => b.size - a.size)[0]!
  const file = await open(path, 'r+')
  const bytes = await file.readFile()
  corrupt(bytes, Math.floor(size * fraction))
  await file.write(bytes, 0, bytes.length, 0)
  await file.close()
}

interface Outcome {
  readonly code: number | null
  readonly signal: NodeJS.Signals | null
  readonly findings: Findings | undefined
}

function child(command: string, directory: string, engine: string): Promise<Outcome> {
  return new Promise((resolve, reject) => {
    const running = spawn(process.execPath, [corruptionChild, command, directory, engine], {
      stdio: ['ignore', 'pipe', 'ignore'],
      env: { ...process.env, NODE_OPTIONS: '' }
    })
    let output = ''
    running.stdout.setEncoding('utf8').on('data', (text: string) => {
      output += text
    })
    running.on('error', reject)
    running.on('close', (code, signal) => {
      resolve({ code, signal, findings: output === '' ? undefined : (JSON.parse(output) as Findings) })
    })
  })
}

function describeFindings(findings: Findings | undefined): string {
  if (findings === undefined) return 'exited without a result'
  if (findings.openFailure !== undefined) return findings.openFailure
  const { rows, isContiguous, checkpoint, corruptionReports } = findings
  return `opens; ${rows} rows${isContiguous ? '' : ' with a hole'}; ${corruptionReports} reports; chain: ${checkpoint}`
}
