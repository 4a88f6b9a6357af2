import { type Client, defineState, Rejection } from 'myelin-client'
import { CourseOpened, type Courses, StudentEnrolled } from './messages.js'

const exists = defineState('exists', { tag: 'course', initial: false }).on(CourseOpened, () => true)
const hasSeat = defineState('hasSeat', { tag: ['course', 'student'], initial: false }).on(
  StudentEnrolled,
  () => true
)
const offer = defineState('offer', { tag: 'course', initial: { seats: 0, feeCents: 0 } })
  .on(CourseOpened, (_, { seats, feeCents }) => ({ seats, feeCents }))
  .on(StudentEnrolled, ({ seats, feeCents }) => ({ seats: seats - 1, feeCents }))

/** Handles the commands. Several instances may run at once: a decision starts over if another one has changed its states. */
export async function startEnrolment({ commands, events }: Client<Courses>): Promise<void> {
  await commands.handle('OpenCourse', ({ data }) =>
    events.decide({ exists: exists(data.course) }, ({ exists }) => (exists ? [] : [CourseOpened(data)]))
  )

  await commands.handle('Enrol', ({ data }) =>
    events.decide({ offer: offer(data.course), hasSeat: hasSeat(data) }, ({ offer, hasSeat }) => {
      if (hasSeat) return []
      if (offer.seats === 0) throw new Rejection('COURSE_FULL')
      return [StudentEnrolled({ ...data, feeCents: offer.feeCents })]
    })
  )
}
