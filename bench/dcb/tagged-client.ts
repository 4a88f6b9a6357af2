import { randomUUID } from 'node:crypto'
import { AppendEventsResponse } from '../../src/wire/generated/dcb.js'
import { decodeMessage } from '../../src/wire/index.js'
import {
  appendRequest,
  type PlainEvent,
  sourceRequest,
  type Wanted
} from '../../test/support/dcb-messages.js'
import type { BytesClient } from '../client.js'

const SERVICE = '/io.axoniq.axonserver.grpc.event.dcb.DcbEventStore'
const EVENTS_PER_FILLING = 1000
const EVENTS_PER_COURSE = 20
/** The events of a course are spread over a stretch of so many events. A context is filled with whole stretches. */
export const STRETCH = 100_000
const COURSES_PER_STRETCH = STRETCH / EVENTS_PER_COURSE
export const RARE_EVERY = 10_000

/** Fills and uses one DCB context. Each event has three tags: a course, one of two halves, and a tenant that all events share. */
export class TaggedClient {
  head = 0
  #courses = 0

  constructor(private readonly client: BytesClient) {}

  async fill(events: number): Promise<void> {
    while (this.head < events)
      await this.#send(
        appendRequest(Array.from({ length: EVENTS_PER_FILLING }, (_, i) => filling(this.head + i)))
      )
    this.#courses = events / EVENTS_PER_COURSE
  }

  /** Appends the first event of a new course, unless the course has one or an event meets `others`. */
  append(others: readonly Wanted[] = [], from = this.head): Promise<void> {
    const course = `course=${randomUUID()}`
    return this.#send(appendRequest([event(course, 0)], { from, criteria: [{ tags: [course] }, ...others] }))
  }

  sourceCourse(): Promise<void> {
    return this.source({ tags: [`course=${Math.floor(Math.random() * this.#courses)}`] }, EVENTS_PER_COURSE)
  }

  async source(wanted: Wanted, expected: number): Promise<void> {
    let messages = 0
    for await (const _ of this.client.serverStream(
      `${SERVICE}/Source`,
      sourceRequest({ from: 0, criteria: [wanted] })
    ))
      messages++
    if (messages !== expected + 1) throw new Error(`${messages - 1} events came instead of ${expected}`)
  }

  async #send(request: Buffer): Promise<void> {
    const answer = await new Promise<Buffer>((resolve, reject) =>
      this.client
        .clientStream(`${SERVICE}/Append`, (error, reply) => (error ? reject(error) : resolve(reply!)))
        .end(request)
    )
    this.head = Math.max(this.head, decodeMessage(AppendEventsResponse, answer).consistencyMarker)
  }
}

function filling(token: number): PlainEvent {
  const course = Math.floor(token / STRETCH) * COURSES_PER_STRETCH + (token % COURSES_PER_STRETCH)
  return event(`course=${course}`, token % 2, token % RARE_EVERY === 0 ? 'Rare' : undefined)
}

function event(course: string, half: number, name = 'com.acme.courses.StudentEnrolled'): PlainEvent {
  return { id: randomUUID(), name, tags: [course, `half=${half}`, 'tenant=acme'], payloadBytes: 380 }
}
