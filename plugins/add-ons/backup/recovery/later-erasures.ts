import {
  type ContextStore,
  type CopyOrigin,
  type Cut,
  decodeKeyValues,
  type LaterChanges,
  lacksChanges,
  outdatedBefore,
  pluginFeature,
  transformationFeature,
  transformationsOf
} from '../../../../src/eventstore/index.js'
import { encodeEventFrames, iterateEvents, type TransactionRecord } from '../../../../src/storage/index.js'
import type { BackupOrigin, LiveOrigin } from './origins.js'

type Transformations = ReturnType<typeof transformationsOf>

const BYTES_PER_READ = 1024 * 1024

/** Returns whether a running context has the backup's transactions up to the cut, by the rules of ADR 66, and all of its erasures. */
export async function continuesBackup(live: LiveOrigin, backup: BackupOrigin, cut: Cut): Promise<boolean> {
  const { store, checkpoint } = live
  const { version, erasures = 0, recentErasureIds = [] } = transformationsOf(backup.checkpoint)
  const [shared] = await store.feature(transformationFeature).erasures(erasures + 1, 1)
  if (shared?.id !== recentErasureIds[0] || transformationsOf(checkpoint).version < version) return false
  if (checkpoint.segments.nextToken < cut.nextToken) return false
  const storedAtMs = await store.read(({ segments }) => segments.storedAt(cut.nextToken - 1))
  if (storedAtMs !== undefined) return storedAtMs === cut.before.storedAtMs
  return store.options.cluster === backup.cluster && store.options.group === backup.group
}

/**
 * Returns what a running context has erased since a backup that it continues. Without a backup, that is what its own files lack so far.
 * Throws while a transformation is being applied, because its changes cannot be read yet.
 */
export async function laterChangesOf(
  live: LiveOrigin,
  backup: BackupOrigin | undefined,
  cut: Cut
): Promise<LaterChanges> {
  const origin = backup ?? live
  const [then, now] = [transformationsOf(origin.checkpoint), transformationsOf(live.checkpoint)]
  if (now.newest?.state === 'APPLYING')
    throw new Error(`Context ${live.store.name} is applying a transformation. Try again when it has finished`)
  const transformed = { from: Math.max(now.extent.from, live.firstToken), to: now.extent.to }
  return {
    correct: records => withCurrentEvents(live.store, transformed, records),
    source: live,
    // Before feature version 7, a shred leaves no trace if its compaction fails, so the keys in a backup are never trusted.
    supplies: feature =>
      feature === pluginFeature || (feature.eventKeyKinds !== undefined && hasErasedSince(then, now)),
    mayLackChanges:
      origin.firstToken < live.firstToken &&
      (now.version > then.version || (await wasRewriting(origin, Math.min(live.firstToken, cut.nextToken))))
  }
}

/** Returns whether an event before the token `end` had yet to be rewritten. A follower may still do so when a transformation is applied. */
async function wasRewriting(origin: CopyOrigin, end: number): Promise<boolean> {
  async function* items() {
    for await (const chunk of origin.keys()) yield* decodeKeyValues(chunk)
  }
  const saved = transformationsOf(origin.checkpoint)
  return saved.extent.from < end && lacksChanges(items(), saved, outdatedBefore(origin, end))
}

/** Compactions count too: they are the only trace of an erased snapshot, and of a shred before feature version 7. */
export function hasErasedSince(then: Transformations, now: Transformations): boolean {
  return (
    now.version !== then.version || now.erasures !== then.erasures || now.compactions !== then.compactions
  )
}

/** Replaces the events within `transformed` with the stored bytes that the context has for their tokens. */
async function withCurrentEvents(
  store: ContextStore,
  transformed: { readonly from: number; readonly to: number },
  records: TransactionRecord[]
): Promise<TransactionRecord[]> {
  const last = records.at(-1)
  if (last === undefined) return records
  const from = Math.max(records[0]!.firstToken, transformed.from)
  const to = Math.min(last.firstToken + last.count, transformed.to)
  if (from >= to) return records
  const current = new Map<number, Buffer>()
  await store.read(async ({ segments }) => {
    const cursor = segments.cursor(from)
    try {
      for (let token = from; token < to;) {
        const { firstToken, events } = await cursor.next(to - token, BYTES_PER_READ)
        if (firstToken !== token || events.length === 0)
          throw new Error(`Retention has just deleted event ${token} of context ${store.name}. Try again`)
        for (const event of events) current.set(token++, event)
      }
    } finally {
      cursor.close()
    }
  })
  return records.map(record => {
    const events = Array.from(
      iterateEvents(record.events),
      (old, i) => current.get(record.firstToken + i) ?? old
    )
    return { ...record, events: encodeEventFrames(events) }
  })
}
