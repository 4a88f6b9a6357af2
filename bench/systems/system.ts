import { until } from '../../test/support/until.js'

/** The number of events in a batch. */
export const BATCH_EVENTS = 100

/** Events that are appended together. Event `i` belongs to entity `firstEntity + i % entities`. */
export interface Batch {
  readonly firstEntity: number
  readonly entities: number
  /** The sequence number of each entity's first event in this batch. */
  readonly firstSequence: number
}

/** One connection to a system, with the operations that the system supports. Each rejects unless its result is as expected. */
export interface Client {
  /** Appends an entity's event with this sequence number, unless the entity has changed since `source` returned `marker`. */
  append?(entity: number, sequence: number, marker: number): Promise<unknown>
  /** Appends a batch in one transaction. */
  appendBatch?(batch: Batch): Promise<unknown>
  /** Reads the events of an entity, which must have exactly this many, and resolves with a marker for `append`. */
  source?(entity: number, events: number): Promise<number>
  /** Reads this many events from the start of the store. */
  replay?(events: number): Promise<unknown>
  /** Sends a command of a numbered type, and waits for its response. */
  command?(type: number): Promise<unknown>
  /** Responds to the commands of a type until the client is closed. */
  handleCommands?(type: number): Promise<void>
  close(): unknown
}

export interface ConnectOptions {
  /** Whether Myelin's context has aggregates instead of tags. */
  readonly classic?: boolean | undefined
  /** Myelin's context; see `contextOf`. */
  readonly context?: string
  /** The node to connect to, as an index into `pids`. The default is the leader. */
  readonly node?: number | undefined
}

/** A running server or cluster. */
export interface System {
  readonly name: string
  /** The server processes, starting with the leader. */
  readonly pids: readonly number[]
  connect(options?: ConnectOptions): Promise<Client>
  /** Ends the processes and deletes their data. */
  stop(): Promise<void>
}

/** Runs `work` with systems that are started one after another, and stops them afterwards. */
export async function withSystems<S extends Pick<System, 'stop'>, T>(
  starts: readonly (() => Promise<S>)[],
  work: (systems: S[]) => Promise<T>
): Promise<T> {
  const systems: S[] = []
  try {
    for (const start of starts) systems.push(await start())
    return await work(systems)
  } finally {
    for (const system of systems) await system.stop()
  }
}

export function expectCount(what: string, actual: number, expected: number): void {
  if (actual !== expected) throw new Error(`expected ${expected} ${what}, but got ${actual}`)
}

export function contextOf({ classic, context }: ConnectOptions): string {
  return context ?? (classic ? 'classic' : 'default')
}

export function succeeds(attempt: Promise<unknown>): Promise<boolean> {
  return attempt.then(
    () => true,
    () => false
  )
}

/** Repeats an attempt until it succeeds. After a minute, rejects with the last failure as the cause. */
export async function retry(what: string, attempt: () => Promise<unknown>): Promise<void> {
  let cause: unknown
  const remember = (error: unknown) => {
    cause = error
    return false
  }
  await until(what, () => attempt().then(() => true, remember)).catch((error: Error) => {
    throw Object.assign(error, { cause })
  })
}
