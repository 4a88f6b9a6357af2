import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'
import { promisify } from 'node:util'
import { isMainThread, parentPort, Worker } from 'node:worker_threads'
import { closedLoop, openLoop } from '../measuring/load.js'
import { medianOf, ratioOf, type Sample } from '../measuring/rounds.js'
import type { Run } from '../measuring/run.js'
import { Myelin } from '../systems/myelin.js'
import { connectToMyelin } from '../systems/myelin-client.js'
import { succeeds, withSystems } from '../systems/system.js'
import { fill, markFilled, openLoad, replayOf, WORKLOADS, type Workload } from '../workloads.js'

const NOISY = { context: 'noisy' }
const NOISY_EVENTS = 500_000
const INTERVAL_MS = 10
/** Starving the heavy load would be no solution. */
const HEAVY_RATIO_MIN = 0.6
const HEAVY_LOADS: readonly (Workload & { readonly isEvicted?: boolean })[] = [
  { ...replayOf(50_000), title: 'eight replays', inFlight: 8 },
  { ...WORKLOADS.bulk, title: 'bulk appends, 16 × 100' },
  { ...WORKLOADS['source-32'], title: '32 sources from disk', isEvicted: true }
]

interface HeavyRequest {
  readonly index: number
  readonly port: number
  readonly seconds: number
}

/**
 * Measures the latency of a quiet context while another context of the same server is under heavy load. The control sends that load to a
 * second server on the same cores and disk, which shows how much of the delay the machine causes.
 */
export function neighbours(run: Run): Promise<void> {
  const starts = ['control', 'same server'].map(
    name => () => Myelin.start({ name, contexts: ['default', NOISY.context] })
  )
  return withSystems(starts, async systems => {
    for (const system of systems) await fill(system, NOISY_EVENTS, NOISY)
    const appends = (await openLoad(systems[1]!, WORKLOADS['append-1']))!
    const commands = (await openLoad(systems[1]!, WORKLOADS['command-1']))!
    // The heavy client has a thread of its own, so that it does not delay the quiet one.
    const worker = new Worker(new URL(import.meta.url))
    const measure = async (system: Myelin, index: number, seconds: number): Promise<Sample> => {
      worker.postMessage({ index, port: system.server().grpcPort, seconds } satisfies HeavyRequest)
      const window = delay(900 * seconds)
      const [[heavy], append, command] = await Promise.all([
        once(worker, 'message') as Promise<[Sample]>,
        openLoop(appends, INTERVAL_MS, window),
        delay(INTERVAL_MS / 2).then(() => openLoop(commands, INTERVAL_MS, window)),
        HEAVY_LOADS[index]!.isEvicted && evictFor(system.server().directory, seconds)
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
      for (const [index, { title }] of HEAVY_LOADS.entries()) {
        const subjects = systems.map(system => ({
          name: system.name,
          measure: (seconds: number) => measure(system, index, seconds)
        }))
        const [control, shared] = await run.compare(title, subjects, {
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
  parentPort!.on('message', async ({ index, port, seconds }: HeavyRequest) => {
    const server = { pids: [], connect: () => connectToMyelin(port, NOISY) }
    markFilled(server, NOISY_EVENTS, NOISY)
    const load = (await openLoad(server, { ...HEAVY_LOADS[index]!, ...NOISY }))!
    parentPort!.postMessage(await closedLoop(load, seconds).finally(() => load.close()))
  })
