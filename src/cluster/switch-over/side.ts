/** What a switch-over asks of the leader of either context. Nodes exchange the results as JSON. */

import {
  type ContextStore,
  type ErasureTrace,
  erasureTraceOf,
  type StreamRecord,
  scheduleFeature,
  streamFeature,
  switchOverFeature,
  transformationFeature,
  typesOf
} from '../../eventstore/index.js'

export interface Side {
  readonly head: number
  readonly isDisarmedCopy: boolean
  readonly erasures: ErasureTrace
  /** `position` is the token after the last event that any segment has passed. */
  readonly streams: readonly {
    readonly name: string
    readonly position: number
    readonly isProcess: boolean
  }[]
}

/** Describes a context with all that it has acknowledged. Rejects with AXONIQ-2311 unless all its members support switch-overs. */
export async function describeSide(store: ContextStore): Promise<Side> {
  await store.feature(switchOverFeature).requireSupport()
  const head = (await store.currentLastToken()) + 1
  const { records, deliveries } = store.feature(streamFeature)
  return {
    head,
    isDisarmedCopy: store.feature(scheduleFeature).isDisarmedCopy,
    erasures: erasureTraceOf(store.name, {
      transformations: store.feature(transformationFeature).progress.saved
    }),
    streams: Array.from(records.values(), record => ({
      name: record.id,
      position: Math.max(...deliveries.positionsOf(record)) + 1,
      isProcess: isProcess(record)
    }))
  }
}

/** Returns when the transaction of an event was stored, or null if this replica cannot read it. */
export async function storedAtMs(store: ContextStore, token: number): Promise<number | null> {
  return (await store.read(({ segments }) => segments.storedAt(token))) ?? null
}

/**
 * Resets each process to where it has started, but not beyond `cut`. It repeats no stored step, and schedules the deadlines again that were
 * pending at the cut, which a recovered copy may lack (ADR 77).
 */
export async function resetProcesses(store: ContextStore, cut: number): Promise<void> {
  await store.caughtUp()
  const streams = store.feature(streamFeature)
  for (const { id, definition } of [...streams.records.values()].filter(isProcess))
    await streams.reset(id, { $case: 'position', value: Math.min(cut, (definition.startedAfter ?? -1) + 1) })
}

/** The stream of a TypeScript process delivers the records that the process appends. */
function isProcess({ id, definition }: StreamRecord): boolean {
  return typesOf(definition.filter)?.has(`${id}.DeadlineSet`) === true
}
