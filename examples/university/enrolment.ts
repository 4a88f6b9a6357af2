import { type Client, HandlerError, type StoredEvent } from 'myelin/client'
import type { Courses } from './messages.js'

/** Handles the commands. Several instances may run at once: an append fails if another one has changed what its decision was based on. */
export async function startEnrolment({ commands, events }: Client<Courses>): Promise<void> {
  await commands.handle('OpenCourse', async ({ data }) => {
    const tags = { course: data.course }
    // With marker 0, the condition means that no event of this course exists yet.
    await events.append([{ type: 'CourseOpened', tags, data }], {
      condition: { criteria: [{ tags }], marker: 0 }
    })
  })

  await commands.handle('Enrol', async ({ data: { course, student, email } }) => {
    await events.decide(
      {
        state: {
          criteria: [{ tags: { course } }],
          initial: { freeSeats: 0, feeCents: 0, isEnrolled: false },
          evolve(state, event) {
            const { type, data } = event as StoredEvent<Courses>
            if (type === 'CourseOpened') return { ...state, freeSeats: data.seats, feeCents: data.feeCents }
            return {
              ...state,
              freeSeats: state.freeSeats - 1,
              isEnrolled: state.isEnrolled || data.student === student
            }
          }
        }
      },
      ({ state: { freeSeats, feeCents, isEnrolled } }) => {
        if (isEnrolled) return []
        if (freeSeats === 0) throw new HandlerError(`${course} has no free seat`)
        return [
          { type: 'StudentEnrolled', tags: { course, student }, data: { course, student, email, feeCents } }
        ]
      }
    )
  })
}
