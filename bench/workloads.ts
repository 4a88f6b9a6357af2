import { closedLoop, type Load, timed } from './measuring/load.js'
import type { Schedule, Series } from './measuring/rounds.js'
import type { Run } from './measuring/run.js'
import {
  BATCH_EVENTS,
  type Client,
  type ConnectOptions,
  contextOf,
  retry,
  type System
} from './systems/system.js'

/** The size of the store that workloads read from. */
export const STORED_EVENTS = 100_000
export const EVENTS_PER_ENTITY = 10
/** V8 optimizes code only after thousands of calls. Until then, Myelin needs up to four times as much CPU time. */
const WARM_UP_OPERATIONS = 12_000
/** To reach that number, a slow workload may warm up for this many times the scheduled length. */
const WARM_UP_PERIODS_MAX = 16
/** Entities that workloads create are numbered above those that `fill` creates. */
let nextEntity = 100_000_000
let nextCommandType = 0

type Operation = () => Promise<unknown>

interface Setup {
  readonly storedEvents: number
  /** Each load has its own type of command, so that loads on the same system do not share handlers. */
  readonly commandType: number
}

/** What one loop of a workload does, and what it needs. */
interface Activity {
  /** Returns the operation of one loop, or undefined if the client does not support it. */
  readonly loop: (client: Client, setup: Setup) => Operation | undefined
  /** The number of events in one operation, if results are per event. */
  readonly events?: number
  readonly needs?: 'events' | 'handler'
}

export interface Workload extends Activity, Omit<ConnectOptions, 'node'> {
  readonly title: string
  readonly inFlight: number
  /** The number of connections that the operations in flight are spread over, by default one. */
  readonly connections?: number
  /** The nodes that the connections are spread over, by default the leader. */
  readonly nodes?: readonly number[]
  /** The nodes that each get a command handler, by default the leader. */
  readonly handlerNodes?: readonly number[]
  /** Whether the system must have been started with TLS. */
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
  loop: (client, { storedEvents }) =>
    client.source &&
    (() => client.source!(Math.floor((Math.random() * storedEvents) / EVENTS_PER_ENTITY), EVENTS_PER_ENTITY))
}

export function replayOf(events: number): Activity {
  return { needs: 'events', events, loop: client => client.replay && (() => client.replay!(events)) }
}

const COMMAND: Activity = {
  needs: 'handler',
  loop: (client, { commandType }) => client.command?.bind(client, commandType)
}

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
  replay: { ...replayOf(STORED_EVENTS), title: 'replay, per event', inFlight: 1 },
  'classic-replay': {
    ...replayOf(STORED_EVENTS),
    title: 'classic replay, per event',
    inFlight: 1,
    classic: true
  },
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
  'update-1': inFlight(1, 'source, then append', UPDATE),
  'update-64': inFlight(64, 'source, then append', UPDATE),
  bulk: { ...BULK, title: 'bulk append, 16 × 100, per event', inFlight: 16 },
  'classic-bulk': { ...BULK, title: 'classic bulk append, 16 × 100, per event', inFlight: 16, classic: true }
} as const satisfies Record<string, Workload>
export type WorkloadName = keyof typeof WORKLOADS

/** Returns the first of `count` consecutive entities that have no events yet. */
export function newEntities(count: number): number {
  nextEntity += count
  return nextEntity - count
}

/** A load with its open connections. */
export interface OpenLoad extends Load {
  close(): Promise<void>
}

type Endpoint = Pick<System, 'pids' | 'connect'>

/** The number of events with which each context of a system was filled. */
const filled = new WeakMap<Endpoint, Record<string, number>>()

/**
 * Fills an empty store with a multiple of 1,000 events. Each entity gets ten, `eventsPerPass` in each pass over all entities, so they are
 * as far apart as possible. Resolves with the events per second in each pass.
 */
export async function fill(
  system: Endpoint,
  events: number,
  options: ConnectOptions = {},
  eventsPerPass: 1 | 2 = 1
): Promise<number[]> {
  const client = await system.connect(options)
  const entities = events / EVENTS_PER_ENTITY
  const entitiesPerBatch = BATCH_EVENTS / eventsPerPass
  const rates: number[] = []
  for (let firstSequence = 0; firstSequence < EVENTS_PER_ENTITY; firstSequence += eventsPerPass) {
    let next = 0
    const loop = async () => {
      while (next < entities) {
        const firstEntity = next
        next += entitiesPerBatch
        await client.appendBatch!({ firstEntity, entities: entitiesPerBatch, firstSequence })
      }
    }
    const { elapsedMs } = await timed(() => Promise.all(Array.from({ length: 8 }, loop)))
    rates.push((1000 * entities * eventsPerPass) / elapsedMs)
  }
  await client.close()
  markFilled(system, events, options)
  return rates
}

