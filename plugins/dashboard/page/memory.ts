import { signal } from '@preact/signals'
import type { Connection, State } from '../state.js'

const GONE_MS_MAX = 15 * 60_000
const GONE_MAX = 100
const CURVE_MS = 120_000

export interface Application {
  readonly name: string
  /** Empty: the application is gone. */
  readonly connections: Connection[]
  readonly seenMs: number
  /** If it is gone: those of its nodes that have sent no figures since. It may still be connected there. */
  readonly silentNodes?: readonly string[]
}

/** Totals of the cluster per second. */
export interface Sample {
  readonly atMs: number
  readonly events: number
  readonly messages: number
  readonly errors: number
}

/** The connected applications, and those that this page has seen leave. Sorted by name. */
export const applications = signal<readonly Application[]>([])
export const samples = signal<readonly Sample[]>([])

/** Keeps what the page shows of the past. The server keeps none, so that it has no work while no page is open. */
export function remember(state: State): void {
  const { connections, contexts, nowMs } = state
  const silent = silentNodes(state)
  const present = new Map<string, Application>()
  for (const connection of connections) {
    const name = connection.application
    if (!present.has(name)) present.set(name, { name, connections: [], seenMs: nowMs })
    present.get(name)!.connections.push(connection)
  }
  const gone = applications.value
    .filter(({ name, seenMs }) => !present.has(name) && nowMs - seenMs < GONE_MS_MAX)
    .slice(0, GONE_MAX)
    .map(application => {
      const nodes = application.silentNodes ?? application.connections.map(({ node }) => node)
      return { ...application, connections: [], silentNodes: silent.filter(node => nodes.includes(node)) }
    })
  applications.value = [...present.values(), ...gone].sort((one, other) => (one.name < other.name ? -1 : 1))
  samples.value = [
    ...samples.value.filter(({ atMs }) => nowMs - atMs < CURVE_MS),
    {
      atMs: nowMs,
      events: sum(contexts, ({ store }) => store?.eventsPerSecond ?? 0),
      messages: sum(connections, row => row.handledPerSecond),
      errors: sum(connections, row => row.errorsPerSecond)
    }
  ]
}

/** The nodes whose applications and figures are missing in a state. */
export function silentNodes({ nodes }: State): string[] {
  return nodes.filter(node => node.process === undefined).map(node => node.name)
}

/** What is known of an application that has no connections. */
export function absence({ silentNodes = [] }: Application): string {
  return silentNodes.length > 0 ? 'Its node sends no figures' : 'Gone'
}

export function sum<T>(rows: readonly T[], figure: (row: T) => number): number {
  return rows.reduce((total, row) => total + figure(row), 0)
}
