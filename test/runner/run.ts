import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync, writeFileSync } from 'node:fs'
import { availableParallelism, constants, setPriority } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { killOnExit } from '../support/process-guard.js'
import { repository } from '../support/repository.js'
import { shippedServer } from '../support/shipped-server.js'
import { type Report, readReport } from './report.js'
import { isSlow, runsAlone, runsInBackground, shareOf } from './test-kinds.js'

// `run.js [OPTIONS] [PATH_SUBSTRING…]` runs each test file in a plain Node process. The `tap` CLI would add loaders to each process, and
// those take longer to start than most files take to run.
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    /** Includes the slow files. */
    all: { type: 'boolean', default: false },
    /** Leaves out the files whose path contains this text. */
    except: { type: 'string' },
    /** `2/4` runs the second of four shares of the files. */
    shard: { type: 'string', default: '1/1' },
    jobs: { type: 'string' },
    /** A file that receives each test file's duration in seconds, longest first. */
    durations: { type: 'string' }
  }
})
// Tests spend much of their time waiting for disks and elections, so there is one more job than there are cores.
const jobs = Number(values.jobs ?? availableParallelism() + 1)
const TIMEOUT_SECONDS = Number(process.env.TAP_TIMEOUT ?? (process.env.CI_FULL === '1' ? 18_000 : 900))
const BACKGROUND_TIMEOUT_SECONDS = Math.max(TIMEOUT_SECONDS, 3600)
const REPEATED_CHARACTERS = 500
const PRELOAD = `--import=${new URL('without-async-hooks.js', import.meta.url)}`
/** Saves about a fifth of each server's startup time, on Node 22 and later. Cached code would make the coverage imprecise. */
const COMPILE_CACHE = process.env.NODE_V8_COVERAGE
  ? {}
  : { NODE_COMPILE_CACHE: join(repository, 'dist', 'compile-cache') }

const files = readdirSync(join(repository, 'test'), { recursive: true, encoding: 'utf8' })
  .map(file => `test/${file.replaceAll('\\', '/')}`)
  .filter(file => file.endsWith('.test.ts'))
  .sort()
const chosen = shareOf(
  files
    .filter(file =>
      positionals.length > 0
        ? positionals.some(pattern => file.includes(pattern))
        : values.all || !isSlow(file)
    )
    .filter(file => values.except === undefined || !file.includes(values.except)),
  values.shard
)
const background = chosen.filter(runsInBackground)
// Long files go first, so that no core is idle while the last one finishes.
const ordinary = chosen
  .filter(file => !runsAlone(file) && !runsInBackground(file))
  .sort((a, b) => Number(isSlow(b)) - Number(isSlow(a)))
const totals = { passed: 0, failed: 0, skipped: 0 }
/** The start of each failure is repeated at the end, because long logs are often truncated. */
const failures: string[] = []
const durations: { file: string; seconds: number }[] = []

shippedServer()
const workers = Array.from({ length: jobs }, () => work(ordinary).then(() => work(background)))
await Promise.all([...workers, work(background)])
await work(chosen.filter(runsAlone))
if (values.durations !== undefined) {
  durations.sort((a, b) => b.seconds - a.seconds)
  writeFileSync(
    values.durations,
    durations.map(({ file, seconds }) => `${seconds.toFixed(1)}\t${file}\n`).join('')
  )
}
for (const failure of failures) console.log(failure)
if (chosen.length < files.length)
  console.log(`Ran ${chosen.length} of ${files.length} files; use npm run test:all to run all of them`)
console.log(`${totals.passed} passed, ${totals.failed} failed, ${totals.skipped} skipped`)
process.exitCode = totals.failed > 0 || totals.passed + totals.skipped === 0 ? 1 : 0

async function work(waiting: string[]): Promise<void> {
  for (let file = waiting.shift(); file !== undefined; file = waiting.shift()) {
    const startMs = performance.now()
    const { passed, failed, skipped, details } = await run(file)
    totals.passed += passed
    totals.failed += failed
    totals.skipped += skipped.length
    const seconds = (performance.now() - startMs) / 1000
    durations.push({ file, seconds })
    console.log(`${failed > 0 ? 'FAILED' : 'ok'} ${file} ${seconds.toFixed(1)} s`)
    for (const name of skipped) console.log(`  skipped: ${name}`)
    if (failed === 0) continue
    failures.push(`FAILED ${file}\n${details.slice(0, REPEATED_CHARACTERS)}`)
    console.log(details)
  }
}

async function run(file: string): Promise<Report> {
  const timeoutSeconds = runsInBackground(file) ? BACKGROUND_TIMEOUT_SECONDS : TIMEOUT_SECONDS
  const child = spawn(process.execPath, [PRELOAD, join('dist', file.replace(/\.ts$/, '.js'))], {
    cwd: repository,
    env: {
      ...COMPILE_CACHE,
      ...process.env,
      // Node 20 spends 0.15 s on these at every start. Only slow tests need them, to install packages.
      ...(!isSlow(file) && { NODE_EXTRA_CA_CERTS: undefined }),
      TAP_TIMEOUT: String(timeoutSeconds),
      MYELIN_TEST_IS_BUNDLED: '1'
    },
    stdio: ['ignore', 'pipe', 'pipe'],
    detached: true,
    // Kills a test that blocks the event loop and so cannot notice its own timeout.
    timeout: (timeoutSeconds + 30) * 1000,
    killSignal: 'SIGKILL'
  })
  killOnExit(child)
  if (runsInBackground(file)) lowerPriority(child.pid!)
  let [output, errors] = ['', '']
  child.stdout.setEncoding('utf8').on('data', text => (output += text))
  child.stderr.setEncoding('utf8').on('data', text => (errors += text))
  // A process leaked by the test may keep the pipes open.
  child.once('exit', () => setTimeout(() => child.stdio.map(pipe => pipe?.destroy()), 10_000).unref())
  const [exitCode] = (await once(child, 'close')) as [number | null]
  return readReport(`${output}\n${errors}`, exitCode)
}

function lowerPriority(pid: number): void {
  const nice = constants.priority.PRIORITY_LOW
  setPriority(pid, nice)
  try {
    // Linux may divide CPU time between sessions first, and a detached process has its own session. See autogroups in sched(7).
    writeFileSync(`/proc/${pid}/autogroup`, String(nice))
  } catch {
    // Without autogroups, the process priority is sufficient.
  }
}
