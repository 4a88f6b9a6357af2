import { encodeEventFrames, iterateEvents } from '../../../storage/index.js'
import { encodeEntry, entryBody } from '../../core/entry.js'
import type { StoreCore } from '../../core/feature.js'
import { throwIfRefused } from '../../core/storage-error.js'
import type { ChangeBounds, Expectation } from './transformation.js'

/** The feature version that has transformations. */
export const TRANSFORMATION_FEATURE_VERSION = 3

/** body: `u32 length`, a `Step` as JSON, then the frames of its events */
export const TransformationEntry = { step: 50 } as const

export type Step =
  /** `filesVersion`: the highest of the leader's segments, which may have outlived the state that knew their transformations. */
  | {
      readonly kind: 'start'
      readonly id: string
      readonly filesVersion: number
      readonly description: string
    }
  /** The entry has a new event for each token. */
  | (Expectation & {
      readonly kind: 'change'
      readonly tokens: readonly number[]
      readonly extent: ChangeBounds
    })
  | (Expectation & { readonly kind: 'cancel' })
  | (Expectation & { readonly kind: 'apply'; readonly requester: string })
  /** The leader has rewritten its segments. */
  | { readonly kind: 'applied'; readonly id: string }
  | { readonly kind: 'compact' }

const LENGTH_BYTES = 4

/** Resolves when the step is durable and applied on this node. Throws its refusal. */
export async function proposeStep(
  store: Pick<StoreCore, 'header' | 'propose'>,
  step: Step,
  events: readonly Buffer[] = []
): Promise<void> {
  const text = Buffer.from(JSON.stringify(step), 'utf8')
  const body = encodeEventFrames(events, LENGTH_BYTES + text.length)
  text.copy(body, body.writeUInt32BE(text.length))
  throwIfRefused(await store.propose(encodeEntry(store.header(TransformationEntry.step), body)))
}

export function decodeStep(entry: Buffer): { readonly step: Step; readonly events: readonly Buffer[] } {
  const body = entryBody(entry)
  const framesAt = LENGTH_BYTES + body.readUInt32BE()
  return {
    step: JSON.parse(body.toString('utf8', LENGTH_BYTES, framesAt)) as Step,
    events: [...iterateEvents(body.subarray(framesAt))]
  }
}
