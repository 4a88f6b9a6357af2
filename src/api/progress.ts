import type { Infer } from './infer.js'
import * as Type from './type.js'

/** How far a consumer, which is an event processor or a persistent stream, or one of its segments has come. Unknown values are absent. */
export const Progress = Type.Object({
  lag: Type.Optional(Type.Int64({ description: 'How many events it is behind', examples: [12] })),
  lagMs: Type.Optional(
    Type.Int64({
      description: 'The age of the oldest event that it has yet to handle, or 0',
      examples: [340]
    })
  ),
  advancedAtMs: Type.Optional(
    Type.Int64({
      description: 'When it last advanced, in milliseconds since 1970',
      examples: [1767225600000]
    })
  ),
  isStalled: Type.Boolean({ description: 'It has work, is not paused, and has not advanced for a minute' })
})
export type Progress = Infer<typeof Progress>

export const ProcessorProgress = Type.Object({
  ...Progress.properties,
  nextToken: Type.Optional(
    Type.Int64({ description: 'The first event that it may not have handled', examples: [1200] })
  )
})
export type ProcessorProgress = Infer<typeof ProcessorProgress>
