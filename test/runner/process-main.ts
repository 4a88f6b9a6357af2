// The program of a test process. It runs the files that the runner sends it one after the other, so that tap and the product are loaded only
// once. Each file gets a root test of its own, and prints the same TAP as it would under plain `node`.
import './without-async-hooks.js'
import { once } from 'node:events'
import { pathToFileURL } from 'node:url'
import type { Test } from 'tap'
import { changesSince, processState } from './process-state.js'
import { END_OF_FILE } from './report.js'

export interface FileRequest {
  /** The absolute path of the compiled file. */
  readonly path: string
  readonly timeoutMs: number
  /** Whether other files may follow, so that this one must leave the process as it found it. */
  readonly isShared: boolean
  /** How long sockets, timers and child processes may outlive the file's last test. */
  readonly lingerMsMax: number
}

let root: Test | undefined

// tap looks for its root test under this symbol, so that several copies of it can share one. Every file imports the same `t`, which
// therefore has to stand for the root test of whichever file is running.
Reflect.set(
  globalThis,
  Symbol.for('TAP private constructor'),
  new Proxy(
    {},
    {
      get(_, key) {
        const member: unknown = root && Reflect.get(root, key)
        return typeof member === 'function' ? member.bind(root) : member
      },
      set: (_, key, value) => Reflect.set(root!, key, value)
    }
  )
)
const tap = await import('tap')

// Without this listener, tap could blame a test of an earlier file, which has ended and would only print the error.
process.on('uncaughtException', error => fail(error))
process.on('exit', () => root?.results ?? root?.endAll())
waitForFile()

/** The listener keeps the process alive, so there must be none while a file runs. */
function waitForFile(): void {
  process.once('message', (request: FileRequest) => void runFile(request).then(waitForFile))
}

async function runFile({ path, timeoutMs, isShared, lingerMsMax }: FileRequest): Promise<void> {
  // tap names a test's directory after the main script.
  process.argv[1] = path
  const options: Test['options'] = {
    name: 'TAP',
    timeout: timeoutMs,
    cb: () => import(pathToFileURL(path).href)
  }
  const test = new tap.Test(options)
  root = test
  const before = processState()
  test.pipe(process.stdout)
  const ended = new Promise(resolve => test.on('end', () => resolve(undefined)))
  test.runMain(() => {})
  await ended
  // Whatever the failure left behind ends with the process.
  if (!test.passing()) process.exit(1)

  const timer = setTimeout(() => {
    const resources = process.getActiveResourcesInfo().join(', ')
    fail(
      `These were still active ${lingerMsMax} ms after the last test: ${resources}. End them in a teardown.`
    )
  }, lingerMsMax).unref()
  // Node.js emits the event only after an iteration of the event loop.
  setImmediate(() => {})
  await once(process, 'beforeExit')
  clearTimeout(timer)

  // An assertion after the end of its test changes the result.
  if (!test.passing()) process.exit(1)
  const changes = isShared ? changesSince(before) : []
  if (changes.length > 0)
    fail(
      `The file has changed ${changes.join(', ')} for the files after it. Undo that, or put .isolated. in its name.`
    )
  process.stdout.write(END_OF_FILE)
}

function fail(reason: unknown): never {
  console.error(reason)
  process.exit(1)
}
