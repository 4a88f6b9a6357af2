import { type Client, defineProjection } from 'myelin-client'
import { CourseOpened, type Courses, type OpenCourse, StudentEnrolled } from './messages.js'

const openCourses = defineProjection('open-courses', { initial: () => new Map<string, OpenCourse>() })
  .on(CourseOpened, ({ course, title, seats }, { state }) =>
    state.set(course, { course, title, freeSeats: seats })
  )
  .on(StudentEnrolled, ({ course }, { state }) => {
    const before = state.get(course)
    if (before && before.freeSeats > 1) state.set(course, { ...before, freeSeats: before.freeSeats - 1 })
    else state.delete(course)
  })

/** Serves the list of courses that have free seats. The list lives in memory, so each start rebuilds it from the first event. */
export async function startCatalog({ events, queries }: Client<Courses>): Promise<void> {
  const catalog = await events.start(openCourses)
  await queries.handle('OpenCourses', async (_, { signal }) => {
    await catalog.reached(undefined, { signal })
    return [...catalog.state.values()]
  })
}
