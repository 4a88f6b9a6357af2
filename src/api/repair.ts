import { ContextName, EpochMs, NodeName } from './common.js'
import type { Infer, RequestBody } from './infer.js'
import * as Type from './type.js'

const TokenRanges = Type.String({ description: 'Inclusive token ranges', examples: ['7, 20-29'] })

export const ScrubStatus = Type.Object({
  node: NodeName,
  state: Type.StringEnum(['idle', 'background', 'requested']),
  bytesDone: Type.Int64({ description: 'Event bytes verified in the current or last pass' }),
  bytesTotal: Type.Int64(),
  completedAtMs: Type.Optional(EpochMs),
  isOverdue: Type.Boolean({
    description: 'Whether the current pass has taken more than twice the scrub interval'
  }),
  problem: Type.Optional(Type.String({ description: 'A read error that was not caused by corrupt events' })),
  closed: Type.Array(Type.Object({ context: ContextName, reason: Type.String() }), {
    description: 'Replicas that cannot be scrubbed because they failed to open'
  }),
  filesFound: Type.Integer({ description: 'Corrupt files found since the process started' }),
  filesRepaired: Type.Integer({ description: 'Corrupt files repaired since the process started' }),
  corrupt: Type.Array(
    Type.Object({
      context: ContextName,
      file: Type.String(),
      reason: Type.String(),
      tokens: TokenRanges,
      problem: Type.Optional(Type.String({ description: 'Why the last repair attempt failed' })),
      supplied: Type.Optional(
        Type.Object(
          { folders: Type.Array(Type.String()), tokens: TokenRanges, lacking: TokenRanges },
          {
            description:
              'Progress of a repair from directories. `tokens` lists the events that were found but could not be stored yet. `lacking` lists the events that were not found.'
          }
        )
      )
    })
  )
})
export type ScrubStatus = Infer<typeof ScrubStatus>

export const RepairBody = Type.Object(
  {
    context: ContextName,
    from: Type.Optional(Type.String({ maxLength: 4096 })),
    acceptLoss: Type.Optional(Type.Boolean()),
    forgetDirectories: Type.Optional(Type.Boolean())
  },
  {
    description:
      '`from` is the path of a backup or a directory of event files on this node. A relative path is resolved against the backup location. If some of its events cannot be stored yet, the node keeps using the directory until a request sets `forgetDirectories`.',
    examples: [{ context: 'default', from: '/backups/monday' }]
  }
)
export type RepairBody = RequestBody<typeof RepairBody>

export const RepairResult = Type.Object({
  ...ScrubStatus.properties,
  lost: Type.Optional(TokenRanges),
  repaired: Type.Optional(TokenRanges)
})
export type RepairResult = Infer<typeof RepairResult>
