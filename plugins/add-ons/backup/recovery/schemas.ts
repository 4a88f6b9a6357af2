import { ContextName, EpochMs, type Infer, Type } from '../../../../src/api/index.js'

const { Optional } = Type

export const RecoveryRequest = Type.Object(
  {
    context: ContextName,
    into: Type.String({ description: 'The name of the copy, which no context may have' }),
    untilToken: Optional(Type.Int64({ description: 'The last token that the copy may have', minimum: 0 })),
    untilMs: Optional(Type.Int64({ description: 'Leave out what was stored after this time' })),
    backup: Optional(Type.String({ description: 'A backup to read instead of the context', minLength: 1 })),
    ignoreErasures: Optional(Type.Boolean({ description: 'With `backup`: do not apply later erasures' })),
    dryRun: Optional(Type.Boolean({ description: 'Only find the cut' }))
  },
  {
    description: 'What to copy',
    examples: [{ context: 'default', into: 'recovered', untilToken: 41, dryRun: true }]
  }
)
export type RecoveryRequest = Infer<typeof RecoveryRequest>

const Transaction = Type.Object({ firstToken: Type.Int64(), lastToken: Type.Int64(), storedAtMs: EpochMs })
export type Transaction = Infer<typeof Transaction>

const RecoveryReport = Type.Object({
  dcb: Type.Boolean(),
  lastIncluded: Transaction,
  firstExcluded: Optional(Transaction),
  excludedEvents: Type.Int64(),
  hasAllErasures: Type.Boolean({ description: 'Whether all erasures and shreds of the source apply' }),
  warnings: Type.Array(Type.String())
})
export type RecoveryReport = Infer<typeof RecoveryReport>

export const RecoveryStatus = Type.Object({
  node: Type.String(),
  request: Optional(RecoveryRequest),
  copiedEvents: Type.Int64(),
  report: Optional(RecoveryReport),
  failure: Optional(Type.String())
})
export type RecoveryStatus = Infer<typeof RecoveryStatus>
