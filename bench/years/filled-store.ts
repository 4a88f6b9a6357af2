import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import { type ClientHttp2Session, connect } from 'node:http2'
import { GetAggregateEventsRequest } from '../../src/wire/generated/event.js'
import { encodeMessage } from '../../src/wire/index.js'
import { testEvent } from '../../test/support/event-client.js'
import type { ServerProcess } from '../../test/support/server-process.js'
import { aggregateId, EVENTS_PER_AGGREGATE } from './history.js'
import { framed, plainCall } from './plain-call.js'

const IN_FLIGHT = 16
const BUSY_AGGREGATES = 1000
/** A prime stride, so that stepping by it visits every aggregate exactly once, old and new alike. */
const STRIDE = 7919

/** A running server that `writeHistory` has filled, with the operations to measure on it. */
export class FilledStore {
  readonly #session: ClientHttp2Session
  #busyReads = 0
  #firstReads = 0

  constructor(
    readonly server: ServerProcess,
    private readonly aggregates: number
  ) {
    this.#session = connect(`http://${server.address}`)
  }

  readAgain(): Promise<void> {
    return this.#read(this.#busyReads++ % BUSY_AGGREGATES)
  }

  readFirstTime(): Promise<void> {
    return this.#read(BUSY_AGGREGATES + this.#firstReads++)
  }

  appendToNew(): Promise<unknown> {
    return plainCall(this.#session, 'AppendEvent', framed(testEvent(randomUUID(), 0)))
  }

  /** Runs an operation `count` times, and returns the server CPU time per operation in microseconds. */
  async microsFor(operation: (store: FilledStore) => Promise<unknown>, count: number): Promise<number> {
    const before = this.cpuMicros()
    let left = count
    const workers = Array.from({ length: IN_FLIGHT }, async () => {
      while (left-- > 0) await operation(this)
    })
    await Promise.all(workers)
    return (this.cpuMicros() - before) / count
  }

  /**
   * Returns the CPU time of all threads from the scheduler's statistics. The 10 ms resolution of /proc/PID/stat is too coarse for short
   * rounds.
   */
  cpuMicros(): number {
    const tasks = `/proc/${this.server.pid}/task`
    const nanosOf = (task: string) => Number.parseInt(readFileSync(`${tasks}/${task}/schedstat`, 'utf8'), 10)
    return readdirSync(tasks).reduce((sum, task) => sum + nanosOf(task), 0) / 1000
  }

  /** Returns the index metrics in Prometheus format. Versions without the index cache and Bloom filter have none. */
  async indexMetrics(): Promise<string[]> {
    const response = await fetch(`${this.server.url}/actuator/prometheus`)
    return (await response.text()).split('\n').filter(line => line.startsWith('myelin_event_index'))
  }

  async stop(): Promise<void> {
    this.#session.close()
    await this.server.stop()
  }

  async #read(step: number): Promise<void> {
    const request = encodeMessage(GetAggregateEventsRequest, {
      aggregateId: aggregateId((step * STRIDE) % this.aggregates),
      initialSequence: 0,
      allowSnapshots: true,
      maxSequence: 0,
      minToken: 0
    })
    assert.equal(await plainCall(this.#session, 'ListAggregateEvents', framed(request)), EVENTS_PER_AGGREGATE)
  }
}
