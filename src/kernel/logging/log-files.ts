import { readFileSync, statSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import type { Settings } from '../settings.js'
import { RotatingFile } from './rotating-file.js'

export interface LogFiles {
  /** Writes a line to the main log, and also to the audit log if `isAudit` is true. */
  write(line: string, isAudit: boolean): void
  droppedRecords(): number
  close(): void
}

export type WarningReporter = (fields: object, message: string) => void

interface LogbackFiles {
  /** The file that receives all records. */
  readonly main: string
  /** The file that receives the records of AUDIT and its child loggers. */
  readonly audit: string | undefined
}

const FILE_BYTES_MAX = 1024 * 1024

/** Opens the configured log files: the main log, which receives all records, and optionally a separate audit log. */
export function openLogFiles(settings: Settings, cwd: string, report: WarningReporter): LogFiles {
  const logback = findLogbackFiles(settings, cwd, report)
  const mainPath = configuredPath(settings) ?? logback?.main
  const main = mainPath === undefined ? undefined : openFile(settings, mainPath, report)
  const audit = logback?.audit === undefined ? undefined : openFile(settings, logback.audit, report)
  return {
    write(line, isAudit) {
      main?.write(line)
      if (isAudit) audit?.write(line)
    },
    droppedRecords: () => (main?.droppedRecords ?? 0) + (audit?.droppedRecords ?? 0),
    close() {
      main?.close()
      audit?.close()
    }
  }
}

function configuredPath(settings: Settings): string | undefined {
  const directory = settings.string('logging.file.path')
  return settings.string('logging.file.name') ?? (directory && join(directory, 'spring.log'))
}

function findLogbackFiles(
  settings: Settings,
  cwd: string,
  report: WarningReporter
): LogbackFiles | undefined {
  const location = settings.string('logging.config')
  if (location === undefined) return undefined
  const files = readLogbackFiles(location, cwd)
  const instead =
    'Logback configuration in logging.config is not supported, except for file names; use logging.file.name and logging.format'
  report({ config: location, mainFile: files?.main, auditFile: files?.audit }, instead)
  return files
}

function openFile(settings: Settings, path: string, report: WarningReporter): RotatingFile {
  return new RotatingFile({
    path,
    bytesMax: settings.number('logging.file.max-size'),
    historyMax: settings.number('logging.file.max-history'),
    onFailure: error =>
      report(
        { file: path, directory: dirname(path), err: error },
        'failed to write log file; dropping records'
      )
  })
}

/**
 * Extracts the likely paths of the main log and the audit log from a Logback configuration. If a path contains variables, the conventional
 * file name is used instead. Returns undefined if the configuration file is missing or unreadable.
 */
function readLogbackFiles(path: string, cwd: string): LogbackFiles | undefined {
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
