/** Enrols students until standard input ends, and prints each enrolment. Arguments: a name, the seats per course, and the servers. */

import { setTimeout } from 'node:timers/promises'
import { connect } from '../../../src/client/entry.js'
import { countOf } from './helpers.js'

interface Courses {
  events: { Enrolled: { course: string; student: string } }
}

/** Without a rest, the loops take all the CPU time that there is. */
const REST_MS_MAX = process.env.CI_FULL === '1' ? 0 : 100

const [name, seats, ...servers] = process.argv.slice(2)
const client = await connect<Courses>({ servers, name, context: 'default', retryTimeoutMs: 60_000 })
let isStopped = false
process.stdin.on('end', () => (isStopped = true)).resume()
let students = 0
// All loops of both programs compete for the first course that is not full.
let firstOpen = 0
const enrol = async () => {
  while (!isStopped) {
    const index = firstOpen
    const data = { course: `course-${index}`, student: `${name}-${students++}` }
    const tags = { course: data.course }
    // The decision ignores whether the student is enrolled, so only the client prevents a second enrolment.
    const { ids } = await client.events.decide(
      { taken: countOf([{ tags }]) },
      ({ taken }) => (taken < Number(seats) ? [{ type: 'Enrolled', tags, data }] : []),
      { attempts: 100 }
    )
    if (ids.length === 0) firstOpen = Math.max(firstOpen, index + 1)
    else console.log(`enrolled ${data.student}`)
    await setTimeout(Math.random() * REST_MS_MAX)
  }
}
await Promise.all([enrol(), enrol(), enrol()])
await client.close()
