import { invariant } from './invariant.js'
import type { MemberId } from './types.js'

/** The type of a single step in a configuration change. The values are stored in the log: never renumber them. */
export const ConfChangeType = { addVoter: 0, removeNode: 1, update: 2, addLearner: 3 } as const
/**
 * How a change uses joint consensus (`ConfChangeTransition` in etcd).
 * - `auto`: only if the change has more than one step. The joint configuration is left automatically.
 * - `jointImplicit`: always. The joint configuration is left automatically.
 * - `jointExplicit`: always. The caller must propose `LEAVE_JOINT`.
 */
export const Transition = { auto: 0, jointImplicit: 1, jointExplicit: 2 } as const

/** A configuration change (`ConfChangeV2` in etcd). */
export interface ConfChange {
  /** One of `Transition`. */
  readonly transition: number
  readonly changes: readonly ConfChangeStep[]
  /** Opaque to the core. The driver stores its membership table here, in the same log entry. */
  readonly context: Buffer
}

export interface ConfChangeStep {
  /** One of `ConfChangeType`. */
  readonly type: number
  readonly memberId: MemberId
}

/** The empty change, which leaves a joint configuration. */
export const LEAVE_JOINT: ConfChange = { transition: Transition.auto, changes: [], context: Buffer.alloc(0) }

const FORMAT = 1
const HEADER_BYTES = 4
const STEP_BYTES = 5

/** Encodes a change as `u8 format, u8 transition, u16 steps, steps x (u8 type, u32 member), context`. `LEAVE_JOINT` is an empty buffer. */
export function encodeConfChange({ transition, changes, context }: ConfChange): Buffer {
  if (changes.length === 0 && transition === Transition.auto && context.length === 0) return context
  const head = Buffer.alloc(HEADER_BYTES + changes.length * STEP_BYTES)
  head[0] = FORMAT
  head[1] = transition
  head.writeUInt16BE(changes.length, 2)
  changes.forEach(({ type, memberId }, i) => {
    head[HEADER_BYTES + i * STEP_BYTES] = type
    head.writeUInt32BE(memberId, HEADER_BYTES + i * STEP_BYTES + 1)
  })
  return Buffer.concat([head, context])
}

/** Decodes the output of `encodeConfChange`. Throws `InvariantError` if the data is truncated or its format is unknown. */
export function decodeConfChange(data: Buffer): ConfChange {
  if (data.length === 0) return LEAVE_JOINT
  invariant(data.length >= HEADER_BYTES && data[0] === FORMAT, 'configuration change has an unknown format')
  const count = data.readUInt16BE(2)
  const end = HEADER_BYTES + count * STEP_BYTES
  invariant(data.length >= end, 'configuration change is truncated')
  const changes: ConfChangeStep[] = []
  for (let at = HEADER_BYTES; at < end; at += STEP_BYTES) {
    changes.push({ type: data[at]!, memberId: data.readUInt32BE(at + 1) })
  }
  return { transition: data[1]!, changes, context: data.subarray(end) }
}

export function isLeaveJoint({ transition, changes }: ConfChange): boolean {
  return changes.length === 0 && transition === Transition.auto
}

/** Returns whether the change enters a joint configuration. It does if it has several steps, or if `transition` is not `auto`. */
export function entersJoint({ transition, changes }: ConfChange): boolean {
  return transition !== Transition.auto || changes.length > 1
}

/** Returns whether the leader leaves the resulting joint configuration automatically. */
export function isAutoLeave({ transition }: ConfChange): boolean {
  return transition !== Transition.jointExplicit
}

const TRANSITION_NAMES = [
  'ConfChangeTransitionAuto',
  'ConfChangeTransitionJointImplicit',
  'ConfChangeTransitionJointExplicit'
]
const TYPE_NAMES = [
  'ConfChangeAddNode',
  'ConfChangeRemoveNode',
  'ConfChangeUpdateNode',
  'ConfChangeAddLearnerNode'
]

export function describeConfChange({ transition, changes, context }: ConfChange): string {
  const steps = changes.map(
    ({ type, memberId }) => ` changes:{type:${TYPE_NAMES[type] ?? type} node_id:${memberId}}`
  )
  const tail = context.length === 0 ? '' : ` context:${JSON.stringify(context.toString('utf8'))}`
  return `transition:${TRANSITION_NAMES[transition] ?? transition}${steps.join('')}${tail}`
}
