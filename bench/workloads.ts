import { closedLoop, type Load } from './measuring/load.js'
import { alternate, type Schedule, type Series } from './measuring/rounds.js'
import { BATCH_EVENTS, type Client, type ConnectOptions, type System } from './systems/system.js'

/** The size of the store that workloads read from. */
export const STORED_EVENTS = 100_000
const EVENTS_PER_ENTITY = 10
/** Entities that workloads create are numbered above those that `fill` creates. */
let nextEntity = 100_000_000

type Operation = () => Promise<unknown>

/** What one loop of a workload does, and what it needs. */
interface Activity {
  /** Returns the operation of one loop, or undefined if the client does not support it. */
  readonly loop: (client: Client, storedEvents: number) => Operation | undefined
  /** The number of events in one operation, if results are per event. */
  readonly events?: number
  readonly needs?: 'events' | 'handler'
}

export interface Workload extends Activity, ConnectOptions {
  readonly title: string
  readonly inFlight: number
  /** The number of connections that the operations in flight are spread over, by default one. */
  readonly connections?: number
  readonly tls?: boolean
}

const APPEND: Activity = { loop: client => client.append && (() => client.append!(nextEntity++, 0, 0)) }

const BULK: Activity = {
  events: BATCH_EVENTS,
  loop: client => {
    const entities = BATCH_EVENTS / EVENTS_PER_ENTITY
    return (
      client.appendBatch &&
      (() => client.appendBatch!({ firstEntity: newEntities(entities), entities, firstSequence: 0 }))
    )
  }
}

/** What a command handler does: it reads an entity, and appends on the condition that the entity has not changed. */
const UPDATE: Activity = {
  loop: client => {
    let entity = 0
    let count = 0
    const update = async () => {
      const sequence = count++ % EVENTS_PER_ENTITY
      if (sequence === 0) entity = nextEntity++
      await client.append!(entity, sequence, await client.source!(entity, sequence))
    }
    return client.source && update
  }
}

const SOURCE: Activity = {
  needs: 'events',
  loop: (client, storedEvents) =>
    client.source &&
    (() => client.source!(Math.floor((Math.random() * storedEvents) / EVENTS_PER_ENTITY), EVENTS_PER_ENTITY))
}

const REPLAY: Activity = {
  needs: 'events',
  events: STORED_EVENTS,
  loop: client => client.replay && (() => client.replay!(STORED_EVENTS))
}

const COMMAND: Activity = { needs: 'handler', loop: client => client.command?.bind(client) }

function inFlight(count: number, title: string, activity: Activity & ConnectOptions): Workload {
  return { ...activity, title: `${title}, ${count} in flight`, inFlight: count }
}

function connections(count: number, title: string, activity: Activity, tls = false): Workload {
  const kind = tls ? 'TLS connections' : 'connections'
  return { ...activity, title: `${title}, ${count} ${kind}`, inFlight: count, connections: count, tls }
}

/** All workloads, in the order in which to run them: reads come first, while the store has exactly `STORED_EVENTS` events. */
export const WORKLOADS = {
  'source-1': inFlight(1, 'source 10 events', SOURCE),
  'source-32': inFlight(32, 'source 10 events', SOURCE),
  'aggregate-1': inFlight(1, 'read an aggregate', { ...SOURCE, classic: true }),
  'aggregate-32': inFlight(32, 'read an aggregate', { ...SOURCE, classic: true }),
  replay: { ...REPLAY, title: 'replay, per event', inFlight: 1 },
  'classic-replay': { ...REPLAY, title: 'classic replay, per event', inFlight: 1, classic: true },
  'command-1': inFlight(1, 'command', COMMAND),
  'command-64': inFlight(64, 'command', COMMAND),
  'command-256': inFlight(256, 'command', COMMAND),
  'command-64c': connections(64, 'command', COMMAND),
  'command-256c-tls': connections(256, 'command', COMMAND, true),
  'append-1': inFlight(1, 'conditional append', APPEND),
  'append-64': inFlight(64, 'conditional append', APPEND),
  'append-256': inFlight(256, 'conditional append', APPEND),
  'append-64c': connections(64, 'conditional append', APPEND),
  'append-256c': connections(256, 'conditional append', APPEND),
  'append-256c-tls': connections(256, 'conditional append', APPEND, true),
  'classic-append-1': inFlight(1, 'classic append', { ...APPEND, classic: true }),
  'classic-append-64': inFlight(64, 'classic append', { ...APPEND, classic: true }),
  'update-64': inFlight(64, 'source, then append', UPDATE),
  bulk: { ...BULK, title: 'bulk append, 16 × 100, per event', inFlight: 16 },
  'classic-bulk': { ...BULK, title: 'classic bulk append, 16 × 100, per event', inFlight: 16, classic: true }
} as const satisfies Record<string, Workload>
export type WorkloadName = keyof typeof WORKLOADS

