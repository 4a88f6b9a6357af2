import { spawn } from 'node:child_process'
import {
  chmodSync,
  closeSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  utimesSync,
  writeFileSync,
  writeSync
} from 'node:fs'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import t from 'tap'
import { DirectoryLock } from '../../../plugins/journal/directory-lock.js'
import { LockFile } from '../../../plugins/journal/lock-file.js'
import {
  currentProcessIdentity,
  isRunning,
  parseIdentity,
  toStoredIdentity
} from '../../../plugins/journal/process-identity.js'
import { type Clock, type Logger, silentLogger, systemClock } from '../../../src/kernel/index.js'
import { escapeRegExp } from '../../support/regexp.js'
import { unprivileged, unprivilegedDirectory } from '../../support/unprivileged.js'

interface Watched {
  readonly lock: DirectoryLock
  readonly lost: Error[]
  readonly warnings: string[]
}

function lockOf(directory: string, intervalMs = 10, clock: Clock = systemClock): Watched {
  const lost: Error[] = []
  const warnings: string[] = []
  const warn = (fields: object, message: string) => void warnings.push(`${message} ${JSON.stringify(fields)}`)
  const log = { ...silentLogger, warn } as Logger
  const onLost = (error: Error) => void lost.push(error)
  return { lock: new DirectoryLock(directory, { clock, log, intervalMs, onLost }), lost, warnings }
}

const ownIdentity = () => currentProcessIdentity().then(toStoredIdentity)

async function foreignLock(): Promise<string> {
  return JSON.stringify({ ...(await ownIdentity()), place: 'elsewhere boot container' })
}

/** Returns the start time of a process (see proc(5)), or an empty string if there is no /proc. */
async function startOf(pid: number): Promise<string> {
  const stat = await readFile(`/proc/${pid}/stat`, 'utf8').catch(() => '')
  return stat.split(' ')[21] ?? ''
}

/** Starts another process, which runs until the test stops it. */
async function otherProcess(): Promise<{ pid: number; end: () => Promise<void> }> {
  const child = spawn(process.execPath, ['-e', 'setTimeout(() => {}, 60_000); console.log("up")'])
  await new Promise(resolve => child.stdout.once('data', resolve))
  const ended = new Promise<void>(resolve => child.once('exit', () => resolve()))
  return {
    pid: child.pid!,
    end: () => {
      child.kill()
      return ended
    }
  }
}

async function until(condition: () => boolean): Promise<void> {
  for (const endMs = Date.now() + 10_000; !condition();) {
    if (Date.now() > endMs) throw new Error('timed out')
    await new Promise(resolve => setTimeout(resolve, 5))
  }
}

t.test('the lock file exists while the lock is held, and no other file remains', async t => {
  const directory = join(t.testdir(), 'new/log')
  const { lock, lost, warnings } = lockOf(directory)
  await lock.acquire()
  t.same(readdirSync(directory), ['lock'])
  await lock.release()
  t.same(readdirSync(directory), [])
  t.same([lost, warnings], [[], []])
})

t.test('taking the lock on a full disk fails with an error that names the disk and the remedy', async t => {
  const lock = lockOf(t.testdir()).lock
  const full = Object.assign(new Error('ENOSPC: no space left on device, write'), { code: 'ENOSPC' })
  t.intercept(LockFile.prototype, 'acquire', { value: () => Promise.reject(full) })
  await t.rejects(lock.acquire(), { message: /^The disk that holds .* is full: free up some space$/ })
})

t.test(
  'a second server is rejected with a clear error, whether the holder is this process or another one',
  async t => {
    const directory = t.testdir()
    const first = lockOf(directory).lock
    await first.acquire()
    await t.rejects(lockOf(directory).lock.acquire(), {
      message: new RegExp(
        `^Process ${process.pid} is already using ${escapeRegExp(directory)} .*Stop that process, or give this node`
      )
    })
    await first.release()

    const other = await otherProcess()
    t.teardown(other.end)
    writeFileSync(
      join(directory, 'lock'),
      JSON.stringify({
        ...(await ownIdentity()),
        pid: other.pid,
        started: await startOf(other.pid)
      })
    )
    await t.rejects(lockOf(directory).lock.acquire(), {
      message: new RegExp(`Process ${other.pid} is already using `)
    })
  }
)

