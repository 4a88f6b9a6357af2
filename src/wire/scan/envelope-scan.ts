import assert from 'node:assert'
import { FieldReader, WireType } from './field-reader.js'

/**
 * For each envelope type of a handler stream, the field numbers of its `oneof request` as a bit set. Envelope types are keyed by the field
 * number of their `instruction_id`, which is different in each type.
 */
const REQUEST_FIELDS: Readonly<Record<number, number>> = {
  0: bits(1, 2, 3, 4), // query.SubscriptionQueryRequest, which has no instruction id
  3: bits(1, 2), // command.CommandProviderInbound
  4: bits(1, 2, 3, 5, 6), // query.QueryProviderInbound
  5: bits(1, 2, 3, 4, 6, 7, 8), // control.PlatformInboundInstruction
  6: bits(1, 2, 3, 4, 5), // command.CommandProviderOutbound
  8: bits(1, 2, 3, 4, 5, 6, 7), // query.QueryProviderOutbound
  12: bits(1, 3, 4, 5, 6, 7, 8, 9, 10, 11, 13) // control.PlatformOutboundInstruction
}

/** The result of scanning the outer message of a handler stream. */
export interface Envelope {
  /** Field number of the `oneof` member that is set, or 0 if no known member is set. If there are several, the last member wins. */
  readonly field: number
  /** The message in that `oneof` member occupies the range [`start`, `end`) of the scanned bytes. */
  readonly start: number
  readonly end: number
  readonly instructionId: string
}

/** Scans the outer message of a handler stream. `instructionIdField`, the field number of `instruction_id`, identifies its type. */
export function scanEnvelope(bytes: Buffer, instructionIdField: number): Envelope {
  const known = REQUEST_FIELDS[instructionIdField]
  assert(known !== undefined, 'unknown field number for instruction_id')
  const instructionIdTag = (instructionIdField << 3) | WireType.lengthDelimited
  const reader = new FieldReader(bytes)
  let field = 0
  let start = 0
  let end = 0
  let instructionId = ''
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === instructionIdTag) instructionId = reader.string()
    else if (isRequest(tag, known)) {
      field = tag >>> 3
      start = reader.bytes()
      end = reader.position
    } else reader.skip(tag)
  }
  return { field, start, end, instructionId }
}

function isRequest(tag: number, known: number): boolean {
  return (tag & 7) === WireType.lengthDelimited && tag < 256 && (known & (1 << (tag >>> 3))) !== 0
}

function bits(...fields: readonly number[]): number {
  return fields.reduce((set, field) => set | (1 << field), 0)
}
