import { randomUUID } from 'node:crypto'
import type { PlainCriterion, PlainEvent, PlainSelection } from '../../test/support/dcb-messages.js'

const EVENTS_PER_FILL_BATCH = 1000
const EVENTS_PER_COURSE = 20
/** Number of consecutive events over which the events of one course are spread. A context is filled in whole stretches. */
export const STRETCH = 100_000
const COURSES_PER_STRETCH = STRETCH / EVENTS_PER_COURSE
export const RARE_EVERY = 10_000

export interface TaggedStore {
  /** Appends events, and resolves with the total number of events up to and including them. */
  append(events: readonly PlainEvent[], unless?: PlainSelection): Promise<number>
  /** Reads all matching events, and resolves with their number. */
  count(criterion: PlainCriterion): Promise<number>
}

/** Fills and queries one store. Each event has three tags: a course, one of two halves, and a tenant that all events share. */
export class TaggedClient {
  head = 0
  #courses = 0

  constructor(private readonly store: TaggedStore) {}

  async fill(events: number): Promise<void> {
    while (this.head < events) this.head = await this.store.append(fillBatch(this.head))
    this.#courses = events / EVENTS_PER_COURSE
  }

  /** Appends the first event of a new course, unless the course already has one or an event matches `others`. */
  async append(others: readonly PlainCriterion[] = [], from = this.head): Promise<void> {
    const course = `course=${randomUUID()}`
    const head = await this.store.append([event(course, 0)], {
      from,
      criteria: [{ tags: [course] }, ...others]
    })
    this.head = Math.max(this.head, head)
  }

  sourceCourse(): Promise<void> {
    return this.source({ tags: [`course=${Math.floor(Math.random() * this.#courses)}`] }, EVENTS_PER_COURSE)
  }

  async source(criterion: PlainCriterion, expected: number): Promise<void> {
    const events = await this.store.count(criterion)
    if (events !== expected) throw new Error(`expected ${expected} events, got ${events}`)
  }
}

/** Returns the events of the transaction that fills a store starting at this token. */
export function fillBatch(token: number): PlainEvent[] {
  return Array.from({ length: EVENTS_PER_FILL_BATCH }, (_, i) => fillEvent(token + i))
}

function fillEvent(token: number): PlainEvent {
  const course = Math.floor(token / STRETCH) * COURSES_PER_STRETCH + (token % COURSES_PER_STRETCH)
  return event(`course=${course}`, token % 2, token % RARE_EVERY === 0 ? 'Rare' : undefined)
}

function event(course: string, half: number, name = 'com.acme.courses.StudentEnrolled'): PlainEvent {
  return { id: randomUUID(), name, tags: [course, `half=${half}`, 'tenant=acme'], payloadBytes: 380 }
}
