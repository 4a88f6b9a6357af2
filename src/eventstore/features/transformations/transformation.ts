import { ServerError } from '../../../wire/index.js'

/** The replicated record of one transformation. Stored as JSON. */
export interface Transformation {
  /** Increases with every transformation in the context, including cancelled ones. Rewritten segments use it as their version. */
  readonly number: number
  readonly id: string
  readonly description: string
  readonly state: 'ACTIVE' | 'CANCELLED' | 'APPLYING' | 'APPLIED'
  /** The sequence of the last stored request, or −1 if there is none. */
  readonly sequence: number
  /** The context's count of applied transformations after this one is applied. */
  readonly version: number
  readonly applyRequester: string
  /** When it was applied, in milliseconds since the epoch, or −1 if it has not been applied. */
  readonly appliedAtMs: number
  /** The bounds of the changes. The name `extent` is fixed by the stored format and has nothing to do with segment extents. */
  readonly extent: ChangeBounds
  /** Set if no change renames its event. The tag index then stays valid. */
  readonly keepsNames?: boolean
}

/** Upper bounds on the effects of a set of changes. */
export interface ChangeBounds {
  /** All changed events have `from` ≤ token < `to`. */
  readonly from: number
  readonly to: number
  /** Maximum total growth of the files, in bytes. */
  readonly growthBytes: number
  readonly eventBytesMax: number
  /** Set if any event gets a later timestamp. */
  readonly postdated?: TimestampIncrease | undefined
}

/** Summarizes the events whose timestamps were moved forward: their lowest token and their latest new timestamp. */
export interface TimestampIncrease {
  readonly token: number
  readonly timestampMs: number
}

/** The bounds of an empty set of changes. */
export const NO_CHANGE_BOUNDS: ChangeBounds = {
  from: Number.MAX_SAFE_INTEGER,
  to: 0,
  growthBytes: 0,
  eventBytesMax: 0
}

export function mergeChangeBounds(a: ChangeBounds, b: ChangeBounds): ChangeBounds {
  const [first, second = first] = [a.postdated, b.postdated].filter(each => each !== undefined)
  return {
    from: Math.min(a.from, b.from),
    to: Math.max(a.to, b.to),
    growthBytes: a.growthBytes + b.growthBytes,
    eventBytesMax: Math.max(a.eventBytesMax, b.eventBytesMax),
    postdated: first &&
      second && {
        token: Math.min(first.token, second.token),
        timestampMs: Math.max(first.timestampMs, second.timestampMs)
      }
  }
}

/** Creates a generic error (AXONIQ-0001), since the protocol has no error codes specific to transformations. */
export function transformationError(message: string): ServerError {
  return new ServerError('AXONIQ-0001', message)
}

/** Returns an error if the newest transformation is still active or being applied. */
export function checkNoTransformationInProgress(newest: Transformation | undefined): ServerError | undefined {
  if (newest?.state !== 'ACTIVE' && newest?.state !== 'APPLYING') return undefined
  const advice = newest.state === 'ACTIVE' ? 'apply or cancel it first' : 'wait until it is APPLIED'
  return transformationError(
    `Transformation ${newest.id} is ${newest.state}, and a context can run only one at a time: ${advice}`
  )
}

/** Requires that transformation `id` is active. If `lastSequence` is given, the last stored request must also have that sequence. */
export interface RequestPrecondition {
  readonly id: string
  readonly lastSequence?: number
}

/** Returns an error if the newest transformation does not meet the precondition. */
export function checkPrecondition(
  newest: Transformation | undefined,
  { id, lastSequence }: RequestPrecondition
): ServerError | undefined {
  if (newest?.id !== id)
    return transformationError(
      `Transformation ${id.slice(0, 100)} is unknown in this context or has finished. Start a new one`
    )
  if (newest.state !== 'ACTIVE')
    return transformationError(
      `Transformation ${id} is ${newest.state}. Only an ACTIVE transformation can be changed, cancelled or applied`
    )
  if (lastSequence === undefined || lastSequence === newest.sequence) return undefined
  return transformationError(
    `Wrong sequence: the last stored request of transformation ${id} has sequence ${newest.sequence}, not ${lastSequence}. Continue with sequence ${newest.sequence + 1}`
  )
}
