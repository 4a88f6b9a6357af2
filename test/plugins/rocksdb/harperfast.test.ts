import { spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { StorageFullError } from '../../../src/storage/index.js'
import { corruptionChild } from './support/corruption-child.js'
import { eventually } from './support/engine-store-fixture.js'
import { testEngine } from './support/engine-tests.js'
import { reasonToSkip, storeIn, temporaryDirectory } from './support/state-stores.js'

const skip = (await reasonToSkip(t, 'harperfast')) ?? false

await testEngine(t, 'harperfast')

t.test(
  'a synchronous write fsyncs every log file that has earlier batches, off the event loop',
  { skip },
  async t => {
    const trace = join(await temporaryDirectory(t), 'trace')
    const directory = await temporaryDirectory(t)
    const options = [
      '-f',
      '-y',
      '--seccomp-bpf',
      '-o',
      trace,
      '-e',
      'trace=execve,write,fsync,fdatasync,unlink,kill'
    ]
    const { error } = spawnSync('strace', [
      ...options,
      process.execPath,
      corruptionChild,
      'write-logs',
      directory,
      'harperfast'
    ])
    if (error !== undefined) return t.pass('not run', { skip: 'strace is not installed' })
    const calls = readFileSync(trace, 'utf8')
    const mainThread = /^\d+/.exec(calls)![0]
    const lastCalls = new Map<string, string>()
    for (const [, thread, call, log] of calls.matchAll(/^(\d+) +(\w+)\((?:\d+<|")[^>"]*\/db\/(\d+\.log)/gm))
      lastCalls.set(log!, thread === mainThread ? `${call} on the event loop` : call!)
    t.ok(lastCalls.size > 1, 'the engine started a second log file')
    // A log file is deleted once its content is in an fsynced table.
    for (const [log, call] of lastCalls) t.match(call, /^(fsync|fdatasync|unlink)$/, log)
  }
)

t.test(
  'after a real disk has filled up, the store accepts writes again and has lost nothing',
  { skip },
  async t => {
    const disk = await temporaryDirectory(t)
    if (spawnSync('mount', ['-t', 'tmpfs', '-o', 'size=4m', 'tmpfs', disk]).status !== 0)
      return t.pass('not run', { skip: 'mounting a small disk needs root' })
    const store = storeIn(disk, 'harperfast')
    const keys: Buffer[] = []
    const write = async (): Promise<void> => {
      const [batch, key] = [store.batch(), randomBytes(8)]
      batch.put(key, randomBytes(256 * 1024))
      await batch.write({ sync: true })
      keys.push(key)
    }
    try {
      await store.open()
      await t.rejects(async () => {
        while (keys.length < 100) await write()
      }, StorageFullError)
      spawnSync('mount', ['-o', 'remount,size=200m', disk])
      await t.rejects(write(), StorageFullError, 'this call starts the reopening')
      await eventually(() => store.info.engine === 'not open' || store.writeFailure === undefined)
      t.ok(await store.get(keys[0]!), 'a read waits for the reopening')
      await write()
      await store.close()
      await store.open()
      t.ok(keys.length > 1 && (await store.getMany(keys)).every(value => value !== undefined))
    } finally {
      await store.close()
      spawnSync('umount', ['-l', disk])
    }
  }
)
