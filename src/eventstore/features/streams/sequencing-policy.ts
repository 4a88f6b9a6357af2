import { crc32 } from 'node:zlib'
import type { PayloadPath } from '../../../search/index.js'
import { FieldReader, readTypedMap } from '../../../wire/index.js'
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
  const [formatName = '', payloadType, path, fallback = '', ...rest] = parameters
  const format = formatOf(formatName)
  if (format === undefined || !payloadType || !path)
    throw invalidRequestError(
      `${BY_PROPERTY} requires groups of four parameters: JSON or XML, a payload type, a JSONPath or XPath, and a fallback policy for all other events`
    )
  if (fallback !== BY_PROPERTY) policyNamed(fallback)
  const others =
    formatOf(rest[0] ?? '') === undefined ? createSequencingPolicy(fallback, rest) : byProperty(rest)
  return { paths: [{ format, payloadType, path }, ...others.paths], hashOf: others.hashOf }
}

function formatOf(formatName: string): PayloadPath['format'] | undefined {
  return (['JSON', 'XML'] as const).find(format => format === formatName.toUpperCase())
}

function byMetaData(parameters: readonly string[]): HashFunction {
  if (parameters.length === 0)
    throw invalidRequestError('MetaDataSequencingPolicy requires at least one metadata key as a parameter')
  const keys = [...new Set(parameters)]
  return event => {
    const metaData = readTypedMap(event, META_DATA_FIELD)
    return crc32(keys.map(key => metaData.get(key)).join('\n'))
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
