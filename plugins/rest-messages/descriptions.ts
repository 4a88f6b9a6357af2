import type { ContentDescription, JsonSchema, ParameterDescription } from '../../src/wire/index.js'

export const text = (description: string): JsonSchema => ({ type: 'string', description })
export const integer = (description: string): JsonSchema => ({
  type: 'integer',
  format: 'int64',
  description
})

export const PAYLOAD: JsonSchema = {
  type: 'object',
  properties: {
    type: text('Usually the name of a class.'),
    data: text('The bytes, read as UTF-8.'),
    revision: text('Version of the type.')
  }
}

/** The members that all messages have. */
export const MESSAGE = {
  messageIdentifier: text('A random UUID, unless given.'),
  timestamp: integer('Milliseconds since 1970; now, unless given.'),
  payload: PAYLOAD,
  metaData: { type: 'object', description: 'Texts, numbers and booleans. Other values are dropped.' }
}

export const EXAMPLE_EVENT = {
  messageIdentifier: '0b9f1c1e-6a53-4c0e-9d0c-2f1f6a1f7c11',
  aggregateIdentifier: 'order-17',
  aggregateSequenceNumber: 0,
  aggregateType: 'Order',
  payload: { type: 'com.acme.OrderPlaced', data: '{"amount":12.50}', revision: '1' },
  timestamp: 1_767_225_600_000,
  metaData: { region: 'north' }
}

export const CONTEXT_HEADER: ParameterDescription = {
  name: 'AxonIQ-Context',
  in: 'header',
  description: 'The context. The parameter `context` does the same.',
  schema: { type: 'string', default: 'default' }
}

/** A parameter of the URL, which has the type of its default. */
export function parameter(
  name: string,
  absent: string | number | boolean,
  description: string
): ParameterDescription {
  const type = typeof absent === 'number' ? 'integer' : typeof absent
  return { name, in: 'query', description, schema: { type, ...(absent !== '' && { default: absent }) } }
}

export function streamed(description: string, example: string): ContentDescription {
  return {
    description: `${description} A failure ends the stream with the event \`error\`.`,
    type: 'text/event-stream',
    schema: { type: 'string' },
    example
  }
}
