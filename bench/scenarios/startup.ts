import { setTimeout as delay } from 'node:timers/promises'
import { ServerProcess, type ServerProcessOptions } from '../../test/support/server-process.js'
import { shippedServer } from '../../test/support/shipped-server.js'
import { LAST_RELEASE, releaseServer } from '../../test/upgrade/last-release.js'
import { alternate, ratioOf, type Sample } from '../measuring/rounds.js'
import type { Run } from '../measuring/run.js'
import { cpuMsSinceStart, residentMegabytes } from '../measuring/usage.js'
import { NATS } from '../systems/nats.js'
import { installed, type PeerSystem } from '../systems/peer.js'
import { POSTGRESQL } from '../systems/postgresql.js'
import { UMADB } from '../systems/umadb.js'

const TIME_RATIO_MAX = 1.05
const MEMORY_RATIO_MAX = 1.1
/** V8 releases the garbage from startup only after several idle seconds. */
const IDLE_MS = 30_000

interface Started {
  readonly name: string
  readonly pid: number
  readonly elapsedMs: number
  stop(): Promise<void>
}

/** Measures the time that an empty server takes to start, and its memory when idle. Every round starts new servers. */
export async function startup(run: Run): Promise<void> {
  const checkout = releaseServer(LAST_RELEASE)
  // Bundles now if necessary, so that it does not count as startup time.
  shippedServer()
  const starts = [
    () => startMyelin(LAST_RELEASE, { checkout }),
    () => startMyelin('Myelin', {}),
    ...installed(run, [UMADB, POSTGRESQL, NATS]).map(start => async () => startedPeer(await start()))
  ]
  const all = starts.map(() => [] as Started[])
  try {
    const series = await alternate(
      starts.map((start, i) => ({
        name: '',
        async measure(): Promise<Sample> {
          const started = await start()
          all[i]!.push(started)
          return { elapsedMs: started.elapsedMs, cpuMs: cpuMsSinceStart(started.pid) }
        }
      })),
      { ...run.schedule(), warmUpSeconds: 0 }
    )
    await delay(IDLE_MS)
    const [release, now] = run.record(
      'start, and memory when idle',
      all.map((servers, i) => ({
        name: servers[0]!.name,
        samples: servers.map(({ pid }, round) => ({
          ...series[i]!.samples[round],
          megabytes: residentMegabytes([pid])
        }))
      }))
    )
    run.atMost(`start time relative to ${LAST_RELEASE}`, ratioOf(now!, release!, 'elapsedMs'), TIME_RATIO_MAX)
    run.atMost(
      `idle memory relative to ${LAST_RELEASE}`,
      ratioOf(now!, release!, 'megabytes'),
      MEMORY_RATIO_MAX
    )
  } finally {
    for (const started of all.flat()) await started.stop()
  }
}

/** Measures the second start, because the first also probes the storage engine and fills the compile cache. */
async function startMyelin(name: string, options: ServerProcessOptions): Promise<Started> {
  const first = await ServerProcess.start(options)
  await first.stop()
  const startedMs = performance.now()
  const server = await ServerProcess.start({ ...options, directory: first.directory })
  return { name, pid: server.pid, elapsedMs: performance.now() - startedMs, stop: () => server.remove() }
}

function startedPeer({ name, processes, stop }: PeerSystem): Started {
  return { name, pid: processes[0]!.pid, elapsedMs: processes[0]!.startMs, stop }
}
