import { type Event, ScheduleEventRequest } from '../../src/wire/generated/event.js'
import { encodeMessage } from '../../src/wire/index.js'
import { EventClient, type StoredEvent, testEvent } from '../support/event-client.js'

const EVENT_STORE = '/io.axoniq.axonserver.grpc.event.EventStore'
const SCHEDULER = '/io.axoniq.axonserver.grpc.event.EventScheduler'
const SCHEDULED = 'scheduled-'
const PUBLISHED_WITHIN_MS = 10_000

/** Writes the events and snapshots of one aggregate, one request at a time. */
interface Writer {
  readonly aggregate: string
  /** Number of acknowledged events, and number of events in the transaction that is in flight. */
  acknowledged: number
  inFlight: number
  /** Sequence numbers of the acknowledged snapshots. */
  readonly snapshots: Set<number>
}

/** Writes to one context until the server is killed, and verifies the data after the restart. */
export class KillLoad {
  readonly #writers: readonly Writer[]
  /** Names of the scheduled events that were acknowledged. */
  readonly #scheduled = new Set<string>()
  #schedules = 0

  constructor(
    readonly context: string,
    writers: number
  ) {
    this.#writers = Array.from({ length: writers }, (_, i) => ({
      aggregate: `writer-${i}`,
      acknowledged: 0,
      inFlight: 0,
      snapshots: new Set()
    }))
  }

  get stored(): number {
    return this.#writers.reduce((sum, writer) => sum + writer.acknowledged, this.#scheduled.size)
  }

  /** Runs the load until the server dies. Requests in flight at that point may or may not have been stored. */
  async run(address: string): Promise<void> {
    const client = new EventClient(address, this.context)
    const tasks = [() => this.#schedule(client), ...this.#writers.map(writer => () => write(client, writer))]
    await Promise.all(tasks.map(task => untilFailure(task)))
    client.close()
  }

  /** Returns a description of any missing, duplicated or reordered data, or undefined if there is none. */
  async verify(address: string): Promise<string | undefined> {
    const client = new EventClient(address, this.context)
    try {
      const stored = await this.#readPublished(client)
      const gap = stored.findIndex((event, i) => event.token !== i)
      if (gap >= 0) return `expected token ${gap}, found ${stored[gap]!.token}`
      const scheduled = stored.filter(isScheduled).map(({ aggregate }) => aggregate)
      if (new Set(scheduled).size !== scheduled.length) return 'a scheduled event was published twice'
      const lost = [...this.#scheduled].find(name => !scheduled.includes(name))
      if (lost !== undefined) return `${lost} was not published within ${PUBLISHED_WITHIN_MS} ms`
      for (const writer of this.#writers) {
        const problem = checkEvents(writer, stored) ?? (await checkSnapshots(writer, client))
        if (problem !== undefined) return problem
      }
      return undefined
    } finally {
      client.close()
    }
  }

  /** Waits until the scheduled events are published, and reads all events. */
  async #readPublished(client: EventClient): Promise<StoredEvent[]> {
    const endMs = Date.now() + PUBLISHED_WITHIN_MS
    for (;;) {
      const stored = await client.read((await client.lastToken()) + 1)
      const published = new Set(stored.filter(isScheduled).map(({ aggregate }) => aggregate))
      if ([...this.#scheduled].every(name => published.has(name)) || Date.now() > endMs) return stored
      await new Promise(resolve => setTimeout(resolve, 20))
    }
  }

  async #schedule(client: EventClient): Promise<void> {
    const name = `${SCHEDULED}${this.#schedules++}`
    const instant = Date.now() + Math.floor(Math.random() * 300)
    const request = encodeMessage(ScheduleEventRequest, { instant, event: scheduledEvent(name) })
    await client.unary(`${SCHEDULER}/ScheduleEvent`, request)
    this.#scheduled.add(name)
  }
}

async function untilFailure(task: () => Promise<void>): Promise<void> {
  try {
    for (;;) await task()
  } catch {
    // The server was killed.
  }
}

async function write(client: EventClient, writer: Writer): Promise<void> {
  const count = 1 + Math.floor(Math.random() * 5)
  writer.inFlight = count
  await client.append(writer.aggregate, writer.acknowledged, count)
  writer.acknowledged += count
  writer.inFlight = 0
  if (Math.random() > 0.1) return
  const sequence = writer.acknowledged - 1
  await client.unary(`${EVENT_STORE}/AppendSnapshot`, testEvent(writer.aggregate, sequence))
  writer.snapshots.add(sequence)
}

/** Builds an event without an aggregate type. It is exempt from sequence checks, so only the scheduler can prevent a duplicate. */
function scheduledEvent(name: string): Event {
  return {
    messageIdentifier: name,
    aggregateIdentifier: name,
    aggregateSequenceNumber: 0,
    aggregateType: '',
    timestamp: 0,
    payload: undefined,
    metaData: {},
    snapshot: false
  }
}

function isScheduled({ aggregate }: StoredEvent): boolean {
  return aggregate.startsWith(SCHEDULED)
}

function checkEvents(writer: Writer, stored: readonly StoredEvent[]): string | undefined {
  const sequences = stored
    .filter(({ aggregate }) => aggregate === writer.aggregate)
    .map(({ sequence }) => sequence)
  if (sequences.some((sequence, i) => sequence !== i))
    return `${writer.aggregate} has the sequence numbers ${sequences}`
  const { length } = sequences
  if (length !== writer.acknowledged && length !== writer.acknowledged + writer.inFlight) {
    return `${writer.aggregate}: ${writer.acknowledged} acknowledged, ${writer.inFlight} in flight, ${length} stored`
  }
  writer.acknowledged = length
  writer.inFlight = 0
  return undefined
}

async function checkSnapshots(writer: Writer, client: EventClient): Promise<string | undefined> {
  const stored = new Set(await client.snapshots(writer.aggregate))
  const lost = [...writer.snapshots].find(sequence => !stored.has(sequence))
  return lost === undefined ? undefined : `${writer.aggregate}: snapshot ${lost} is missing`
}
