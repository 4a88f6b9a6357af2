import type { Infer } from './infer.js'
import * as Type from './type.js'

const { Optional } = Type

export const SwitchOverBody = Type.Object(
  {
    to: Type.String({ description: 'The copy that gets the name of the context' }),
    keepAs: Optional(
      Type.String({ description: 'The next name of the context. Default: `<context>-replaced`' })
    ),
    consumersReset: Optional(Type.Boolean({ description: 'Confirms that the listed consumers are reset' })),
    dryRun: Optional(Type.Boolean({ description: 'Only check the request, and list the consumers' }))
  },
  { description: 'The switch-over', examples: [{ to: 'recovered', dryRun: true }] }
)
export type SwitchOverBody = Infer<typeof SwitchOverBody>

export const SwitchOverReport = Type.Object({
  isRepeated: Type.Boolean({ description: 'Whether it was ordered earlier. Nothing has then been checked.' }),
  keptAs: Type.String(),
  cut: Optional(Type.Int64({ description: 'The number of events that both contexts start with' })),
  excludedEvents: Optional(Type.Int64({ description: 'The number of events that only the source has' })),
  processors: Type.Array(
    Type.Object({ name: Type.String(), application: Type.String(), position: Optional(Type.Int64()) }),
    { description: 'The event processors that may be beyond the cut, with their last known positions' }
  ),
  streams: Type.Array(Type.Object({ name: Type.String(), position: Type.Int64() }), {
    description: 'The persistent streams that are beyond the cut'
  }),
  processes: Type.Array(Type.String(), { description: 'The processes that the switch-over resets' }),
  lacksErasures: Type.Boolean({ description: "Whether the copy has no record of the source's last erasure" }),
  deletesByAge: Type.Boolean({ description: 'Whether the copy will delete its expired events' })
})
export type SwitchOverReport = Infer<typeof SwitchOverReport>
