import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

/** The files below the directory of a server that contain the text. A file that the server removes meanwhile does not count. */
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
