import { readFileSync, statSync } from 'node:fs'
import { resolve } from 'node:path'

export interface LogbackFiles {
  /** The file that receives all records. */
  readonly main: string
  /** The file that receives the records of AUDIT and its child loggers. */
  readonly audit: string | undefined
}

const FILE_BYTES_MAX = 1024 * 1024

/**
 * Extracts the likely paths of the main log and the audit log from a Logback configuration. If a path contains variables, the conventional
 * file name is used instead. Returns undefined if the configuration file is missing or unreadable.
 */
export function readLogbackFiles(path: string, cwd: string): LogbackFiles | undefined {
  const xml = readXml(path)
  if (xml === undefined) return undefined
  const files = [...xml.matchAll(/<file>\s*([^<\s]+)\s*<\/file>/gi)].map(match => match[1]!)
  const known = files.filter(file => !file.includes('${'))
  const main = known.find(file => !/audit/i.test(file)) ?? 'axonserver.log'
  const audit =
    known.find(file => /audit/i.test(file)) ?? (/\bAUDIT\b/.test(xml) ? 'axonserver-AUDIT.log' : undefined)
  return { main: resolve(cwd, main), audit: audit && resolve(cwd, audit) }
}

function readXml(path: string): string | undefined {
  const stat = statSync(path, { throwIfNoEntry: false })
  if (stat === undefined || !stat.isFile() || stat.size > FILE_BYTES_MAX) return undefined
  try {
    return readFileSync(path, 'utf8')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EACCES') return undefined
    throw error
  }
}
