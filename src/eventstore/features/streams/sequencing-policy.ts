import { crc32 } from 'node:zlib'
import type { PayloadPath } from '../../../search/index.js'
import { FieldReader, typedMapLookup } from '../../../wire/index.js'
import { invalidRequestError, quoteTruncated } from './stream-errors.js'

/** Returns the CRC-32 of an `Event`'s sequence key. Stored positions depend on the result, so it must never change. */
type HashFunction = (event: Buffer, token: number) => number

/** Determines which events must be handled in order: those with the same sequence key. */
export interface SequencingPolicy {
  readonly paths: readonly PayloadPath[]
  /** The fallback hash function. It is used if none of the `paths` finds a value in the event. */
  readonly hashOf: HashFunction
}

const BY_PROPERTY = 'PropertySequencingPolicy'
const BY_AGGREGATE = 'SequentialPerAggregatePolicy'
/** Fields of `Event` in event.proto. The first two constants are protobuf tags, and the third is a field number. */
const IDENTIFIER_TAG = 10
const AGGREGATE_TAG = 18
const META_DATA_FIELD = 7

const POLICIES = new Map<string, (parameters: readonly string[]) => HashFunction>([
  [BY_AGGREGATE, () => (event, token) => hashOfField(event, AGGREGATE_TAG) ?? byEvent(event, token)],
  ['MetaDataSequencingPolicy', byMetaData],
  ['MetadataSequencingPolicy', byMetaData],
  ['SequentialPolicy', () => () => 0],
  ['FullConcurrencyPolicy', () => byEvent]
])

/** Creates the named policy, by default SequentialPerAggregatePolicy. Throws AXONIQ-2311 for an unknown name or invalid parameters. */
export function createSequencingPolicy(name: string, parameters: readonly string[]): SequencingPolicy {
  if (name === BY_PROPERTY) return byProperty(parameters)
  return { paths: [], hashOf: policyNamed(name)(parameters) }
}

function policyNamed(name: string): (parameters: readonly string[]) => HashFunction {
  const policy = POLICIES.get(name || BY_AGGREGATE)
  if (policy !== undefined) return policy
  throw invalidRequestError(
    `Unknown sequencing policy ${quoteTruncated(name)}. Use one of ${[...POLICIES.keys(), BY_PROPERTY].join(', ')}`
  )
}

/** Parameters come in groups of four. Only the last group's fallback policy is used, and any remaining values are its parameters. */
function byProperty(parameters: readonly string[]): SequencingPolicy {
  const paths: PayloadPath[] = []
  for (let next = 4; ; next += 4) {
    const [formatName = '', payloadType, path, fallback = ''] = parameters.slice(next - 4, next)
    const format = formatOf(formatName)
    if (format === undefined || !payloadType || !path)
      throw invalidRequestError(
        `${BY_PROPERTY} requires groups of four parameters: JSON or XML, a payload type, a JSONPath or XPath, and a fallback policy for all other events`
      )
    paths.push({ format, payloadType, path })
    if (fallback === BY_PROPERTY) continue
    const policy = policyNamed(fallback)
    if (formatOf(parameters[next] ?? '') === undefined)
      return { paths, hashOf: policy(parameters.slice(next)) }
  }
}

function formatOf(formatName: string): PayloadPath['format'] | undefined {
  return (['JSON', 'XML'] as const).find(format => format === formatName.toUpperCase())
}

/** The sequence key has one line per metadata key. It is built from the event's entries, because a policy may list thousands of keys. */
function byMetaData(parameters: readonly string[]): HashFunction {
  if (parameters.length === 0)
    throw invalidRequestError('MetaDataSequencingPolicy requires at least one metadata key as a parameter')
  const lines = new Map([...new Set(parameters)].map((key, line) => [key, line]))
  const entriesOf = typedMapLookup(META_DATA_FIELD, [...lines.keys()])
  return event => {
    const entries = [...entriesOf(event)]
      .map(([key, value]) => ({ line: lines.get(key)!, value }))
      .sort((a, b) => a.line - b.line)
    let text = ''
    let lastLine = 0
    for (const { line, value } of entries) {
      text += '\n'.repeat(line - lastLine) + (value ?? '')
      lastLine = line
    }
    return crc32(text + '\n'.repeat(lines.size - 1 - lastLine))
  }
}

function byEvent(event: Buffer, token: number): number {
  return hashOfField(event, IDENTIFIER_TAG) ?? crc32(String(token))
}

function hashOfField(event: Buffer, tag: number): number | undefined {
  const reader = new FieldReader(event)
  const value = reader.find(tag) ? reader.view() : undefined
  return value?.length ? crc32(value) : undefined
}
