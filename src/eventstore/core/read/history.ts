/**
 * A history identifies a context's events up to a head, so that a reader can tell whether its position still means what it did (ADR 66).
 * It has the form `<head>.<storedAtMs>.<identity>`, where `storedAtMs` belongs to the transaction that ends at the head, or is 0 if that
 * cannot be read. Applications store histories, so every later release must accept this form.
 */

import type { EventSegments } from '../../../storage/index.js'
import { ServerError } from '../../../wire/index.js'

/** The part of `ContextStore` that histories need. */
export interface HistoryStore {
  readonly name: string
  readonly options: {
    readonly cluster?: string | undefined
    readonly contextId: number
    readonly uid?: string | undefined
    readonly group: number
    readonly sequencer: { isLeaderlessBackup?(group: number): boolean }
  }
  readonly state: { readonly segments: EventSegments }
  caughtUp(): Promise<void> | undefined
  read<T>(read: (state: HistoryStore['state']) => Promise<T>): Promise<T>
}

/** The feature version from which every member reports and checks histories. */
export const HISTORY_FEATURE_VERSION = 7
const HISTORY = /^(\d{1,15})\.(\d{1,15})\.(.{1,100})$/

/** Returns the history of all events that this replica has. Await `loadHistory` or `checkHistory` first. */
export function currentHistory(store: HistoryStore): string {
  const { nextToken, lastStoredAtMs = 0 } = store.state.segments
  return `${nextToken}.${lastStoredAtMs}.${identityOf(store)}`
}

export async function loadHistory(store: HistoryStore): Promise<void> {
  if (store.state.segments.lastStoredAtMs === undefined)
    await store.read(({ segments }) => segments.loadLastStoredAt())
}

/** Rejects with AXONIQ-2020 unless the context continues `history`, and with AXONIQ-2311 if that is malformed. An empty one passes. */
export async function checkHistory(store: HistoryStore, history: string): Promise<void> {
  await loadHistory(store)
  if (history === '' || (await holdsOnceCaughtUp(store, () => continuesHistory(store, history)))) return
  throw new ServerError(
    'AXONIQ-2020',
    `Context ${store.name} was purged, recreated or restored after this reader had started, so its position is no longer valid. Back up what you have built from the earlier events, and rebuild it from the start`
  )
}

/** Runs a test, and repeats it after a read barrier if it fails, because this replica may merely lag. */
export async function holdsOnceCaughtUp(store: HistoryStore, test: () => Promise<boolean>): Promise<boolean> {
  if (await test()) return true
  await store.caughtUp()
  // A backup without a leader has skipped the read barrier.
  if (store.options.sequencer.isLeaderlessBackup?.(store.options.group))
    throw new ServerError(
      'AXONIQ-2100',
      `Context ${store.name} needs a leader to resume this read. Try again`
    )
  return test()
}

/** Returns whether this replica has the events of a history. Rejects with AXONIQ-2311 if that is malformed. */
export async function continuesHistory(store: HistoryStore, history: string): Promise<boolean> {
  const match = HISTORY.exec(history)
  if (match === null)
    throw new ServerError('AXONIQ-2311', 'The history is malformed. Pass it exactly as you have received it')
  const [head, expectedMs] = [Number(match[1]), Number(match[2])]
  return store.read(async ({ segments }) => {
    if (head > segments.nextToken) return false
    const actualMs = await segments.storedAt(head - 1)
    return expectedMs && actualMs ? expectedMs === actualMs : match[3] === identityOf(store)
  })
}

/** A restore changes the cluster id, and a purge or a recreation the other two. */
export function identityOf({ options: { cluster = '', contextId, uid = '' } }: HistoryStore): string {
  return `${cluster.slice(-8)}-${contextId}-${uid.slice(-8)}`
}
