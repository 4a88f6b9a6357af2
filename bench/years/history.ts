import { createHash } from 'node:crypto'
import { connect } from 'node:http2'
import { testEvent } from '../../test/support/event-client.js'
import { framed, plainCall } from './plain-call.js'

export const EVENTS_PER_AGGREGATE = 10
/** Number of aggregates whose events are interleaved. This puts the events of one aggregate megabytes apart, as in a production store. */
export const AGGREGATES_AT_ONCE = 10_000

const EVENTS_PER_TRANSACTION = 2000
const ID_LENGTH = 36

/** Returns the id of the nth aggregate, which is as long and as randomly distributed as a UUID. */
export function aggregateId(n: number): string {
  return createHash('sha1').update(String(n)).digest('hex').slice(0, ID_LENGTH)
}

/** Fills an empty store. `aggregates` must be a multiple of `AGGREGATES_AT_ONCE`. */
export async function writeHistory(address: string, aggregates: number): Promise<void> {
  const session = connect(`http://${address}`)
  try {
    for (let first = 0; first < aggregates; first += AGGREGATES_AT_ONCE) {
      const writers = Array.from(
        { length: AGGREGATES_AT_ONCE / EVENTS_PER_TRANSACTION },
        async (_, writer) => {
          const from = first + writer * EVENTS_PER_TRANSACTION
          const ids = Array.from({ length: EVENTS_PER_TRANSACTION }, (_, i) => aggregateId(from + i))
          for (let sequence = 0; sequence < EVENTS_PER_AGGREGATE; sequence++)
            await plainCall(session, 'AppendEvent', transaction(ids, sequence))
        }
      )
      await Promise.all(writers)
    }
  } finally {
    session.close()
  }
}

function transaction(ids: readonly string[], sequence: number): Buffer {
  const placeholder = '#'.repeat(ID_LENGTH)
  const message = framed(testEvent(placeholder, sequence))
  const idAt = message.lastIndexOf(placeholder)
  const body = Buffer.alloc(message.length * ids.length, message)
  for (const [i, id] of ids.entries()) body.write(id, i * message.length + idAt, 'latin1')
  return body
}
