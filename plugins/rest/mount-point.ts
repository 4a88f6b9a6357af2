import { statSync } from 'node:fs'
import { dirname } from 'node:path'

/** The highest directory on the same file system, or the path itself if it cannot be read. */
export function mountPoint(path: string): string {
  const device = deviceOf(path)
  let highest = path
  while (device !== undefined && dirname(highest) !== highest && deviceOf(dirname(highest)) === device)
    highest = dirname(highest)
  return highest
}

/** The number of the file system; undefined if the path cannot be read. */
export function deviceOf(path: string): number | undefined {
  try {
    return statSync(path).dev
  } catch {
    return undefined
  }
}
