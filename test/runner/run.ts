import { readdirSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { basename, join } from 'node:path'
import { parseArgs } from 'node:util'
import { repository } from '../support/repository.js'
import { shippedServer } from '../support/shipped-server.js'
import { compiledPath, findAffected } from './changes.js'
import { type Duration, readDurations, recordDurations } from './durations.js'
import type { Report } from './report.js'
import { isSlow, runsAlone, runsInBackground, shareOf, sharesProcess } from './test-kinds.js'
import { TestProcess } from './test-process.js'

// `run.js [OPTIONS] [PATH_SUBSTRING…]` runs test files in a few plain Node.js processes. The `tap` CLI would start one for each file, and
// loading its modules takes longer than most files take to run.
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    /** Includes the slow files. */
    all: { type: 'boolean', default: false },
    /** Runs only the files that the changes since `--base` can affect. */
    changed: { type: 'boolean', default: false },
    base: { type: 'string', default: 'main' },
    /** Leaves out the files whose path contains this text. May be repeated. */
    except: { type: 'string', multiple: true, default: [] },
    /** `2/4` runs the second of four shares of the files. */
    shard: { type: 'string', default: '1/1' },
    jobs: { type: 'string' },
    /** Gives each file a process of its own, which shows whether it depends on the files before it. */
    isolate: { type: 'boolean', default: false },
    /** Writes the durations of the files that pass to test/durations.tsv. */
    record: { type: 'boolean', default: false }
  }
})
// Tests spend much of their time waiting for disks and elections, so there is one more job than there are cores.
const jobs = Number(values.jobs ?? availableParallelism() + 1)
const TIMEOUT_SECONDS = Number(process.env.TAP_TIMEOUT ?? (process.env.CI_FULL === '1' ? 18_000 : 900))
const BACKGROUND_TIMEOUT_SECONDS = Math.max(TIMEOUT_SECONDS, 3600)
const LINGER_MS_MAX = 10_000
/** A module is never unloaded, so a process keeps whatever its files hold at their top level, and slow files hold much. */
const SLOW_FILES_PER_PROCESS_MAX = 16
const REPEATED_CHARACTERS = 500
/** Saves about a fifth of each server's startup time. Cached code would make the coverage imprecise. */
const COMPILE_CACHE = process.env.NODE_V8_COVERAGE
  ? {}
  : { NODE_COMPILE_CACHE: join(repository, 'dist', 'compile-cache') }

const files = readdirSync(join(repository, 'test'), { recursive: true, encoding: 'utf8' })
  .map(file => `test/${file.replaceAll('\\', '/')}`)
  .filter(file => file.endsWith('.test.ts'))
  .sort()
const chosen = shareOf(choose(), values.shard)
const recorded = readDurations()
const recordedSeconds = (file: string) => recorded.get(file)?.seconds ?? 0
// Long files go first, so that no core is idle while the last one finishes.
const ordered = chosen.toSorted(
  (a, b) => Number(isSlow(b)) - Number(isSlow(a)) || recordedSeconds(b) - recordedSeconds(a)
)
const background = ordered.filter(runsInBackground)
const ordinary = ordered.filter(file => !runsAlone(file) && !runsInBackground(file))
const totals = { passed: 0, failed: 0, skipped: 0 }
/** The start of each failure is repeated at the end, because long logs are often truncated. */
const failures: string[] = []
const measured = new Map<string, Duration>()

shippedServer()
const workers = Array.from({ length: jobs }, () => work(ordinary).then(() => work(background)))
await Promise.all([...workers, work(background)])
await work(ordered.filter(runsAlone))
if (values.record) recordDurations(measured)
for (const failure of failures) console.log(failure)
if (chosen.length < files.length)
  console.log(`Ran ${chosen.length} of ${files.length} files; use npm run test:all to run all of them`)
console.log(`${totals.passed} passed, ${totals.failed} failed, ${totals.skipped} skipped`)
// A change may well affect no test, whereas a pattern that matches none is a mistake.
const isMissingTests = totals.passed + totals.skipped === 0 && !values.changed
process.exitCode = totals.failed > 0 || isMissingTests ? 1 : 0

function choose(): string[] {
  const changes = values.changed ? findAffected(values.base) : undefined
  const isWanted = (file: string) =>
    positionals.length > 0
      ? positionals.some(pattern => file.includes(pattern))
      : values.all || !isSlow(file) || changes?.changed.includes(file)
  return files
    .filter(file => isWanted(file) && (changes?.affected.has(file) ?? true))
    .filter(file => !values.except.some(pattern => file.includes(pattern)))
}

/** Runs files from the front of `waiting` until it is empty. */
async function work(waiting: string[]): Promise<void> {
  let shared: TestProcess | undefined
  for (let file = waiting.shift(); file !== undefined; file = waiting.shift()) {
    const startMs = performance.now()
    const isShared = sharesProcess(file) && !values.isolate
    if (isShared) shared ??= startProcess(file)
    const testProcess = isShared ? shared! : startProcess(file)
    const earlier = testProcess.paths.map(path => basename(path, '.test.js'))
    const cpuSecondsBefore = testProcess.cpuSeconds
    const report = await testProcess.run({
      path: compiledPath(file),
      timeoutMs: timeoutSeconds(file) * 1000,
      isShared,
      lingerMsMax: LINGER_MS_MAX
    })
    const seconds = (performance.now() - startMs) / 1000
    print(`${file} ${seconds.toFixed(1)} s`, report)
    if (report.failed === 0) {
      measured.set(file, { seconds, cpuSeconds: testProcess.cpuSeconds - cpuSecondsBefore })
      if (isShared && isSlow(file) && testProcess.paths.length >= SLOW_FILES_PER_PROCESS_MAX) {
        await retire(testProcess)
        shared = undefined
      }
      continue
    }
    if (earlier.length > 0)
      console.log(`To run it without the files before it (${earlier.join(' ')}):\n  npm test -- ${file}`)
    await testProcess.close()
    if (isShared) shared = undefined
  }
  if (shared !== undefined) await retire(shared)
}

/** Ends a shared process whose files have all passed. */
async function retire(shared: TestProcess): Promise<void> {
  const exitCode = await shared.close()
  if (exitCode === 0) return
  const details = `It exited with ${exitCode ?? 'a signal'} after running ${shared.paths.join(', ')}`
  print('a shared process', { passed: 0, failed: 1, skipped: [], details })
}

function startProcess(file: string): TestProcess {
  const testProcess = new TestProcess({
    ...COMPILE_CACHE,
    ...process.env,
    // Node.js takes time to load these. Only slow tests need them, to install packages.
    ...(!isSlow(file) && { NODE_EXTRA_CA_CERTS: undefined }),
    TAP_TIMEOUT: String(timeoutSeconds(file)),
    MYELIN_TEST_IS_BUNDLED: '1'
  })
  if (runsInBackground(file)) testProcess.lowerPriority()
  return testProcess
}

function timeoutSeconds(file: string): number {
  return runsInBackground(file) ? BACKGROUND_TIMEOUT_SECONDS : TIMEOUT_SECONDS
}

function print(title: string, { passed, failed, skipped, details }: Report): void {
  totals.passed += passed
  totals.failed += failed
  totals.skipped += skipped.length
  console.log(`${failed > 0 ? 'FAILED' : 'ok'} ${title}`)
  for (const name of skipped) console.log(`  skipped: ${name}`)
  if (failed === 0) return
  failures.push(`FAILED ${title}\n${details.slice(0, REPEATED_CHARACTERS)}`)
  console.log(details)
}