/** Fills a server's cache. Random reads would take five times as many to reach nearly every entity. */
async function readEveryEntity(client: Client): Promise<void> {
  let next = 0
  const loop = async () => {
    while (next < STORED_EVENTS / EVENTS_PER_ENTITY) await client.source!(next++, EVENTS_PER_ENTITY)
  }
  if (client.source) await Promise.all(Array.from({ length: 8 }, loop))
}

/** Records that a store has been filled, so that workloads read all of it and do not fill it again. */
export function markFilled(system: Endpoint, events: number, options: ConnectOptions): void {
  filled.set(system, { ...filled.get(system), [contextOf(options)]: events })
}

/** Prepares a system for a workload. Resolves with undefined if the system does not support it. */
export async function openLoad(system: Endpoint, workload: Workload): Promise<OpenLoad | undefined> {
  const { nodes = [0], handlerNodes = [0], inFlight, events, needs } = workload
  const clients: Client[] = []
  const close = async () => void (await Promise.all(clients.map(client => client.close())))
  const connect = async (node: number) =>
    clients[clients.push(await system.connect({ ...workload, node })) - 1]!
  const commandType = nextCommandType++
  if (workload.loop(await connect(nodes[0]!), { storedEvents: 0, commandType }) === undefined)
    return void (await close())
  const stored = () => filled.get(system)?.[contextOf(workload)]
  if (needs === 'events' && stored() === undefined) {
    await fill(system, STORED_EVENTS, workload)
    await readEveryEntity(clients[0]!)
  }
  while (clients.length < (workload.connections ?? nodes.length))
    await connect(nodes[clients.length % nodes.length]!)
  const operations = Array.from(
    { length: inFlight },
    (_, loop) => workload.loop(clients[loop % clients.length]!, { storedEvents: stored() ?? 0, commandType })!
  )
  if (needs === 'handler') {
    for (const node of handlerNodes) await (await connect(node)).handleCommands!(commandType)
    // The other nodes learn of a handler shortly after it is acknowledged.
    for (const operation of operations.slice(0, nodes.length))
      await retry('commands reach a handler', operation)
  }
  return { operation: loop => operations[loop]!(), inFlight, events, pids: system.pids, close }
}

/** One side of a comparison of workloads. */
export interface Side {
  readonly name: string
  readonly system: Endpoint
  readonly workload: Workload
  /** Runs before the warm-up and before each measurement, and is not measured. */
  readonly prepare?: () => Promise<void>
}

/** Measures the sides that support their workload alternately, and records the results as a row. */
export async function compareSides(
  run: Run,
  title: string,
  sides: readonly Side[],
  defaults?: Partial<Schedule>
): Promise<Series[]> {
  const loads = new Map<Side, OpenLoad>()
  try {
    for (const side of sides) {
      const load = await openLoad(side.system, side.workload)
      if (load === undefined) continue
      loads.set(side, load)
      await side.prepare?.()
      await warmUp(load, run.schedule(defaults).warmUpSeconds)
    }
    const subjects = [...loads].map(([{ name, prepare }, load]) => ({
      name,
      async measure(seconds: number) {
        await prepare?.()
        return closedLoop(load, seconds)
      }
    }))
    return await run.compare(title, subjects, defaults)
  } finally {
    for (const load of loads.values()) await load.close()
  }
}

/** Repeats a load until V8 has optimized its code. */
export async function warmUp(load: Load, periodSeconds: number): Promise<void> {
  let operations = 0
  for (let period = 0; period < WARM_UP_PERIODS_MAX && operations < WARM_UP_OPERATIONS; period++)
    operations += (await closedLoop(load, periodSeconds)).perSecond! * periodSeconds
}

/** Like `compareSides`, with the same workload on every system. */
export function compareSystems(
  run: Run,
  systems: readonly System[],
  workload: Workload,
  defaults?: Partial<Schedule>
): Promise<Series[]> {
  const sides = systems.map(system => ({ name: system.name, system, workload }))
  return compareSides(run, workload.title, sides, defaults)
}
