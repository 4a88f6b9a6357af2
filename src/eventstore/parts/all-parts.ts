import assert from 'node:assert'
import { KeyKind } from '../state/keys.js'
import { aggregatePart } from './aggregates/aggregate-part.js'
import { dcbPart } from './dcb/dcb-part.js'
import { keyedSnapshotPart } from './keyed-snapshots/keyed-snapshot-part.js'
import type { Part, PartState } from './part.js'
import { retentionPart } from './retention/retention-part.js'
import { schedulePart } from './schedules/schedule-part.js'
import { snapshotPart } from './snapshots/snapshot-part.js'
import { streamPart } from './streams/stream-part.js'
import { transformationPart } from './transformations/transformation-part.js'

/** The features of a context, in the order in which they are opened. The names are fields of checkpoints, so they never change. */
const PARTS_BY_NAME = {
  aggregates: aggregatePart,
  snapshots: snapshotPart,
  schedules: schedulePart,
  streams: streamPart,
  transformations: transformationPart,
  dcb: dcbPart,
  retention: retentionPart,
  keyedSnapshots: keyedSnapshotPart
}

type Parts = typeof PARTS_BY_NAME
export type PartName = keyof Parts
export type PartStates = { readonly [Name in PartName]: Awaited<ReturnType<Parts[Name]['open']>> }
export type PartCalls = { readonly [Name in PartName]: ReturnType<Parts[Name]['serve']> }
export type SavedParts = { readonly [Name in PartName]?: unknown }

interface NamedPart extends Part<PartState<unknown>, unknown, unknown> {
  readonly name: PartName
}

export const PARTS: readonly NamedPart[] = Object.entries(PARTS_BY_NAME).map(([name, part]) => ({
  ...part,
  name: name as PartName
}))

/** The newest version of the rules of `apply` that this build knows. */
export const RULES_MAX = Math.max(...PARTS.map(part => part.rulesMax ?? 1))

const KEY_KINDS = [KeyKind, ...PARTS.map(part => part.keyKinds ?? {})].flatMap(kinds =>
  Object.values<number>(kinds)
)
const ENTRY_KINDS = PARTS.flatMap(part => Object.values(part.entryKinds))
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
export function savedParts(from: SavedParts | undefined): SavedParts {
  return Object.fromEntries(PARTS.map(({ name, initial }) => [name, from?.[name] ?? initial]))
}
