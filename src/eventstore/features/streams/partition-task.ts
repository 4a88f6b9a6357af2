import { defineEventTask, type EventEncoder, packEvents } from '../../../storage/index.js'
import { asClassicEvent } from '../../core/append/stored-event.js'
import { createSequencingPolicy, type FeedRun, isListed, NO_SEGMENT } from './event-partitioner.js'
import type { StreamDefinition } from './stream-record.js'
import { typesOf } from './type-filter.js'

/** What partitions the events of a stream that needs no evaluator. It is plain data, so that it can be sent to a read worker. */
export type PartitionFormat = Pick<StreamDefinition, 'policy' | 'parameters' | 'filter'>

export interface PartitionedBatch {
  /** The events that have passed the filter; see `packEvents`. */
  readonly bytes: Buffer
  /** One for each event that was read. */
  readonly hashes: number[]
  readonly nextToken: number
}

const FILTERED_OUT: Buffer = Buffer.alloc(0)

/** Reads events, filters them by type, converts them to `Event`s of event.proto, and hashes their sequence keys. */
export const partitionTask = defineEventTask(
  'partition',
  ({ policy, parameters, filter }: PartitionFormat): EventEncoder<PartitionedBatch> => {
    const { hashOf } = createSequencingPolicy(policy, parameters)
    const types = typesOf(filter)
    const events: Buffer[] = []
    const hashes: number[] = []
    let nextToken = 0
    return {
      add(token, bytes, start, end) {
        nextToken = token + 1
        if (!isListed(types, bytes, start, end)) return void hashes.push(NO_SEGMENT)
        const stored = bytes.subarray(start, end)
        const event = asClassicEvent(stored, token)
        events.push(event)
        hashes.push(hashOf(event, token, stored))
      },
      finish: () => ({ bytes: packEvents(events), hashes, nextToken })
    }
  }
)

export function unpackBatch({ bytes, hashes, nextToken }: PartitionedBatch): FeedRun {
  let at = 0
  const events = hashes.map(hash => {
    if (hash === NO_SEGMENT) return FILTERED_OUT
    const start = at + 4
    at = start + bytes.readUInt32BE(at)
    return bytes.subarray(start, at)
  })
  return { firstToken: nextToken - hashes.length, events, hashes }
}
