import type { CoreOptions, EventStoreDeps } from './core/event-store-options.js'
import { type ConfiguredFeature, configureFeature, FeatureSet } from './core/feature-set.js'
import type { PortableCheckpoint } from './core/state-schema.js'
import { aggregateFeature as aggregates } from './features/aggregates/aggregate-feature.js'
import { dcbFeature as dcb } from './features/dcb/dcb-feature.js'
import type { DcbOptions } from './features/dcb/tag-limits.js'
import { keyedSnapshotFeature as keyedSnapshots } from './features/keyed-snapshots/keyed-snapshot-feature.js'
import { pluginFeature as plugins } from './features/plugins/plugin-feature.js'
import { receiptFeature as receipts } from './features/receipts/receipt-feature.js'
import { retentionFeature as retention } from './features/retention/retention-feature.js'
import { asDisarmedCopy, scheduleFeature as schedules } from './features/schedules/schedule-feature.js'
import type { ScheduleClock } from './features/schedules/scheduler.js'
import { snapshotFeature as snapshots } from './features/snapshots/snapshot-feature.js'
import type { SnapshotOptions } from './features/snapshots/snapshot-state.js'
import { streamFeature as streams } from './features/streams/stream-feature.js'
import { DEFAULT_STREAM_OPTIONS, type StreamOptions } from './features/streams/stream-options.js'
import { withFormerName } from './features/transformations/erasure-trace.js'
import { transformationFeature as transformations } from './features/transformations/transformation-feature.js'
import { EventStore } from './replica/event-store.js'

export interface FeatureOptions extends SnapshotOptions {
  readonly tags: DcbOptions
  readonly scheduleClock?: ScheduleClock | undefined
  readonly streams?: StreamOptions
}

/** Options of the core and of all built-in features. */
export interface EventStoreOptions extends CoreOptions, FeatureOptions {}

/** Returns the built-in features, wired to their dependencies, in the order in which they are opened. This is the only such list. */
export function builtInFeatures(options: FeatureOptions): ConfiguredFeature[] {
  return [
    configureFeature(aggregates, { snapshots, dcb, retention }),
    configureFeature(snapshots, { aggregates, dcb, options }),
    configureFeature(schedules, { aggregates, dcb, options }),
    configureFeature(streams, { plugins, options: options.streams ?? DEFAULT_STREAM_OPTIONS }),
    configureFeature(transformations, { dcb, streams }),
    configureFeature(dcb, { aggregates, transformations, retention, options: options.tags }),
    configureFeature(retention, { transformations, dcb }),
    configureFeature(keyedSnapshots, { dcb }),
    configureFeature(plugins, { transformations }),
    configureFeature(receipts, {})
  ]
}

/** Describes what the built-in features store, for tools that run without an event store. No feature is opened. */
export function builtInSchema(): Pick<FeatureSet, 'all' | 'keyKinds' | 'featureVersionMax'> {
  return new FeatureSet(builtInFeatures({} as FeatureOptions))
}

/** Adapts a checkpoint to the name under which it is restored. Under a new name, it may run beside its source, and is disarmed (ADR 70). */
export function renameCheckpoint(
  checkpoint: PortableCheckpoint,
  from: string,
  to: string
): PortableCheckpoint {
  return from === to ? checkpoint : asDisarmedCopy(withFormerName(checkpoint, from))
}

/** Creates a node's event store. All members of a group must have the same features, so only tests override `features`. */
export function assembleEventStore(
  options: EventStoreOptions,
  deps: EventStoreDeps,
  features = builtInFeatures(options)
): EventStore {
  return new EventStore(options, deps, new FeatureSet(features))
}
