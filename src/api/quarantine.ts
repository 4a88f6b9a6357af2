import { ContextName, EpochMs, NodeName } from './common.js'
import type { Infer } from './infer.js'
import * as Type from './type.js'

export const QuarantineId = Type.String({ description: 'Entry ID', examples: ['orders.member-4'] })

const EventSelection = Type.Object({
  events: Type.Int64({ description: 'Number of events' }),
  tokens: Type.Array(Type.Object({ first: Type.Int64(), last: Type.Int64() }), {
    description: 'Their inclusive token ranges. The 1,000th range also covers everything after it.'
  })
})
export type EventSelection = Infer<typeof EventSelection>

const QuarantineComparison = Type.Object(
  {
    atMs: EpochMs,
    dcb: Type.Boolean(),
    unique: EventSelection,
    unknown: EventSelection,
    isCorrupt: Type.Boolean({
      description: 'Whether a part of the entry is unreadable, and was not compared'
    }),
    isNeeded: Type.Boolean({
      description: 'Whether the context has gaps that it may have to repair or read from this entry'
    }),
    notes: Type.Array(Type.String(), { description: 'Why events are unique or unknown' })
  },
  {
    description:
      'No member of the context has the events in `unique`. A member may or may not have those in `unknown`. Absent while the node is still comparing.'
  }
)
export type QuarantineComparison = Infer<typeof QuarantineComparison>

export const QuarantineStatus = Type.Object({
  id: QuarantineId,
  context: ContextName,
  reason: Type.String({ description: 'Why the files were quarantined', examples: ['removed'] }),
  directory: Type.String({ examples: ['/data/_quarantine/orders.member-4'] }),
  atMs: EpochMs,
  bytes: Type.Int64(),
  firstToken: Type.Optional(Type.Int64()),
  lastToken: Type.Optional(
    Type.Int64({
      description: 'Inclusive. Absent if the entry has no events, or its newest file is corrupt.'
    })
  ),
  keptBecause: Type.String({ description: 'Why the entry has not been purged automatically' }),
  comparison: Type.Optional(QuarantineComparison)
})
export type QuarantineStatus = Infer<typeof QuarantineStatus>

export const QuarantineRestoreResult = Type.Object({
  context: ContextName,
  dcb: Type.Boolean(),
  events: Type.Int64({ description: 'Number of events restored' }),
  hasState: Type.Boolean({
    description: 'Whether snapshots, scheduled events, persistent streams and changed tags were restored too'
  }),
  node: NodeName,
  adminNode: Type.Optional(
    Type.Object(
      { host: Type.String(), httpPort: Type.Integer() },
      {
        description:
          'The node on which to create the context. Absent if `node` is a member of `_admin` or is not in a cluster.'
      }
    )
  )
})
export type QuarantineRestoreResult = Infer<typeof QuarantineRestoreResult>

export const QuarantinePurgeResult = Type.Object({
  id: QuarantineId,
  comparison: Type.Optional(QuarantineComparison)
})
export type QuarantinePurgeResult = Infer<typeof QuarantinePurgeResult>

/** The first message of an export. */
export interface QuarantineExportHeader {
  readonly comparison: QuarantineComparison
  /** The plugins of the entry's context, whose read hooks the events have not passed. */
  readonly plugins: readonly string[]
}

/** Each further message of an export: events in their stored form, with their tokens. */
export type QuarantineExportBatch = readonly (readonly [token: number, base64: string])[]
