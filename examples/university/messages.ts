/** The messages of the context `courses`, a DCB context. Its events are tagged with the course, and with the student if there is one. */
export interface Courses {
  events: {
    CourseOpened: { course: string; title: string; seats: number; feeCents: number }
    StudentEnrolled: { course: string; student: string; email: string; feeCents: number }
  }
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