t.test('the lock of a dead process is taken over immediately', async t => {
  const other = await otherProcess()
  await other.end()
  const own = await ownIdentity()
  // A dead process, our own pid with a different start time, an invalid pid, and the format of earlier releases.
  const stale = [
    { ...own, pid: other.pid },
    { ...own, started: '1' },
    { ...own, pid: -1 },
    { pid: other.pid, started: '1' }
  ]
  for (const content of stale) {
    const directory = t.testdir({ lock: JSON.stringify(content) })
    const { lock } = lockOf(directory, 60_000)
    await lock.acquire()
    t.equal(JSON.parse(readFileSync(join(directory, 'lock'), 'utf8')).pid, process.pid)
    await lock.release()
    t.same(readdirSync(directory), [])
  }
})

t.test(
  'a lock whose pid has been reused by another process is taken over',
  { skip: process.platform !== 'linux' && 'start times are known on Linux only' },
  async t => {
    const other = await otherProcess()
    t.teardown(other.end)
    const directory = t.testdir({
      lock: JSON.stringify({ ...(await ownIdentity()), pid: other.pid, started: '1' })
    })
    const { lock } = lockOf(directory, 60_000)
    await lock.acquire()
    await lock.release()
  }
)

t.test('when several processes race for a stale lock, only one acquires it', async t => {
  const stale = JSON.stringify({ ...(await ownIdentity()), started: '1' })
  for (let round = 0; round < 30; round++) {
    const directory = t.testdir({ lock: stale })
    const all = Array.from({ length: 8 }, () => lockOf(directory, 60_000).lock)
    const results = await Promise.allSettled(all.map(lock => lock.acquire()))
    t.equal(results.filter(({ status }) => status === 'fulfilled').length, 1)
    await Promise.all(all.map(lock => lock.release()))
    t.same(readdirSync(directory), [])
  }
})

t.test(
  'a lock from another machine is respected while its content or modification time keeps changing',
  async t => {
    const identity = await foreignLock()
    const foreign = (count: number) => identity.replace('{', `{"renewals":${100_000 + count},`)
    const renewals = [
      (path: string) => utimesSync(path, new Date(), new Date()),
      // Write in place and keep the length, as servers do. Otherwise a reader could see only a part of the content.
      (path: string, count: number) => {
        const file = openSync(path, 'r+')
        writeSync(file, foreign(count), 0)
        closeSync(file)
      }
    ]
    for (const renew of renewals) {
      const directory = t.testdir({ lock: foreign(0) })
      let count = 1
      const renewing = setInterval(() => renew(join(directory, 'lock'), count++), 5)
      t.teardown(() => clearInterval(renewing))
      await t.rejects(lockOf(directory, 50).lock.acquire(), {
        message: /^Process \d+ on elsewhere is already using/
      })
      clearInterval(renewing)
    }
  }
)

t.test('a lock that is not renewed is taken over after a wait, which is logged', async t => {
  // The last two are files that a crash or a power failure may leave.
  for (const content of [await foreignLock(), '', '{"pid":']) {
    const directory = t.testdir({ lock: content })
    const { lock, warnings } = lockOf(directory)
    await lock.acquire()
    t.equal(warnings.length, 1)
    t.match(
      warnings[0],
      /may still be running; .*"holder":"(Process \d+ on elsewhere|Another process)","waitMs":45/
    )
    await lock.release()
    t.same(readdirSync(directory), [])
  }
})

