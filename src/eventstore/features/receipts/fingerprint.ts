import { crc32 } from 'node:zlib'
import { ClassicTag, DcbTag, FieldReader, TaggedTag } from '../../../wire/index.js'
import { isTagged } from '../../core/append/stored-event.js'

const CLASSIC_CONTENT = [ClassicTag.aggregateId, ClassicTag.payload]
const DCB_CONTENT = [DcbTag.name, DcbTag.payload]

/**
 * Adds a valid event in stored form to the fingerprint of a transaction: its name, its payload, and its tags or aggregate. A retry that
 * builds its events anew may give them other ids, timestamps, metadata and sequence numbers, so those are left out.
 */
export function addToFingerprint(fingerprint: number, event: Buffer): number {
  if (!isTagged(event)) return addFields(fingerprint, new FieldReader(event), CLASSIC_CONTENT)
  const reader = new FieldReader(event, 1)
  const content = reader.find(TaggedTag.event)
    ? addFields(fingerprint, reader.message(), DCB_CONTENT)
    : fingerprint
  // Protobuf encoders write the tags after the event.
  return crc32(event.subarray(reader.position), content)
}

function addFields(fingerprint: number, reader: FieldReader, tags: readonly number[]): number {
  let sum = fingerprint
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tags.includes(tag)) sum = crc32(reader.view(), sum)
    else reader.skip(tag)
  }
  return sum
}
