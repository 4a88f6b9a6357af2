import { ContextName, NodeName, StringMap } from './common.js'
import type { Infer } from './infer.js'
import { ProcessorProgress } from './progress.js'
import * as Type from './type.js'

export const ClientId = Type.String({ description: 'Client ID', examples: ['1@shop'] })
export const ComponentName = Type.String({ description: 'Application name', examples: ['shop'] })

export const ClientJson = Type.Object({
  name: ClientId,
  componentName: ComponentName,
  context: ContextName,
  axonServerNode: NodeName,
  tags: StringMap
})
export type ClientJson = Infer<typeof ClientJson>

const SegmentJson = Type.Object({
  clientId: ClientId,
  segmentId: Type.Integer(),
  caughtUp: Type.Boolean(),
  replaying: Type.Boolean(),
  tokenPosition: Type.Int64({ examples: [1199] }),
  lag: ProcessorProgress.properties.lag,
  errorState: Type.String({ description: 'Empty unless the segment has failed', examples: [''] }),
  onePartOf: Type.Integer({ description: 'The segment handles 1/n of the events', examples: [2] })
})

/** An event processor of one application. The optional members are present only for streaming processors. */
export const ApplicationProcessorJson = Type.Object({
  name: Type.String({ examples: ['orders'] }),
  context: ContextName,
  mode: Type.String({ examples: ['Pooled Streaming'] }),
  isStreaming: Type.Boolean({ examples: [true] }),
  fullName: Type.String({ description: 'Name and token store', examples: ['orders@4e3b'] }),
  warnings: Type.Array(Type.Object({ message: Type.String({ examples: ['Not all segments are claimed'] }) })),
  tokenStoreIdentifier: Type.Optional(Type.String({ examples: ['4e3b'] })),
  freeThreadInstances: Type.Optional(Type.Array(ClientId)),
  activeThreads: Type.Optional(Type.Integer()),
  canPause: Type.Optional(Type.Boolean()),
  canPlay: Type.Optional(Type.Boolean()),
  canSplit: Type.Optional(Type.Boolean()),
  canMerge: Type.Optional(Type.Boolean()),
  trackers: Type.Optional(Type.Array(SegmentJson))
})

export const ProcessorJson = Type.Object({
  ...ApplicationProcessorJson.properties,
  ...ProcessorProgress.properties,
  components: Type.Array(ComponentName),
  isAbsent: Type.Optional(Type.Boolean({ description: 'It has run before, but has no instance now' })),
  strategy: Type.String({ description: 'Load-balancing strategy', examples: ['disabled'] })
})
export type ProcessorJson = Infer<typeof ProcessorJson>
