import { createHash } from 'node:crypto'
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { DirectoryLock } from '../../plugins/journal/directory-lock.js'
import { silentLogger, systemClock } from '../../src/kernel/index.js'

export interface FixtureBuild {
  /** The output directory, which git ignores. */
  readonly directory: string
  /** The source directory. Every file in it except those under `target` is an input of the build. */
  readonly sources: string
  readonly build: () => Promise<void>
}

/** How long to wait for another test's build, which may have to download its dependencies first. */
const DEADLINE_MS = 400_000

/**
 * Builds a fixture that several tests share. Later tests and runs reuse the output until a source file changes. Concurrent tests wait for
 * the one that is building.
 */
export async function buildOnce({ directory, sources, build }: FixtureBuild): Promise<void> {
  const stamp = join(directory, 'built-from')
  const digest = digestOf(sources)
  mkdirSync(directory, { recursive: true })
  const lock = await locked(directory)
  try {
    if (readIfThere(stamp) === digest) return
    await build()
    writeFileSync(stamp, digest)
  } finally {
    await lock.release()
  }
}

async function locked(directory: string): Promise<DirectoryLock> {
  const endMs = performance.now() + DEADLINE_MS
  const onLost = (error: Error) => {
    throw error
  }
  for (;;) {
    const lock = new DirectoryLock(directory, { clock: systemClock, log: silentLogger, onLost })
    try {
      await lock.acquire()
      return lock
    } catch (error) {
      if (performance.now() > endMs) throw error
      await setTimeout(100)
    }
  }
}

function digestOf(sources: string): string {
  const hash = createHash('sha256')
  const files = readdirSync(sources, { recursive: true, withFileTypes: true })
    .filter(entry => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name))
    .filter(file => !file.startsWith(join(sources, 'target')))
  for (const file of files.sort()) hash.update(`${file}\0`).update(readFileSync(file))
  return hash.digest('hex')
}

function readIfThere(file: string): string | undefined {
  try {
    return readFileSync(file, 'utf8')
  } catch {
    return undefined
  }
}
