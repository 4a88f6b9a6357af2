import * as Type from './type.js'

export const NodeName = Type.String({ description: 'Node name', examples: ['node-1'] })
export const ContextName = Type.String({ description: 'Context name', examples: ['default'] })
export const EpochMs = Type.Int64({ description: 'Milliseconds since the epoch', examples: [1766486400000] })

/** The parameter `all` of a change that names no context. */
export const AllContexts = Type.Optional(
  Type.Boolean({ description: 'Must be true if the change affects several contexts' })
)

/** The header that selects the context of a request. Route handlers read the selected context from `request.context`. */
export const ContextHeader = Type.Object({
  'AxonIQ-Context': Type.String({
    description: 'Context name. The query parameter `context` has the same effect.',
    default: 'default'
  })
})

/** The response to an administrative change. It has exactly these two members, because Axon Server's CLI fails on unknown members. */
export const ChangeResult = Type.Object({
  success: Type.Boolean({ examples: [true] }),
  message: Type.String({ description: 'What happened', examples: ['Accepted'] })
})

/** The error codes with which any change to the cluster metadata can fail. */
export const CHANGE_ERRORS = [
  'AXONIQ-1100',
  'AXONIQ-1400',
  'AXONIQ-2100',
  'AXONIQ-2502',
  'AXONIQ-10003'
] as const

/** Free-form properties in a request. The server stores each value as a string. */
export const Properties = Type.Dictionary(
  Type.Unsafe<string | number | boolean | null>({ type: ['string', 'number', 'boolean', 'null'] })
)

/** Free-form properties in a response. */
export const StringMap = Type.Dictionary(Type.String(), { examples: [{ team: 'sales' }] })
