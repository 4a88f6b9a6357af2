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
export function remember({ connections, contexts, nowMs }: State): void {
  const present = new Map<string, Application>()
  for (const connection of connections) {
    const name = connection.application
    if (!present.has(name)) present.set(name, { name, connections: [], seenMs: nowMs })
    present.get(name)!.connections.push(connection)
  }
  const gone = applications.value
    .filter(({ name, seenMs }) => !present.has(name) && nowMs - seenMs < GONE_MS_MAX)
    .slice(0, GONE_MAX)
    .map(application => ({ ...application, connections: [] }))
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

export function sum<T>(rows: readonly T[], figure: (row: T) => number): number {
  return rows.reduce((total, row) => total + figure(row), 0)
}