function newEntities(count: number): number {
  nextEntity += count
  return nextEntity - count
}

/** A load with its open connections. */
export interface OpenLoad extends Load {
  close(): Promise<void>
}

/** The number of events with which each system's DCB and classic context were filled. */
const filled = { dcb: new WeakMap<System, number>(), classic: new WeakMap<System, number>() }

/** Fills an empty store. Each entity gets ten events, which are as far apart as possible. `events` must be a multiple of 1,000. */
export async function fill(system: System, events: number, classic = false): Promise<void> {
  const client = (await system.connect({ classic }))!
  const entities = events / EVENTS_PER_ENTITY
  for (let firstSequence = 0; firstSequence < EVENTS_PER_ENTITY; firstSequence++) {
    let next = 0
    const loop = async () => {
      while (next < entities) {
        next += BATCH_EVENTS
        await client.appendBatch!({ firstEntity: next - BATCH_EVENTS, entities: BATCH_EVENTS, firstSequence })
      }
    }
    await Promise.all(Array.from({ length: 8 }, loop))
  }
  await client.close()
  filled[classic ? 'classic' : 'dcb'].set(system, events)
}

/** Prepares a system for a workload. Resolves with undefined if the system does not support it. */
export async function openLoad(system: System, workload: Workload): Promise<OpenLoad | undefined> {
  const first = await system.connect(workload)
  if (first === undefined || workload.loop(first, 0) === undefined) return void (await first?.close())
  const sizes = filled[workload.classic ? 'classic' : 'dcb']
  if (workload.needs === 'events' && !sizes.has(system)) await fill(system, STORED_EVENTS, workload.classic)
  const clients = [first]
  while (clients.length < (workload.connections ?? 1)) clients.push((await system.connect(workload))!)
  const operations = Array.from(
    { length: workload.inFlight },
    (_, loop) => workload.loop(clients[loop % clients.length]!, sizes.get(system) ?? 0)!
  )
  if (workload.needs === 'handler') {
    clients.push((await system.connect({ node: 0 }))!)
    await clients.at(-1)!.handleCommands!()
  }
  return {
    operation: loop => operations[loop]!(),
    inFlight: workload.inFlight,
    events: workload.events,
    pids: system.pids,
    close: async () => void (await Promise.all(clients.map(client => client.close())))
  }
}

/** Measures a workload on those systems that support it, alternately. */
export async function compare(
  systems: readonly System[],
  workload: Workload,
  schedule: Schedule
): Promise<Series[]> {
  const loads = new Map<string, OpenLoad>()
  try {
    for (const system of systems) {
      const load = await openLoad(system, workload)
      if (load !== undefined) loads.set(system.name, load)
    }
    const subjects = [...loads].map(([name, load]) => ({
      name,
      measure: (seconds: number) => closedLoop(load, seconds)
    }))
    return await alternate(subjects, schedule)
  } finally {
    for (const load of loads.values()) await load.close()
  }
}
