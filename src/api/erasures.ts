import { ContextName, EpochMs, NodeName } from './common.js'
import type { Infer } from './infer.js'
import * as Type from './type.js'

const MemberErasure = Type.Object({
  node: NodeName,
  oldContent: Type.StringEnum(['kept', 'erasing', 'erased', 'unknown'], {
    description:
      "Whether the old content is on the member's disks. It is `kept` until the member has received a compaction, and `unknown` if the member did not report."
  }),
  eventsLeft: Type.Int64({
    description: 'How many events the member still has to process for transformations'
  }),
  obstacle: Type.Optional(Type.String({ description: 'What keeps the member from finishing' }))
})
export type MemberErasure = Infer<typeof MemberErasure>

const ErasureStatus = Type.Object({
  number: Type.Int64({ description: "Counts the context's erasures, from 1", examples: [1] }),
  id: Type.String({ description: 'Unique, even after a restore. For a transformation, this is its ID.' }),
  kind: Type.StringEnum(['erase', 'shred', 'rotation', 'transformation'], {
    description: '`myelin erase`, `myelin shred`, `myelin rotate-secret`, or any other transformation'
  }),
  atMs: EpochMs,
  requester: Type.String({ description: 'The user or application that requested it' }),
  events: Type.Optional(
    Type.Int64({ description: 'The number of changed events. Absent for a shred or a rotation.' })
  ),
  subjects: Type.Optional(
    Type.Int64({
      description: 'The number of keys that a shred has destroyed, or that a rotation has rewrapped'
    })
  ),
  isComplete: Type.Boolean({ description: 'Whether `oldContent` is `erased` on every member' }),
  members: Type.Array(MemberErasure, {
    description:
      'The members that store events, and former ones that report that they still have their replica'
  })
})
export type ErasureStatus = Infer<typeof ErasureStatus>

const OlderCopy = Type.Object({
  kind: Type.StringEnum(['backup', 'preserved', 'quarantine', 'restored', 'context'], {
    description:
      'A backup, one of the three kinds of detached replica, or another context. One of the two contexts was then restored from the other, or both from a third.'
  }),
  nodes: Type.Array(NodeName, { description: 'The nodes that have it, or that share its volume' }),
  context: Type.Optional(
    Type.String({
      description:
        'The name under which it holds the events. Absent if its contents are unknown, or if the caller has no role in that context.'
    })
  ),
  directory: Type.Optional(
    Type.String({ description: 'Absent for a context, and if it would reveal the name of one' })
  ),
  atMs: Type.Optional(Type.Int64({ description: 'When it was taken or detached, if that is known' })),
  predatesFrom: Type.Optional(
    Type.Int64({
      description: 'It may hold the old content of the erasure with this number, and of all later ones'
    })
  ),
  hasOtherErasures: Type.Boolean({
    description: 'Whether it records erasures that the context lacks, as it does if a restore has undone them'
  })
})
export type OlderCopy = Infer<typeof OlderCopy>

export const ErasureList = Type.Object({
  context: ContextName,
  checkedAtMs: EpochMs,
  isRecording: Type.Boolean({
    description:
      'False until all members have reported that they support records. Erasures work until then, but leave no record.'
  }),
  erasures: Type.Array(ErasureStatus, { description: 'Newest first' }),
  copies: Type.Array(OlderCopy, {
    description: 'The known copies that predate one of `erasures`, or that have other erasures'
  }),
  unchecked: Type.Array(Type.Object({ node: NodeName, reason: Type.String() }), {
    description: 'The nodes that may have further copies'
  })
})
export type ErasureList = Infer<typeof ErasureList>
