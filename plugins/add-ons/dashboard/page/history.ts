import { signal } from '@preact/signals'
import type { ConnectionStats, State, StreamStats } from '../state.js'

const DISCONNECTED_MS_MAX = 15 * 60_000
const DISCONNECTED_MAX = 100
const HISTORY_MS = 120_000

export interface Application {
  readonly name: string
  /** Empty if the application has disconnected. */
  readonly connections: ConnectionStats[]
  /** The persistent streams that the application has open. */
  readonly streams: StreamStats[]
  /** Whether one of its streams or event processors fails or is stalled. */
  isFailing: boolean
  readonly seenMs: number
  /** The nodes that the application was last connected to and that no longer report stats. It may still be connected to them. */
  readonly silentNodes?: readonly string[]
}

/** Cluster-wide rates per second at one point in time. */
export interface RateSample {
  readonly atMs: number
  readonly events: number
  readonly messages: number
  readonly errors: number
}

/** The connected applications, sorted by name. Also includes any that disconnected recently while this dashboard was open. */
export const applications = signal<readonly Application[]>([])
export const samples = signal<readonly RateSample[]>([])

/** Adds a state to the dashboard's history. The browser keeps the history, so that the server does no work while no dashboard is open. */
export function recordHistory(state: State): void {
  const { connections, contexts, streams, processors, nowMs } = state
  const silent = unresponsiveNodes(state)
  const present = new Map<string, Application>()
  for (const connection of connections) {
    const name = connection.application
    if (!present.has(name))
      present.set(name, { name, connections: [], streams: [], isFailing: false, seenMs: nowMs })
    present.get(name)!.connections.push(connection)
  }
  const applicationsOf = (row: { applications: readonly string[] }) =>
    row.applications.flatMap(name => present.get(name) ?? [])
  for (const stream of streams)
    for (const application of applicationsOf(stream)) application.streams.push(stream)
  const failing = [...streams.filter(isFailing), ...processors.filter(row => row.isInError || row.isStalled)]
  for (const application of failing.flatMap(applicationsOf)) application.isFailing = true
  const disconnected = applications.value
    .filter(({ name, seenMs }) => !present.has(name) && nowMs - seenMs < DISCONNECTED_MS_MAX)
    .slice(0, DISCONNECTED_MAX)
    .map(application => {
      const nodes = application.silentNodes ?? application.connections.map(({ node }) => node)
      return {
        ...application,
        connections: [],
        streams: [],
        silentNodes: silent.filter(node => nodes.includes(node))
      }
    })
  applications.value = [...present.values(), ...disconnected].sort((one, other) =>
    one.name < other.name ? -1 : 1
  )
  samples.value = [
    ...samples.value.filter(({ atMs }) => nowMs - atMs < HISTORY_MS),
    {
      atMs: nowMs,
      events: sum(contexts, ({ store }) => store?.eventsPerSecond ?? 0),
      messages: sum(connections, row => row.handledPerSecond),
      errors: sum([...connections, ...streams], row => row.errorsPerSecond)
    }
  ]
}

function isFailing({ isPaused, isStalled, failedEvents }: StreamStats): boolean {
  return !isPaused && (isStalled || failedEvents > 0)
}

/** Returns the nodes that did not respond, whose applications and stats are therefore missing from `state`. */
export function unresponsiveNodes({ nodes }: State): string[] {
  return nodes.filter(node => node.process === undefined).map(node => node.name)
}

/** Returns the status text for an application that has no connections. */
export function disconnectedStatus({ silentNodes = [] }: Application): string {
  return silentNodes.length > 0 ? 'Node not reporting' : 'Disconnected'
}

export function sum<T>(rows: readonly T[], select: (row: T) => number): number {
  return rows.reduce((total, row) => total + select(row), 0)
}
