import { asDcbEvent, type ContextStore, dcbFeature, isConflict } from '../../../src/eventstore/index.js'
import { Event } from '../../../src/wire/generated/dcb.js'
import { decodeMessage } from '../../../src/wire/index.js'
import {
  appendRequest,
  type PlainEvent,
  type PlainSelection,
  sourceRequest
} from '../../support/dcb-messages.js'
import { until } from '../../support/until.js'
import { sourceEvents } from '../batches.js'
import { GroupHistory, type MemberOptions } from '../transfer-fixture.js'
import { disk } from '../transfer-pair.js'

export const NEVER_CANCELLED = { cancelled: false }

/** Returns an empty disk for a DCB context whose index flushes an SSTable every few events. */
export function dcbDisk(history = new GroupHistory(), event: MemberOptions['event'] = {}): MemberOptions {
  return disk(history, { dcb: true, event: { extentBytes: 2048, ...event } })
}

/** Appends events and returns the token of the first one. */
export function append(
  store: ContextStore,
  events: readonly PlainEvent[],
  unless?: PlainSelection
): Promise<number | 'conflict'> {
  return commit(store, [appendRequest(events, unless)])
}

export async function commit(
  store: ContextStore,
  messages: readonly Buffer[],
  caller = NEVER_CANCELLED
): Promise<number | 'conflict'> {
  const { appends } = store.feature(dcbFeature)
  const request = appends.begin()
  for (const message of messages) request.add(message)
  try {
    return (await appends.commit(request, caller)).firstToken
  } catch (error) {
    if (isConflict(error)) return 'conflict'
    throw error
  }
}

/** Returns the identifiers of the matching events. */
export async function source(store: ContextStore, selection: PlainSelection): Promise<string[]> {
  const { reads } = store.feature(dcbFeature)
  const ids: string[] = []
  for await (const events of sourceEvents(
    reads,
    reads.decodeSelection(sourceRequest(selection)),
    await reads.head()
  ))
    ids.push(...events.map(({ event }) => idOf(event)))
  return ids
}

export function idOf(stored: Buffer): string {
  return decodeMessage(Event, asDcbEvent(stored)).identifier
}

/** Waits until the tag index is idle. */
export async function untilIndexIdle(store: ContextStore) {
  await until('the tag index is idle', async () => !store.feature(dcbFeature).indexStats.isBusy)
  return store.feature(dcbFeature).indexStats
}
