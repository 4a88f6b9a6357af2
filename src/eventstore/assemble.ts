import assert from 'node:assert'
import type { Feature, FeatureState } from './core/feature.js'
import { KeyKind } from './core/state/keys.js'
import { aggregateFeature } from './features/aggregates/aggregate-feature.js'
import { dcbFeature } from './features/dcb/dcb-feature.js'
import { keyedSnapshotFeature } from './features/keyed-snapshots/keyed-snapshot-feature.js'
import { retentionFeature } from './features/retention/retention-feature.js'
import { scheduleFeature } from './features/schedules/schedule-feature.js'
import { snapshotFeature } from './features/snapshots/snapshot-feature.js'
import { streamFeature } from './features/streams/stream-feature.js'
import { transformationFeature } from './features/transformations/transformation-feature.js'

/** The features of a context, in the order in which they are opened. The names are fields of checkpoints, so they never change. */
const FEATURES_BY_NAME = {
  aggregates: aggregateFeature,
  snapshots: snapshotFeature,
  schedules: scheduleFeature,
  streams: streamFeature,
  transformations: transformationFeature,
  dcb: dcbFeature,
  retention: retentionFeature,
  keyedSnapshots: keyedSnapshotFeature
}

type Features = typeof FEATURES_BY_NAME
export type FeatureName = keyof Features
export type FeatureStates = { readonly [Name in FeatureName]: Awaited<ReturnType<Features[Name]['open']>> }
export type FeatureCalls = { readonly [Name in FeatureName]: ReturnType<Features[Name]['serve']> }
export type SavedFeatures = { readonly [Name in FeatureName]?: unknown }

interface NamedFeature extends Feature<FeatureState<unknown>, unknown, unknown> {
  readonly name: FeatureName
}

export const FEATURES: readonly NamedFeature[] = Object.entries(FEATURES_BY_NAME).map(([name, part]) => ({
  ...part,
  name: name as FeatureName
}))

/** The newest version of the rules of `apply` that this build knows. */
export const FEATURE_VERSION_MAX = Math.max(...FEATURES.map(part => part.featureVersion ?? 1))

const KEY_KINDS = [KeyKind, ...FEATURES.map(part => part.keyKinds ?? {})].flatMap(kinds =>
  Object.values<number>(kinds)
)
const ENTRY_KINDS = FEATURES.flatMap(part => Object.values(part.entryKinds))
assert(new Set(KEY_KINDS).size === KEY_KINDS.length, 'two parts use the same kind of key')
assert(new Set(ENTRY_KINDS).size === ENTRY_KINDS.length, 'two parts use the same kind of entry')

const NODE_KEY_KINDS: readonly number[] = [
  KeyKind.checkpoint,
  KeyKind.log,
  KeyKind.erasure,
  KeyKind.scrub,
  KeyKind.manifest
]

/** Every kind whose keys carry a key space and belong to the replicated state, ascending. */
export const CONTEXT_KEY_KINDS: readonly number[] = KEY_KINDS.filter(
  kind => !NODE_KEY_KINDS.includes(kind)
).sort((a, b) => a - b)

/** The values of all parts in a checkpoint or a manifest, without its other fields. */
export function savedFeatures(from: SavedFeatures | undefined): SavedFeatures {
  return Object.fromEntries(FEATURES.map(({ name, initial }) => [name, from?.[name] ?? initial]))
}
