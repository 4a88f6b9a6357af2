// Compares appends with no dashboard open and with ten open. Exits with 1 if the dashboards add more than 10% CPU time.
import assert from 'node:assert'
import { setTimeout as delay } from 'node:timers/promises'
import { BytesClient } from '../../test/support/bytes-client.js'
import { ServerProcess } from '../../test/support/server-process.js'
import { cpuMicros, measure, type Row, table } from '../measure.js'
import { median } from '../raft/stats.js'
import { Appender } from '../scenarios/append.js'

const DASHBOARDS = 10
const ROUNDS = 7
const IN_FLIGHT = 16
const IDLE_MS = 10_000
const RATIO_MAX = 1.1

const server = await ServerProcess.start()
const client = new BytesClient(server.address)
try {
  await appends(DASHBOARDS)
  const pairs: [alone: Row, watched: Row][] = []
  for (let round = 0; round < ROUNDS; round++) pairs.push([await appends(0), await appends(DASHBOARDS)])
  const time = median(pairs.map(([alone, watched]) => watched.serverMicros! / alone.serverMicros!))
  const rate = median(pairs.map(([alone, watched]) => watched.perSecond / alone.perSecond))
  console.log(table(pairs.flat()))
  console.log(
    `Medians: ${time.toFixed(2)}x the server CPU time (at most ${RATIO_MAX}), ${rate.toFixed(2)}x the throughput`
  )
  console.log(`Idle: ${await idleLoad(DASHBOARDS)} of a core with dashboards, ${await idleLoad(0)} without`)
  process.exitCode = time <= RATIO_MAX ? 0 : 1
} finally {
  client.close()
  await server.stop()
  await server.remove()
}

/** Simulates open dashboards by their update streams, their only load on a node. Real browsers would compete with it for CPU. */
async function open(dashboards: number): Promise<AbortController> {
  const closed = new AbortController()
  for (let i = 0; i < dashboards; i++) {
    const response = await fetch(`${server.url}/internal/dashboard/stream?details=true`, {
      signal: closed.signal
    })
    assert(response.ok)
    response.body!.pipeTo(new WritableStream()).catch(() => assert(closed.signal.aborted))
  }
  return closed
}

/** Measures the node's idle CPU usage as a percentage of one core. On a busy machine this is far more stable than append throughput. */
async function idleLoad(dashboards: number): Promise<string> {
  const closed = await open(dashboards)
  await delay(1000)
  const before = cpuMicros(server.pid)!
  await delay(IDLE_MS)
  const micros = cpuMicros(server.pid)! - before
  closed.abort()
  return `${(micros / IDLE_MS / 10).toFixed(1)} %`
}

async function appends(dashboards: number): Promise<Row> {
  const closed = await open(dashboards)
  const free = Array.from({ length: IN_FLIGHT }, () => new Appender(client, 1))
  const load = { inFlight: IN_FLIGHT, seconds: 2, warmUpSeconds: 0.3, serverPid: server.pid }
  return measure('append', `${dashboards} dashboards`, load, async () => {
    const appender = free.pop()!
    await appender.append()
    free.push(appender)
  }).finally(() => closed.abort())
}
