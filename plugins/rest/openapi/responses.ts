import { STATUS_CODES } from 'node:http'
import {
  type ContentDescription,
  ERROR_CODES,
  type ErrorCode,
  type Operation,
  type RouteDescription
} from '../../../src/wire/index.js'
import { json, text } from '../descriptions/shapes.js'
import { buildExample } from './schemas.js'

/** The Responses Object of OpenAPI: the answers of a route, its errors, and those that the port gives for it. */
export function responsesOf(
  description: RouteDescription,
  route: { operation: Operation; method: string }
): object {
  const { answers, errors = [] } = description
  const byStatus = new Map(Object.entries(answers).map(([status, answer]) => [Number(status), [answer]]))
  const add = (status: number, answer: ContentDescription) =>
    byStatus.set(status, [...(byStatus.get(status) ?? []), answer])
  const codes: ErrorCode[] = route.operation === 'OPEN' ? [] : ['AXONIQ-1000', 'AXONIQ-1001']
  for (const code of new Set([...errors, ...codes])) {
    const { summary, remedy } = ERROR_CODES[code]
    // The guard asks for missing credentials with 401.
    const httpStatus = code === 'AXONIQ-1000' ? 401 : ERROR_CODES[code].httpStatus
    const meaning = `\`${code}\`: ${summary} ${remedy}`
    // A route that describes this status itself has its own form for the error.
    add(
      httpStatus,
      answers[httpStatus]?.schema ? { description: meaning } : text(meaning, `[${code}] ${summary}`)
    )
  }
  for (const [status, message] of problemsOf(description, route.method)) add(status, problem(status, message))
  return Object.fromEntries([...byStatus].map(([status, all]) => [status, responseOf(all)]))
}

/** Media Type Objects by type; none for an empty body. */
export function contentOf({ type, schema, example }: ContentDescription): object {
  return type === undefined && schema === undefined
    ? {}
    : { [type ?? 'application/json']: { schema, example: example ?? (schema && buildExample(schema)) } }
}

function responseOf(answers: readonly ContentDescription[]): object {
  const content = Object.assign({}, ...answers.toReversed().map(contentOf))
  const headers = answers
    .flatMap(answer => Object.entries(answer.headers ?? {}))
    .map(([name, description]) => [name, { description, schema: { type: 'string' } }])
  return {
    description: answers.map(({ description }) => description).join('\n\n'),
    ...(headers.length > 0 && { headers: Object.fromEntries(headers) }),
    ...(Object.keys(content).length > 0 && { content })
  }
}

function* problemsOf(
  { parameters = [], body }: RouteDescription,
  method: string
): Iterable<[status: number, message: string]> {
  if (parameters.length > 0 || body !== undefined)
    yield [400, 'A part of the request is missing or wrong. The message names it.']
  if (method !== 'GET') yield [403, 'A page of another server has sent the request.']
  if (parameters.some(parameter => parameter.in === 'path')) yield [404, 'There is nothing at this path.']
  if (body === undefined) return
  yield [413, 'The body is too large.']
  yield [415, 'The body has another media type.']
}

function problem(status: number, message: string): ContentDescription {
  return json(message, {
    timestamp: 1766486400000,
    status,
    error: STATUS_CODES[status],
    message,
    path: '/v1/context',
    asVersion: '4.6.11',
    product: 'Myelin'
  })
}
