import { type Infer, Type } from '../../../src/plugin-api.js'

export const Payload = Type.Object({
  type: Type.Optional(Type.String({ description: 'Usually a class name', examples: ['java.lang.String'] })),
  data: Type.Optional(Type.String({ description: 'The payload bytes as UTF-8', examples: ['"order-17"'] })),
  revision: Type.Optional(Type.String({ description: 'Version of the type', examples: ['1'] }))
})

/** The members that events, commands and queries have in common. */
const Message = Type.Object({
  messageIdentifier: Type.Optional(Type.String({ description: 'Defaults to a random UUID' })),
  timestamp: Type.Optional(Type.Int64({ description: 'Milliseconds since the epoch. Defaults to now.' })),
  payload: Type.Optional(Payload),
  metaData: Type.Optional(
    Type.Object({}, { description: 'Strings, numbers and booleans. Other values are dropped.' })
  )
})
export type MessageJson = Infer<typeof Message>

export const EXAMPLE_EVENT = {
  messageIdentifier: '0b9f1c1e-6a53-4c0e-9d0c-2f1f6a1f7c11',
  aggregateIdentifier: 'order-17',
  aggregateSequenceNumber: 0,
  aggregateType: 'Order',
  payload: { type: 'com.acme.OrderPlaced', data: '{"amount":12.50}', revision: '1' },
  timestamp: 1_767_225_600_000,
  metaData: { region: 'north' }
}

export const EventJson = Type.Object({
  ...Message.properties,
  payload: Payload,
  aggregateIdentifier: Type.Optional(Type.String({ description: 'Empty if the event has no aggregate' })),
  aggregateSequenceNumber: Type.Optional(
    Type.Int64({
      description:
        "The event's position in its aggregate, starting at 0 with no gaps. In a DCB context, use the number of the last event that you read, plus one."
    })
  ),
  aggregateType: Type.Optional(
    Type.String({ description: 'If omitted, the event does not belong to an aggregate' })
  )
})

const HandlerName = Type.String({ description: 'The name that handlers subscribe to', minLength: 1 })

export const CommandJson = Type.Object(
  {
    ...Message.properties,
    name: HandlerName,
    routingKey: Type.String({
      description: 'Commands with the same key go to the same handler',
      minLength: 1
    })
  },
  {
    description: 'The command',
    examples: [
      {
        name: 'com.acme.PlaceOrder',
        routingKey: 'order-17',
        payload: { type: 'com.acme.PlaceOrder', data: '{"id":"order-17"}' }
      }
    ]
  }
)

export const QueryJson = Type.Object(
  {
    ...Message.properties,
    query: HandlerName,
    responseType: Type.Optional(Payload),
    nrOfResults: Type.Optional(
      Type.Int64({ description: '1 for a single response, or -1 (the default) for one per application' })
    ),
    timeout: Type.Optional(Type.Int64({ description: 'In milliseconds. Defaults to 15000.' })),
    priority: Type.Optional(
      Type.Int64({ description: 'Queued queries with a higher priority go first. Defaults to 0.' })
    )
  },
  {
    description: 'The query',
    examples: [
      { query: 'com.acme.FindOrders', nrOfResults: 1, payload: { type: 'com.acme.FindOrders', data: '{}' } }
    ]
  }
)
