/** The JSON form of DCB events and criteria, and its conversion to and from protobuf. The `/v2` API calls tags labels. */
import { isUtf8 } from 'node:buffer'
import { randomUUID } from 'node:crypto'
import { StringDecoder } from 'node:string_decoder'
import { BadRequest, type Infer, Protobuf, parseTime, rpcs, Type } from '../../../src/plugin-api.js'
import { RawJson } from './json-chunks.js'

const JSON_TYPE = 'application/json'
const BINARY_TYPE = 'application/octet-stream'
/** Axon Framework 5 fails on an event without a version. This is its default. */
const DEFAULT_VERSION = '0.0.1'
/** Finding out whether a payload is JSON blocks the main thread, so a larger one is always returned in Base64. */
const JSON_PAYLOAD_BYTES_MAX = 256 * 1024
const LABEL_KEYS_LENGTH_MAX = 1024 * 1024
/** A multiple of 3, so that the Base64 of the slices can be concatenated. */
const SLICE_BYTES = 48 * 1024
/** Protobuf tags of `SequencedEvent` and `Event` in dcb.proto. */
const SequencedTag = { sequence: 8, event: 18 } as const
const EventTag = { id: 10, timestamp: 16, name: 26, version: 34, payload: 42, metadata: 50 } as const
/** Matches a string or a structural character in valid JSON. */
const JSON_TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\]:,]/g

const Labels = Type.Dictionary(
  Type.Unsafe<string | string[]>({ anyOf: [Type.String(), Type.Array(Type.String())] }),
  { description: 'Tags. An array gives a key several values.' }
)

export const CriteriaJson = Type.Array(
  Type.Object({ name: Type.Optional(Type.String({ minLength: 1 })), labels: Type.Optional(Labels) }),
  {
    description:
      'An event matches if it has the name and all the labels of any criterion. An empty list matches every event.',
    examples: [[{ name: 'com.acme.CourseCreated' }, { labels: { course: '17' } }]]
  }
)

export const DcbEventJson = Type.Object({
  id: Type.Optional(Type.String({ description: 'Defaults to a random UUID' })),
  name: Type.String({ description: 'The type of the event', minLength: 1 }),
  version: Type.Optional(Type.String({ description: `Defaults to \`${DEFAULT_VERSION}\`` })),
  dateTime: Type.Optional(
    Type.String({ description: 'An ISO 8601 time with a time zone. Defaults to now.' })
  ),
  metadata: Type.Optional(Type.Dictionary(Type.String())),
  labels: Type.Optional(Labels),
  payloadContentType: Type.Optional(
    Type.String({
      description: `With \`${JSON_TYPE}\`, the payload is any JSON value, and otherwise Base64. If omitted, only a string is taken for Base64.`
    })
  ),
  payload: Type.Optional(Type.Unknown())
})

export const TaggedEventJson = Type.Object({ event: DcbEventJson, labels: Type.Optional(Labels) })

export function isJsonType(contentType: string): boolean {
  return /^application\/json\s*(;|$)/i.test(contentType)
}

/** Throws status 413 if labels are too large as tags. Each value of an array repeats its key, so a small body could encode to gigabytes. */
export function checkExpandedSize(
  labelled: readonly { readonly labels?: Infer<typeof Labels> | undefined }[]
): void {
  let length = 0
  for (const { labels = {} } of labelled)
    for (const key of Object.keys(labels)) length += key.length * listOf(labels[key]!).length
  if (length > LABEL_KEYS_LENGTH_MAX)
    throw new BadRequest(
      `The keys of the labels have more than ${LABEL_KEYS_LENGTH_MAX} characters, counted once per value. Use shorter keys`,
      413
    )
}

export function toCriteria(criteria: Infer<typeof CriteriaJson>) {
  return criteria.map(({ name, labels }) => ({
    tagsAndNames: { name: name === undefined ? [] : [name], tag: toTags(labels) }
  }))
}

/** Converts element `index` of a validated append to a `TaggedEvent`. `payloadSource` is the text of its payload in the request. */
export function toTaggedEvent(
  { event, labels }: Infer<typeof TaggedEventJson>,
  { index, payloadSource, nowMs }: { index: number; payloadSource: string | undefined; nowMs: number }
) {
  const invalid = (member: string, expected: string) =>
    new BadRequest(`In the request body, 'events[${index}].event.${member}' must be ${expected}`)
  const {
    dateTime,
    payload,
    payloadContentType = typeof payload === 'string' ? BINARY_TYPE : JSON_TYPE
  } = event
  const timestamp = dateTime === undefined ? nowMs : parseTime(dateTime)
  if (timestamp === undefined)
    throw invalid('dateTime', 'a time with a time zone, such as 2026-01-31T12:00:00Z')
  const bytes = isJsonType(payloadContentType) ? Buffer.from(payloadSource ?? '') : parseBase64(payload ?? '')
  if (bytes === undefined) throw invalid('payload', `Base64, unless 'payloadContentType' is ${JSON_TYPE}`)
  return {
    event: {
      identifier: event.id || randomUUID(),
      timestamp,
      name: event.name,
      version: event.version ?? DEFAULT_VERSION,
      payload: bytes,
      metadata: event.metadata ?? {}
    },
    tag: [...toTags(labels), ...toTags(event.labels)]
  }
}

