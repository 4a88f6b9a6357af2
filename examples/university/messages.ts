import { defineEvent } from 'myelin-client'
import * as z from 'zod/mini'

export const CourseOpened = defineEvent('CourseOpened', {
  schema: z.object({ course: z.string(), title: z.string(), seats: z.int(), feeCents: z.int() }),
  tags: ({ course }) => ({ course })
})

export const StudentEnrolled = defineEvent('StudentEnrolled', {
  // The address reads as null once the student has been forgotten.
  schema: z.object({
    course: z.string(),
    student: z.string(),
    email: z.nullable(z.string()),
    feeCents: z.int()
  }),
  tags: ({ course, student }) => ({ course, student })
})

/** The commands and queries of the context `courses`, a DCB context, which holds the events above. */
export interface Courses {
  commands: {
    OpenCourse(data: { course: string; title: string; seats: number; feeCents: number }): void
    Enrol(data: { course: string; student: string; email: string }): void
  }
  queries: {
    OpenCourses(): readonly OpenCourse[]
  }
}

export interface OpenCourse {
  readonly course: string
  readonly title: string
  readonly freeSeats: number
}

/** The messages of the context `default`, a classic context. Each student has an `Account` aggregate. */
export interface Billing {
  events: {
    FeeCharged: { course: string; cents: number; enrolmentPosition: number }
  }
  queries: {
    Balance(data: { student: string }): number
  }
}
