import { randomInt } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Client, Rejection, UnavailableError } from 'myelin-client'
import type { Billing, Courses } from './messages.js'

const STUDENTS = ['ada', 'alan', 'barbara', 'donald', 'edsger', 'frances', 'grace', 'leslie']
const TITLES = ['Algebra', 'Astronomy', 'Chemistry', 'Databases', 'History', 'Logic', 'Music']
const FIRST_VISITORS = 20
const OPEN_COURSES_MIN = 3
/** No course opens after this many, so the data stops growing after about two hours. The visitors then only browse. */
const COURSES_MAX = 2_000

/** Simulates the visitors of a website, which sends commands and queries but handles none. */
export class Website {
  #coursesOpened = 0

  constructor(
    private readonly courses: Client<Courses>,
    private readonly billing: Client<Billing>
  ) {}

  /** Receives a rush of visitors, calls `onRushOver`, and then receives about one visitor a second. */
  async receiveVisitors(signal: AbortSignal, onRushOver: () => unknown): Promise<void> {
    for (let i = 0; i < FIRST_VISITORS; i++) await this.#visit()
    await onRushOver()
    for (;;) {
      await sleep(randomInt(400, 1_200), undefined, { signal })
      await this.#visit()
    }
  }

  async #visit(): Promise<void> {
    try {
      await this.#serve(pick(STUDENTS))
    } catch (error) {
      if (!(error instanceof Rejection || error instanceof UnavailableError)) throw error
    }
  }

  /** Lets one student browse the courses, enrol in one, and check the balance. */
  async #serve(student: string): Promise<void> {
    const { data: listed } = await this.courses.queries.first({ type: 'OpenCourses' })
    if (listed.length < OPEN_COURSES_MIN && this.#coursesOpened < COURSES_MAX) await this.#openCourse()
    if (listed.length > 0) {
      const { course } = pick(listed)
      const data = { course, student, email: `${student}@example.com` }
      await this.courses.commands.dispatch({ type: 'Enrol', data }, { routingKey: course })
    }
    await this.billing.queries.first({ type: 'Balance', data: { student } })
  }

  async #openCourse(): Promise<void> {
    const title = pick(TITLES)
    const course = `${title.toLowerCase()}-${++this.#coursesOpened}`
    const data = { course, title, seats: randomInt(2, 6), feeCents: 2_500 * randomInt(2, 9) }
    await this.courses.commands.dispatch({ type: 'OpenCourse', data }, { routingKey: course })
  }
}

function pick<T>(items: readonly T[]): T {
  return items[randomInt(items.length)]!
}
