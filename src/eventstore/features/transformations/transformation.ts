import { ServerError } from '../../../wire/index.js'

/** One transformation of a context, as all members know it. Stored as JSON. */
export interface Transformation {
  /** Rises with each transformation of the context, also a cancelled one. Its rewritten segments have this as their version. */
  readonly number: number
  readonly id: string
  readonly description: string
  readonly state: 'ACTIVE' | 'CANCELLED' | 'APPLYING' | 'APPLIED'
  /** Of the last stored request; −1 without one. */
  readonly sequence: number
  /** The number of applied transformations, with this one. */
  readonly version: number
  readonly applyRequester: string
  /** Milliseconds since the epoch; −1 until it is applied. */
  readonly appliedAtMs: number
  /** Bounds of its changes. The member name is part of the stored format, and is unrelated to the extents of a segment. */
  readonly extent: ChangeBounds
}

/** Upper bounds of what some changes do. */
export interface ChangeBounds {
  /** All changed events have `from` ≤ token < `to`. */
  readonly from: number
  readonly to: number
  /** By so much the files grow at most. */
  readonly growthBytes: number
  readonly eventBytesMax: number
  /** Set when events get a later timestamp: the lowest of their tokens, and the latest of their timestamps. */
  readonly postdated?: Postdated | undefined
}

export interface Postdated {
  readonly token: number
  readonly timestampMs: number
}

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

/** The protocol has no codes of its own for transformations. */
export function refusal(words: string): ServerError {
  return new ServerError('AXONIQ-0001', words)
}

/** Refuses to begin something new unless the newest transformation has ended. */
export function refuseUnlessIdle(newest: Transformation | undefined): ServerError | undefined {
  if (newest?.state !== 'ACTIVE' && newest?.state !== 'APPLYING') return undefined
  const advice = newest.state === 'ACTIVE' ? 'apply or cancel it first' : 'wait until it is APPLIED'
  return refusal(
    `Transformation ${newest.id} is ${newest.state}, and a context has only one at a time: ${advice}`
  )
}

/** What a request takes for granted: this transformation is active, and, if given, this is the sequence of its last request. */
export interface Expectation {
  readonly id: string
  readonly lastSequence?: number
}

export function refuseUnexpected(
  newest: Transformation | undefined,
  { id, lastSequence }: Expectation
): ServerError | undefined {
  if (newest?.id !== id)
    return refusal(
      `Transformation ${id.slice(0, 100)} is unknown in this context, or has ended: start a new one`
    )
  if (newest.state !== 'ACTIVE')
    return refusal(
      `Transformation ${id} is ${newest.state}: only an ACTIVE one can be changed, cancelled or applied`
    )
  if (lastSequence === undefined || lastSequence === newest.sequence) return undefined
  return refusal(
    `Wrong sequence: the last stored request of transformation ${id} has sequence ${newest.sequence}, not ${lastSequence}. Go on with sequence ${newest.sequence + 1}`
  )
}
