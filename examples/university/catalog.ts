import type { Client, StoredEvent } from 'myelin/client'
import type { Courses, OpenCourse } from './messages.js'

/**
 * Serves the list of courses that have free seats, and returns the function that updates it. The list lives in memory, so each start
 * rebuilds it from the first event.
 */
export async function startCatalog({ queries }: Client<Courses>) {
  const courses = new Map<string, OpenCourse>()
  const subscribers = await queries.handle('OpenCourses', () => [...courses.values()])

  return async function project({ type, data }: StoredEvent<Courses>): Promise<void> {
    const { course } = data
    const before = courses.get(course)
    if (type === 'CourseOpened') courses.set(course, { course, title: data.title, freeSeats: data.seats })
    else if (before && before.freeSeats > 1)
      courses.set(course, { ...before, freeSeats: before.freeSeats - 1 })
    else courses.delete(course)
    await subscribers.emit([...courses.values()])
  }
}
