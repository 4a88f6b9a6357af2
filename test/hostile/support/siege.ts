import type { Test } from 'tap'
import { ServerProcess } from '../../support/server-process.js'
import { describeLatencies, type Latencies, measureLatencies } from './latency.js'
import { mebibytes, ServerMonitor } from './server-monitor.js'
import { WellBehavedClient } from './well-behaved-client.js'

/** The memory that is charged for the well-behaved client and the request for the metrics. */
const IDLE_BYTES_MAX = 100_000

const MEDIAN_MS_MAX = 250
const RETRY_TIMEOUT_MS = 10_000

/** A server and a well-behaved client, with measurements of memory and latency during and after an attack. */
export class Siege {
  readonly #startBytes: number

  private constructor(
    readonly server: ServerProcess,
    readonly watch: ServerMonitor,
    readonly good: WellBehavedClient
  ) {
    this.#startBytes = watch.residentBytes
  }

  static async start(t: Test, properties: Readonly<Record<string, string>> = {}): Promise<Siege> {
    const server = await ServerProcess.start({ properties })
    const watch = new ServerMonitor(server)
    const good = await WellBehavedClient.connect(server.address)
    t.teardown(async () => {
      good.close()
      watch.stop()
      await server.stop()
      await server.remove()
    })
    await good.check()
    return new Siege(server, watch, good)
  }

  get residentBytes(): number {
    return this.watch.residentBytes
  }

  /**
   * Asserts that the well-behaved client's median latencies stay below `MEDIAN_MS_MAX`. A failed measurement is retried, because the machine
   * itself may have been busy for a moment.
   */
  async assertOthersServed(t: Test, durationMs = 500): Promise<void> {
    const { watch } = this
    const isServed = ({ append, command }: Latencies) =>
      append.medianMs < MEDIAN_MS_MAX && command.medianMs < MEDIAN_MS_MAX
    const endMs = Date.now() + RETRY_TIMEOUT_MS
    let latencies = await measureLatencies(this.good, durationMs)
    while (!isServed(latencies) && Date.now() < endMs)
      latencies = await measureLatencies(this.good, durationMs)
    t.comment(`during: ${mebibytes(watch.residentBytes)}, ${describeLatencies(latencies)}`)
    t.ok(latencies.append.medianMs < MEDIAN_MS_MAX, 'other clients can append')
    t.ok(latencies.command.medianMs < MEDIAN_MS_MAX, 'other clients can send commands')
  }

  /** Asserts that all resources were released after the attack, and that the log reports no bug. */
  async assertRecovered(t: Test, gauges: readonly string[] = []): Promise<void> {
    const { watch, server } = this
    t.equal(await watch.settled('grpc_server_calls_active', 1), 1, 'no attacker call is left open')
    t.equal(await watch.settled('grpc_server_connections', 2), 2, 'no attacker connection is left open')
    t.ok(
      (await watch.settled('myelin_admission_memory_bytes', IDLE_BYTES_MAX)) <= IDLE_BYTES_MAX,
      'no memory is still charged'
    )
    for (const gauge of gauges) t.equal(await watch.settled(gauge, 0), 0, `${gauge} is 0`)
    await this.assertOthersServed(t)
    watch.read()
    t.same(watch.findings, [], 'the log reports no bug')
    t.equal(server.exitCode, null, 'the process is still running')
    t.comment(
      `after: ${mebibytes(watch.residentBytes)}, ${mebibytes(watch.residentBytes - this.#startBytes)} more than at the start`
    )
  }
}
