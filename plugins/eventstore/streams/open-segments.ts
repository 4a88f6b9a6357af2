import { StreamSignal } from '../../../src/wire/generated/persistent-streams.js'
import type { FinalResponses } from '../../../src/wire/grpc/index.js'
import { decodeMessage, encodeMessage } from '../../../src/wire/index.js'

/** Longer signals hold an event, and need not be decoded. */
const CONTROL_BYTES_MAX = 8

/**
 * Closes the segments of a client whose leader cannot do so any more. After an error alone, Axon Framework would go on with the events in
 * its buffer, beside the next owner of the segment.
 */
export class OpenSegments implements FinalResponses {
  readonly #segments = new Set<number>()

  note(answer: Buffer): void {
    if (answer.length > CONTROL_BYTES_MAX) return
    const { segment, type } = decodeMessage(StreamSignal, answer)
    if (type?.$case === 'open') this.#segments.add(segment)
    else if (type?.$case === 'closed') this.#segments.delete(segment)
  }

  due(): Buffer[] {
    return [...this.#segments].map(segment =>
      encodeMessage(StreamSignal, { segment, type: { $case: 'closed', value: true } })
    )
  }
}
