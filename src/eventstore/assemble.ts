import { decodeEntryHeader } from './core/entry.js'
import type { CoreOptions, EventStoreDeps } from './core/event-store-options.js'
import { type ConfiguredFeature, configureFeature, FeatureSet } from './core/feature-set.js'
import type { PortableCheckpoint } from './core/state-schema.js'
import { aggregateFeature } from './features/aggregates/aggregate-feature.js'
import { AggregateEntry, readEventCount, readEventFrames } from './features/aggregates/aggregate-state.js'
import { conversionFeature } from './features/conversion/conversion-feature.js'
import { DcbEntry, decodeConditionalAppendEvents } from './features/dcb/dcb-entries.js'
import { dcbFeature } from './features/dcb/dcb-feature.js'
import type { DcbOptions } from './features/dcb/tag-limits.js'
import { keyedSnapshotFeature } from './features/keyed-snapshots/keyed-snapshot-feature.js'
import { pluginFeature } from './features/plugins/plugin-feature.js'
import { decodeClaimedEntry, ReceiptEntry } from './features/receipts/receipt-entries.js'
import { receiptFeature } from './features/receipts/receipt-feature.js'
import { deletionFeature } from './features/retention/deletion-feature.js'
import { retentionFeature } from './features/retention/retention-feature.js'
import { asDisarmedCopy, scheduleFeature } from './features/schedules/schedule-feature.js'
import type { ScheduleClock } from './features/schedules/scheduler.js'
import { snapshotFeature } from './features/snapshots/snapshot-feature.js'
import type { SnapshotOptions } from './features/snapshots/snapshot-state.js'
import { streamFeature } from './features/streams/stream-feature.js'
import { DEFAULT_STREAM_OPTIONS, type StreamOptions } from './features/streams/stream-options.js'
import { switchOverFeature } from './features/switch-over/switch-over-feature.js'
import { withFormerName } from './features/transformations/erasure-trace.js'
import { transformationFeature } from './features/transformations/transformation-feature.js'
import { EventStore } from './replica/event-store.js'

export interface FeatureOptions extends SnapshotOptions {
  readonly tags: DcbOptions
  readonly scheduleClock?: ScheduleClock | undefined
  readonly streams?: StreamOptions
}

/** Options of the core and of all built-in features. */
export interface EventStoreOptions extends CoreOptions, FeatureOptions {}

/**
 * Returns the built-in features, wired to their dependencies. This is the only such list. A feature can use only those above it, because
 * the compiler rejects a constant that is used before its declaration (ADR 11).
 */
export function builtInFeatures(options: FeatureOptions) {
  const conversion = configureFeature(conversionFeature, {})
  const transformations = configureFeature(transformationFeature, {})
  const retention = configureFeature(retentionFeature, {})
  const receipts = configureFeature(receiptFeature, {})
  const plugins = configureFeature(pluginFeature, { transformations })
  const dcb = configureFeature(dcbFeature, { conversion, transformations, retention, options: options.tags })
  const streams = configureFeature(streamFeature, {
    plugins,
    dcb,
    options: { ...(options.streams ?? DEFAULT_STREAM_OPTIONS), scheduleClock: options.scheduleClock }
  })
  const deletion = configureFeature(deletionFeature, { transformations, retention, dcb })
  const keyedSnapshots = configureFeature(keyedSnapshotFeature, { dcb })
  const aggregates = configureFeature(aggregateFeature, { conversion, retention, dcb })
  const snapshots = configureFeature(snapshotFeature, { dcb, aggregates, options })
  const schedules = configureFeature(scheduleFeature, { dcb, aggregates, options })
  const switchOver = configureFeature(switchOverFeature, { schedules, plugins, transformations })
  // Checkpoints, manifests and recovered copies store the features in this order. Add a new one at the end.
  return {
    conversion,
    aggregates,
    snapshots,
    schedules,
    streams,
    transformations,
    dcb,
    retention,
    deletion,
    keyedSnapshots,
    plugins,
    receipts,
    switchOver
  }
}

/** Describes what the built-in features store, for tools that run without an event store. No feature is opened. */
export function builtInSchema(): Pick<FeatureSet, 'all' | 'keyKinds' | 'featureVersionMax' | 'removeFiles'> {
  return new FeatureSet(Object.values(builtInFeatures({} as FeatureOptions)))
}

/** Adapts a checkpoint to the name under which it is restored. Under a new name, it may run beside its source, and is disarmed (ADR 70). */
export function renameCheckpoint(
  checkpoint: PortableCheckpoint,
  from: string,
  to: string
): PortableCheckpoint {
  return from === to ? checkpoint : asDisarmedCopy(withFormerName(checkpoint, from))
}

/** Returns the events that a log entry asks to append, for tools that read a log without applying it. Undefined for any other entry. */
export function appendedFramesOf(
  entry: Buffer
): { readonly count: number; readonly frames: Buffer; readonly storedAtMs: number } | undefined {
  const { kind, storedAtMs } = decodeEntryHeader(entry)
  if (kind === ReceiptEntry.claimed) return appendedFramesOf(decodeClaimedEntry(entry).inner)
  if (kind === DcbEntry.appendIf) return { ...decodeConditionalAppendEvents(entry), storedAtMs }
  if (kind !== AggregateEntry.append && kind !== AggregateEntry.appendAt) return undefined
  return { count: readEventCount(entry), frames: readEventFrames(entry), storedAtMs }
}

/** Creates a node's event store. All members of a group must have the same features, so only tests override `features`. */
export function assembleEventStore(
  options: EventStoreOptions,
  deps: EventStoreDeps,
  features: readonly ConfiguredFeature[] = Object.values(builtInFeatures(options))
): EventStore {
  return new EventStore(options, deps, new FeatureSet(features))
}
