import t, { type Test } from 'tap'
import { type EraserJob, Erasers, PROCESSES_MAX } from '../../../../plugins/add-ons/erase/erasers.js'
import { type Client, MyelinError } from '../../../../src/client/index.js'
import { ManualClock, type Reservation } from '../../../../src/kernel/index.js'
import { range } from '../../../client/support/helpers.js'
import { until } from '../../../support/until.js'

const processCount = () => process.getActiveResourcesInfo().filter(name => name === 'ProcessWrap').length

function setUp(t: Test) {
  const clock = new ManualClock()
  const erasers = new Erasers(clock)
  const before = processCount()
  const processes = () => processCount() - before
  t.teardown(async () => {
    erasers.stopIdle()
    await until('the processes have ended', async () => processes() === 0)
  })
  /** Each fails the first call of one erasure. */
  const calls: (() => void)[] = []
  async function* call() {
    await new Promise<void>(resolve => calls.push(resolve))
    yield Promise.reject(new MyelinError('AXONIQ-1001', 'refused'))
  }
  const run = (signal = new AbortController().signal) => {
    const job: EraserJob = {
      request: Buffer.alloc(0),
      client: { call } as unknown as Client,
      memory: {} as Reservation,
      signal
    }
    return erasers.run(job)
  }
  const nextCall = async () => {
    await until('an erasure has begun', async () => calls.length > 0)
    return calls.shift()!
  }
  return { clock, processes, run, nextCall }
}

t.test('erasures share a few processes, which end when they are idle', async t => {
  const { clock, processes, run, nextCall } = setUp(t)
  const all = range(PROCESSES_MAX + 2).map(() =>
    t.rejects(run(), { name: 'ServerError', code: 'AXONIQ-1001' })
  )
  for (const _ of all) (await nextCall())()
  await Promise.all(all)
  t.equal(processes(), PROCESSES_MAX)
  clock.advance(60_000)
  await until('the processes have ended', async () => processes() === 0)
})

t.test('an aborted erasure ends its process', async t => {
  const { processes, run, nextCall } = setUp(t)
  const abort = new AbortController()
  const rejected = t.rejects(run(abort.signal), { name: 'AbortError' })
  await nextCall()
  abort.abort()
  await rejected
  await until('the process has ended', async () => processes() === 0)
})