t.test('a server that is waiting acquires the lock once it is released', async t => {
  const directory = t.testdir({ lock: await foreignLock() })
  const { lock, warnings } = lockOf(directory, 50)
  const taking = lock.acquire()
  await until(() => warnings.length > 0)
  rmSync(join(directory, 'lock'))
  await taking
  await lock.release()
})

t.test('a suspended holder learns that it lost the lock before the next holder continues', async t => {
  const directory = t.testdir()
  const path = join(directory, 'lock')
  let wakeUp = () => {}
  const every = (_intervalMs: number, task: () => void) => {
    wakeUp = task
    return { cancel: () => {} }
  }
  const holder = lockOf(directory, 200, { ...systemClock, every })
  await holder.lock.acquire()
  const { place, ...rest } = JSON.parse(readFileSync(path, 'utf8'))
  writeFileSync(path, JSON.stringify({ ...rest, place: `elsewhere ${place}` }))

  const next = lockOf(directory, 200)
  let isTaken = false
  const taking = next.lock.acquire().then(() => {
    isTaken = true
  })
  await until(() => ![undefined, rest.id].includes(idIn(path)))
  wakeUp()
  await until(() => holder.lost.length > 0)
  t.notOk(isTaken)
  await taking
  t.same(next.lost, [])
  await next.lock.release()
})

t.test('a holder that loses its lock is notified once, and leaves the new lock alone', async t => {
  const directory = t.testdir()
  const path = join(directory, 'lock')
  const { lock, lost } = lockOf(directory)
  await lock.acquire()
  writeFileSync(path, 'somebody else')
  await until(() => lost.length > 0)
  t.match(lost[0]?.message, /no longer holds the lock/)
  await lock.release()
  t.equal(readFileSync(path, 'utf8'), 'somebody else')
  t.equal(lost.length, 1)

  rmSync(path)
  const second = lockOf(directory)
  await second.lock.acquire()
  rmSync(path)
  await until(() => second.lost.length > 0)
})

t.test('failing to renew the lock logs one warning and does not stop the server', async t => {
  const directory = unprivilegedDirectory(t)
  const path = join(directory, 'lock')
  const { lock, lost, warnings } = lockOf(directory)
  await lock.acquire()
  const renewals = () => Number(/"renewals":"(\d+)"/.exec(readFileSync(path, 'utf8'))?.[1])
  await until(() => renewals() > 0)
  chmodSync(path, 0)
  await unprivileged(directory, async () => {
    await until(() => warnings.length > 0 || lost.length > 0)
    await new Promise(resolve => setTimeout(resolve, 50))
  })
  chmodSync(path, 0o600)
  const before = renewals()
  await until(() => renewals() > before)
  t.same(lost, [])
  t.equal(warnings.length, 1)
  t.match(warnings[0], /failed to renew the directory lock/)
  await lock.release()
  await lock.release()
})

/** Returns the id in a lock file. A takeover may remove the file at any moment, so checking for it first would not help. */
function idIn(path: string): string | undefined {
  try {
    return /"id":"([^"]+)"/.exec(readFileSync(path, 'utf8'))?.[1]
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    throw error
  }
}

t.test('JSON that does not describe a process names no holder', async t => {
  for (const content of ['null', '7', '{"pid":"7"}', '{"pid":7,"place":1}'])
    t.equal(parseIdentity(content), undefined, content)
})

t.test('without /proc, a holder counts as running if it exists, even under another user', async t => {
  // No process has this pid, so it has no entry in /proc.
  const holder = { pid: 2 ** 30, started: '', pidScope: '' }
  let code: string | undefined
  const kill = () => {
    if (code !== undefined) throw Object.assign(new Error(code), { code })
    return true as const
  }
  t.intercept(process, 'platform', { value: 'darwin' })
  t.intercept(process, 'kill', { value: kill })
  const results: boolean[] = []
  for (code of [undefined, 'EPERM', 'ESRCH']) results.push(await isRunning(holder))
  t.same(results, [true, true, false])
})
