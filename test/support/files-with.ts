import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

/** Returns the files under a directory that contain the text. Files that are removed during the search are ignored. */
export function filesWith(directory: string, text: string): string[] {
  return readdirSync(directory, { withFileTypes: true }).flatMap(entry => {
    const path = join(directory, entry.name)
    try {
      if (entry.isDirectory()) return filesWith(path, text)
      return entry.isFile() && readFileSync(path).includes(text) ? [path] : []
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return []
      throw error
    }
  })
}
