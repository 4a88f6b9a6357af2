import { statSync } from 'node:fs'
import { dirname } from 'node:path'

/** Returns the topmost ancestor of `path` on the same file system, or `path` itself if it cannot be read. */
export function mountPoint(path: string): string {
  const device = deviceOf(path)
  let highest = path
  while (device !== undefined && dirname(highest) !== highest && deviceOf(dirname(highest)) === device)
    highest = dirname(highest)
  return highest
}

/** Returns the device ID of the file system that holds `path`, or undefined if the path cannot be read. */
export function deviceOf(path: string): number | undefined {
  try {
    return statSync(path).dev
  } catch {
    return undefined
  }
}
