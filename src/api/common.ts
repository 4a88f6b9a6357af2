import * as Type from './type.js'

export const NodeName = Type.String({ description: 'Node name', examples: ['node-1'] })
export const ContextName = Type.String({ description: 'Context name', examples: ['default'] })
export const EpochMs = Type.Int64({ description: 'Milliseconds since the epoch', examples: [1766486400000] })

/** The header that selects the context of a request. Handlers read the result from `request.context`. */
export const ContextHeader = Type.Object({
  'AxonIQ-Context': Type.String({
    description: 'Context name. The query parameter `context` has the same effect.',
    default: 'default'
  })
})
