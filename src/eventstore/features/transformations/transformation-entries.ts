import { encodeEventFrames, iterateEvents } from '../../../storage/index.js'
import { encodeEntry, entryBody } from '../../core/entry.js'
import { type ApiServices, throwIfServerError } from '../../core/feature.js'
import type { ChangeBounds, RequestPrecondition } from './transformation.js'

/** The log entry kind for transformations. Body: `u32 length`, a `TransformationStep` as JSON, and the frames of its events. */
export const TransformationEntry = { step: 50 } as const

/** One step in the lifecycle of a transformation. Stored as JSON in log entries. */
export type TransformationStep =
  /**
   * `filesVersion` is the highest version of any segment file on the leader. The new transformation gets a higher number. This matters if
   * the files predate the state, because they may have been rewritten by transformations that the state does not record.
   */
  | {
      readonly kind: 'start'
      readonly id: string
      readonly filesVersion: number
      readonly description: string
    }
  /** The entry carries one replacement event per token. */
  | (RequestPrecondition & {
      readonly kind: 'change'
      readonly tokens: readonly number[]
      readonly extent: ChangeBounds
      readonly keepsNames?: boolean
      /** Set if the events are earlier changes that have passed newer plugins, and so are not requests of their own. */
      readonly isRepeated?: boolean
    })
  | (RequestPrecondition & { readonly kind: 'cancel' })
  | (RequestPrecondition & { readonly kind: 'apply'; readonly requester: string })
  /** The leader has finished rewriting its segments. */
  | { readonly kind: 'applied'; readonly id: string }
  | { readonly kind: 'compact' }

/** The replacement events of a step, and the key of the plugins that intercepted them. */
interface StepEvents {
  readonly events: readonly Buffer[]
  readonly interceptedBy: string | undefined
}

const LENGTH_BYTES = 4

/** Proposes a step, and resolves once it is durable and applied on this node. Throws if `apply` rejects it. */
export async function proposeStep(
  store: Pick<ApiServices, 'header' | 'propose' | 'fence'>,
  step: TransformationStep,
  { events, interceptedBy }: StepEvents = { events: [], interceptedBy: store.fence.key }
): Promise<void> {
  const text = Buffer.from(JSON.stringify(step), 'utf8')
  const body = encodeEventFrames(events, LENGTH_BYTES + text.length)
  text.copy(body, body.writeUInt32BE(text.length))
  const rule = step.kind === 'start' || step.kind === 'change' ? 'headroom' : 'exempt'
  throwIfServerError(
    await store.propose(encodeEntry(store.header(TransformationEntry.step, interceptedBy), body), rule)
  )
}

export function decodeStep(entry: Buffer): {
  readonly step: TransformationStep
  readonly events: readonly Buffer[]
} {
  const body = entryBody(entry)
  const framesAt = LENGTH_BYTES + body.readUInt32BE()
  return {
    step: JSON.parse(body.toString('utf8', LENGTH_BYTES, framesAt)) as TransformationStep,
    events: [...iterateEvents(body.subarray(framesAt))]
  }
}