/** Returns the source text of each `events[i].event.payload` in a valid JSON text. Parsing and serializing it would round large numbers. */
export function findPayloadSources(text: string): (string | undefined)[] {
  const sources: string[] = []
  const path: (string | number)[] = []
  let lastString = ''
  let start = 0
  const isAtPayload = () =>
    path.length === 4 && path[0] === 'events' && path[2] === 'event' && path[3] === 'payload'
  for (const { 0: token, index } of text.matchAll(JSON_TOKEN)) {
    if (token.startsWith('"')) lastString = token
    else if (token === '{' || token === '[') path.push(token === '[' ? 0 : '')
    else if (token === ':') {
      path[path.length - 1] = JSON.parse(lastString) as string
      if (isAtPayload()) start = index + 1
    } else {
      if (isAtPayload()) sources[path[1] as number] = text.slice(start, index).trim()
      const position = path.pop()!
      if (token === ',') path.push(typeof position === 'number' ? position + 1 : '')
    }
  }
  return sources
}

/** Returns the position of an encoded `SequencedEvent`. */
export function sequenceOf(sequenced: Buffer): number {
  return new Protobuf.LastFields(sequenced).int64(SequencedTag.sequence)
}

/** Converts an encoded `SequencedEvent` to the input of `jsonChunks`. The result is also valid as the `event` of an append. */
export function sequencedEventJson(
  sequenced: Buffer,
  labels: object | undefined,
  wantsJson: boolean
): object {
  const event = new Protobuf.LastFields(sequenced).message(SequencedTag.event)
  const fields = new Protobuf.LastFields(event)
  const payload = fields.bytes(EventTag.payload)
  const isJson = wantsJson && isSmallJson(payload)
  const readText = (start: number, end: number) => event.toString('utf8', start, end)
  return {
    id: fields.text(EventTag.id),
    name: fields.text(EventTag.name),
    version: fields.text(EventTag.version),
    sequence: sequenceOf(sequenced),
    dateTime: new Date(fields.int64(EventTag.timestamp)).toJSON(),
    metadata: Object.fromEntries(
      Protobuf.readMap(event, EventTag.metadata >>> 3, readText, Protobuf.ENTRIES_MAX)
    ),
    ...(labels && { labels }),
    payloadContentType: isJson ? JSON_TYPE : BINARY_TYPE,
    payload: new RawJson(isJson ? utf8Texts(payload) : base64Texts(payload))
  }
}

/** Converts an encoded `GetTagsResponse`. */
export function labelsJson(response: Buffer): Infer<typeof Labels> {
  const values = new Map<string, string[]>()
  for (const { key, value } of rpcs.DcbEventStore.GetTags.response.decode(response).tag) {
    const name = key.toString()
    if (!values.has(name)) values.set(name, [])
    values.get(name)!.push(value.toString())
  }
  return Object.fromEntries([...values].map(([key, all]) => [key, all.length === 1 ? all[0]! : all]))
}

function toTags(labels: Infer<typeof Labels> = {}) {
  const tags: { key: Buffer; value: Buffer }[] = []
  for (const name of Object.keys(labels)) {
    const key = Buffer.from(name)
    for (const value of listOf(labels[name]!)) tags.push({ key, value: Buffer.from(value) })
  }
  return tags
}

/** A request can have 15,000 labels, for which `flat` and `Object.entries` would hold the main thread several times as long. */
function listOf(values: string | readonly string[]): readonly string[] {
  return typeof values === 'string' ? [values] : values
}

/** Returns undefined for anything but Base64. `Buffer.from` alone would silently skip other characters. */
function parseBase64(value: unknown): Buffer | undefined {
  if (typeof value !== 'string') return undefined
  const bytes = Buffer.from(value, 'base64')
  return bytes.toString('base64') === value ? bytes : undefined
}

function isSmallJson(payload: Buffer): boolean {
  if (payload.length > JSON_PAYLOAD_BYTES_MAX || !isUtf8(payload)) return false
  try {
    JSON.parse(payload.toString())
    return true
  } catch {
    return false
  }
}

function* utf8Texts(bytes: Buffer): Generator<string> {
  const decoder = new StringDecoder()
  for (let at = 0; at < bytes.length; at += SLICE_BYTES)
    yield decoder.write(bytes.subarray(at, at + SLICE_BYTES))
}

function* base64Texts(bytes: Buffer): Generator<string> {
  yield '"'
  for (let at = 0; at < bytes.length; at += SLICE_BYTES) yield bytes.toString('base64', at, at + SLICE_BYTES)
  yield '"'
}
