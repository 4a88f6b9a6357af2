// The effect of background work on appends.
import assert from 'node:assert'
import { once } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'
import { Worker } from 'node:worker_threads'
import { BUCKET, startSeaweedFs } from '../../test/support/seaweedfs.js'
import { TransformationClient } from '../../test/support/transformation-client.js'
import { closedLoop, type Load } from '../measuring/load.js'
import { type Metric, ratioOf, type Subject } from '../measuring/rounds.js'
import type { Run } from '../measuring/run.js'
import { type Myelin, withMyelin } from '../systems/myelin.js'
import { backUp, request, scrubAll } from '../systems/myelin-operations.js'
import { withSystems } from '../systems/system.js'
import { fill, openLoad, WORKLOADS } from '../workloads.js'

const CONTEXT = { classic: true, context: 'default' }
const DEADLINE_MS = 600_000
const QUERY = 'not payloadData contains "needle" | groupby(payloadType, count())'
const DASHBOARDS = 10

export function scrub(run: Run): Promise<void> {
  return withAppends(run, { events: 1_000_000, inFlight: 16 }, async (myelin, load) => {
    // As in production, the baseline includes the throttled background scrub.
    run.atMost('p99 ratio', await ratioDuring(run, load, 'a scrub', 'p99Ms', () => scrubAll(myelin)), 1.5)
  })
}

export function backup(run: Run): Promise<void> {
  return withAppends(run, { events: 300_000, inFlight: 64 }, async (myelin, load) => {
    let round = 0
    // Each backup has its own parent directory, so that it copies every file instead of linking to an earlier backup.
    const task = () => backUp(myelin, { folder: `round-${round++}/backup` })
    run.atLeast('rate ratio', await ratioDuring(run, load, 'a backup', 'perSecond', task), 0.9)
  })
}

export function backupToBucket(run: Run): Promise<void> {
  return withSystems([() => startSeaweedFs()], ([seaweed]) =>
    withAppends(
      run,
      { events: 300_000, inFlight: 16, env: { ...seaweed!.env, MYELIN_BACKUP_KEY: 'k'.repeat(32) } },
      async (myelin, load) => {
        let round = 0
        const task = () => backUp(myelin, { url: `s3://${BUCKET}/round-${round++}` })
        run.atMost('p99 ratio', await ratioDuring(run, load, 'a backup', 'p99Ms', task), 1.5)
      }
    )
  )
}

export function search(run: Run): Promise<void> {
  return withAppends(run, { events: 2_000_000, inFlight: 1 }, async (myelin, load) => {
    const searchAll = async () => {
      const response = await request(myelin, `/v1/search?${new URLSearchParams({ query: QUERY })}`)
      assert.match((await response.text()).slice(-1000), /event:done/)
    }
    run.atMost('p99 ratio', await ratioDuring(run, load, 'a search', 'p99Ms', searchAll), 2)
  })
}

/** Simulates open dashboards by their update streams, their only load on a node. Real browsers would compete with it for CPU time. */
export function dashboards(run: Run): Promise<void> {
  return withAppends(run, { events: 100_000, inFlight: 16 }, async (myelin, load) => {
    const watch = async (seconds: number) => {
      const signal = AbortSignal.timeout(Math.ceil(1000 * seconds))
      const stream = async () =>
        (await request(myelin, '/internal/dashboard/stream?details=true', { signal })).text()
      await Promise.all(
        Array.from({ length: DASHBOARDS }, () => stream().catch(error => assert(signal.aborted, error)))
      )
    }
    run.atMost(
      'CPU ratio',
      await ratioDuring(run, load, `${DASHBOARDS} open dashboards`, 'cpuMicros', watch),
      1.1
    )
  })
}

export function transformation(run: Run): Promise<void> {
  return withAppends(run, { events: 300_000, inFlight: 1 }, async (myelin, load, events) => {
    const server = myelin.server()
    const client = new TransformationClient(server.address)
    const workerData = { address: server.address, events }
    const sender = new Worker(new URL('./transformation-sender.js', import.meta.url), { workerData })
    let id = ''
    const collect = async () => {
      id = await client.start('benchmark')
      sender.postMessage(id)
      await once(sender, 'message')
    }
    const apply = async () => {
      server.output = ''
      await client.apply(id, (await client.newest())!.sequence)
      await server.waitFor(/APPLIED/, DEADLINE_MS)
      await client.call('Compact')
      await server.waitFor(/compaction finished/, DEADLINE_MS)
    }
    const phases = {
      collecting: () => closedLoop(load, collect()).finally(apply),
      applying: () => collect().then(() => closedLoop(load, apply()))
    }
    try {
      await once(sender, 'message')
      for (const [name, measure] of Object.entries(phases))
        run.atMost('p99 ratio', await ratioToBaseline(run, load, { name, measure }, 'p99Ms'), 2)
    } finally {
      client.close()
      await sender.terminate()
    }
  })
}

function withAppends(
  run: Run,
  defaults: {
    readonly events: number
    readonly inFlight: number
    readonly env?: Readonly<Record<string, string>>
  },
  work: (myelin: Myelin, load: Load, events: number) => Promise<void>
): Promise<void> {
  return withMyelin(
    { contexts: ['default'], classicPrefix: 'default', env: defaults.env ?? {} },
    async myelin => {
      const events = run.overrides.events ?? defaults.events
      await fill(myelin, events, CONTEXT)
      const load = (await openLoad(myelin, {
        ...WORKLOADS['classic-append-1'],
        ...CONTEXT,
        inFlight: defaults.inFlight
      }))!
      await closedLoop(load, run.schedule().warmUpSeconds)
      await work(myelin, load, events).finally(() => load.close())
    }
  )
}

/** Measures appends while a task runs, but for no longer than the baseline, so that they do not inflate the store. */
function ratioDuring(
  run: Run,
  load: Load,
  name: string,
  metric: Metric,
  task: (seconds: number) => Promise<unknown>
): Promise<number> {
  const measure = async (seconds: number) => {
    const running = task(seconds)
    return closedLoop(load, Promise.race([running, delay(1000 * seconds)])).finally(() => running)
  }
  return ratioToBaseline(run, load, { name, measure }, metric)
}

async function ratioToBaseline(run: Run, load: Load, subject: Subject, metric: Metric): Promise<number> {
  const baseline = { name: 'baseline', measure: (seconds: number) => closedLoop(load, seconds) }
  const title = `classic append, ${load.inFlight} in flight`
  const [alone, beside] = await run.compare(title, [baseline, subject], { seconds: 4, warmUpSeconds: 0 })
  return ratioOf(beside!, alone!, metric)
}
