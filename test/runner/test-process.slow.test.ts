import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { testDirectory } from '../support/test-directory.js'
import type { FileRequest } from './process-main.js'
import { TestProcess } from './test-process.js'

/** Starts a test process, and returns a function that runs the text of a file in it. */
function start(t: Test) {
  const directory = testDirectory(t)
  const testProcess = new TestProcess(process.env)
  t.teardown(() => testProcess.close())
  return (text: string, request: Partial<FileRequest> = {}) => {
    const path = join(directory, `${testProcess.paths.length}.mjs`)
    writeFileSync(
      path,
      `import t from 'tap'\nimport { setTimeout as sleep } from 'node:timers/promises'\n${text}`
    )
    return testProcess.run({ path, timeoutMs: 60_000, isShared: true, lingerMsMax: 60_000, ...request })
  }
}

t.test('files share a process, but neither their hooks nor their directories', async t => {
  const run = start(t)
  const first = await run(`
    const seen = (globalThis.seen = [])
    t.beforeEach(() => void seen.push('hook'))
    t.teardown(() => void seen.push('teardown'))
    t.test('a', async t => { globalThis.directory = t.testdirName })
    t.test('b', { skip: 'no Java' }, async () => {})
    setTimeout(() => seen.push('timer'), 200)`)
  t.match(first, { passed: 1, failed: 0, skipped: ['b # SKIP no Java'] })
  const second = await run(`
    t.test('a', async t => t.not(t.testdirName, globalThis.directory))
    t.test('b', async t => t.same(globalThis.seen.toSorted(), ['hook', 'teardown', 'timer']))`)
  t.match(second, { passed: 2, failed: 0, skipped: { length: 0 } })
})

const LOST = "new Error(['lost', 'error'].join(' '))"
const FAULTS: Record<string, [text: string, details: RegExp, request?: Partial<FileRequest>]> = {
  'a failed assertion': ["t.test('a', async t => t.equal(1, 2, 'the sum'))", /not ok 1 - the sum/],
  'an error while loading': [`throw ${LOST}`, /lost error/],
  'an uncaught error': [
    `t.test('a', async () => { setTimeout(() => { throw ${LOST} }); await sleep(60_000) })`,
    /lost error/
  ],
  'an unhandled rejection': [
    `t.test('a', async () => { Promise.reject(${LOST}); await sleep(60_000) })`,
    /lost error/
  ],
  'an error after the last test': [
    `t.test('a', async () => { t.on('end', () => setTimeout(() => Promise.reject(${LOST}), 50)) })`,
    /lost error/
  ],
  'an assertion after the last test': [
    "t.test('a', async inner => { t.on('end', () => setTimeout(() => inner.pass())) })",
    /assertion after/
  ],
  'an early exit': [
    "t.test('a', async () => {}); t.test('b', async () => process.exit(0))",
    /test unfinished/
  ],
  'a promise that never settles': ["t.test('a', () => new Promise(() => {}))", /test unfinished/],
  'a timeout': ["t.test('a', () => sleep(60_000))", /timeout!/, { timeoutMs: 500 }],
  'a timer that outlives the file': [
    "t.test('a', async () => { setInterval(() => {}, 10) })",
    /still active.*Timeout/,
    { lingerMsMax: 50 }
  ],
  'a change to the process': [
    "t.test('a', async () => { process.env.LEFT = '1'; Date.now = () => 0; process.chdir('/') })",
    /changed Date\.now, the working directory, process\.env\.LEFT/
  ]
}

for (const [fault, [text, details, request]] of Object.entries(FAULTS))
  t.test(`${fault} fails a file that is not the first of its process`, async t => {
    const run = start(t)
    t.match(await run("t.test('a', async () => {})"), { passed: 1, failed: 0 })
    const report = await run(text, request)
    t.ok(report.failed > 0)
    t.match(report.details, details)
  })

t.test('a file with a process of its own may change it, but must exit with 0', async t => {
  const request = { isShared: false }
  t.match(await start(t)("t.test('a', async () => { process.env.LEFT = '1' })", request), { failed: 0 })
  const crash = "t.test('a', async () => { process.on('exit', () => process.kill(process.pid, 'SIGKILL')) })"
  t.match(await start(t)(crash, request), { failed: 1 })
})
