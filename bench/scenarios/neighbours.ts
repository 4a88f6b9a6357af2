import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'
import { promisify } from 'node:util'
import { isMainThread, parentPort, Worker } from 'node:worker_threads'
import { closedLoop, openLoop } from '../measuring/load.js'
import { medianOf, ratioOf, type Sample } from '../measuring/rounds.js'
import type { Run } from '../measuring/run.js'
import { select } from '../options.js'
import { Myelin } from '../systems/myelin.js'
import { connectToMyelin } from '../systems/myelin-client.js'
import { ENCRYPTION_PROPERTIES, encrypt, SUBJECT } from '../systems/myelin-encryption.js'
import { succeeds, withSystems } from '../systems/system.js'
import {
  fill,
  markFilled,
  openLoad,
  replayOf,
  STORED_EVENTS,
  WORKLOADS,
  type Workload
} from '../workloads.js'

/** The contexts that receive the heavy loads, and how many events they have. */
const EVENTS = { noisy: 500_000, encrypted: STORED_EVENTS }
const INTERVAL_MS = 10
/** Starving the heavy load would be no solution. */
const HEAVY_RATIO_MIN = 0.6
const HEAVY_LOADS = {
  replays: { ...replayOf(50_000), title: 'eight replays', inFlight: 8, context: 'noisy' },
  encrypted: {
    ...replayOf(EVENTS.encrypted / 5),
    title: 'an encrypted replay',
    inFlight: 1,
    context: 'encrypted'
  },
  bulk: { ...WORKLOADS.bulk, title: 'bulk appends, 16 × 100', context: 'noisy' },
  sources: { ...WORKLOADS['source-32'], title: '32 sources from disk', context: 'noisy' }
} as const satisfies Record<string, Workload>
type RowName = keyof typeof HEAVY_LOADS

interface HeavyRequest {
  readonly row: RowName
  readonly port: number
  readonly seconds: number
}

/**
 * Measures the latency of a quiet context while another context of the same server is under heavy load. The control sends that load to a
 * second server on the same cores and disk, which shows how much of the delay the machine causes.
 */
export function neighbours(run: Run): Promise<void> {
  const rows = select(Object.keys(HEAVY_LOADS) as RowName[], run.overrides.rows)
  const contexts = [...new Set(rows.map(row => HEAVY_LOADS[row].context))]
  const starts = ['control', 'same server'].map(
    name => () =>
      Myelin.start({ name, contexts: ['default', ...contexts], properties: ENCRYPTION_PROPERTIES })
  )
  return withSystems(starts, async systems => {
    for (const context of contexts) {
      if (context === 'encrypted')
        for (const system of systems) await encrypt(system, context, SUBJECT.perEntity)
      await Promise.all(systems.map(system => fill(system, EVENTS[context], { context })))
    }
    const appends = (await openLoad(systems[1]!, WORKLOADS['append-1']))!
    const commands = (await openLoad(systems[1]!, WORKLOADS['command-1']))!
    // The heavy client has a thread of its own, so that it does not delay the quiet one.
    const worker = new Worker(new URL(import.meta.url))
    const measure = async (system: Myelin, row: RowName, seconds: number): Promise<Sample> => {
      worker.postMessage({ row, port: system.server().grpcPort, seconds } satisfies HeavyRequest)
      const window = delay(900 * seconds)
      const [[heavy], append, command] = await Promise.all([
        once(worker, 'message') as Promise<[Sample]>,
        openLoop(appends, INTERVAL_MS, window),
        delay(INTERVAL_MS / 2).then(() => openLoop(commands, INTERVAL_MS, window)),
        row === 'sources' && evictFor(system.server().directory, seconds)
      ])
      return {
        p50Ms: append.p50Ms!,
        p99Ms: append.p99Ms!,
        commandP50Ms: command.p50Ms!,
        commandP99Ms: command.p99Ms!,
        backgroundPerSecond: heavy.perSecond!
      }
    }
    try {
      for (const load of [appends, commands]) await closedLoop(load, 2)
      for (const row of rows) {
        const subjects = systems.map(system => ({
          name: system.name,
          measure: (seconds: number) => measure(system, row, seconds)
        }))
        const [control, shared] = await run.compare(HEAVY_LOADS[row].title, subjects, {
          rounds: 3,
          seconds: 4,
          warmUpSeconds: 1
        })
        for (const metric of ['p50Ms', 'p99Ms'] as const)
          run.atMost(
            `append ${metric.slice(0, 3)} in ms (twice the control + 1)`,
            medianOf(shared!, metric),
            2 * medianOf(control!, metric) + 1
          )
        run.atLeast(
          'heavy load relative to the control',
          ratioOf(shared!, control!, 'backgroundPerSecond'),
          HEAVY_RATIO_MIN
        )
      }
    } finally {
      await Promise.all([worker.terminate(), appends.close(), commands.close()])
    }
  })
}

/** Keeps dropping a server's files from the page cache, as a store that is larger than memory would. */
async function evictFor(directory: string, seconds: number): Promise<void> {
  const drop = 'data -type f -size +64k -exec dd if={} iflag=nocache count=0 status=none ;'.split(' ')
  for (const endMs = performance.now() + 1000 * seconds; performance.now() < endMs; await delay(500))
    // `find` fails if the server deletes a file meanwhile.
    await succeeds(promisify(execFile)('find', drop, { cwd: directory }))
}

if (!isMainThread)
  parentPort!.on('message', async ({ row, port, seconds }: HeavyRequest) => {
    const workload = HEAVY_LOADS[row]
    const server = { pids: [], connect: () => connectToMyelin(port, workload) }
    markFilled(server, EVENTS[workload.context], workload)
    const load = (await openLoad(server, workload))!
    parentPort!.postMessage(await closedLoop(load, seconds).finally(() => load.close()))
  })
