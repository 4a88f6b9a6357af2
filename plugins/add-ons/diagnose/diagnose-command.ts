import { stat, statfs, writeFile } from 'node:fs/promises'
import { availableParallelism, loadavg, release, totalmem } from 'node:os'
import { join } from 'node:path'
import type { EnvironmentJson, Infer } from '../../../src/api/index.js'
import { type AdminClient, HttpStatusError } from '../../../src/cli/commands/admin/admin-client.js'
import { HEALTH_REPORT_PATH } from '../../../src/cli/commands/admin/cluster.js'
import type { ParsedArguments } from '../../../src/cli/options.js'
import { inspectConfiguration, readProduct, type Settings } from '../../../src/kernel/index.js'
import { readLogRecords } from './log-records.js'
import { OwnText } from './own-text.js'
import { redact, redactMetrics, redactProperties } from './redaction.js'

const PART_TIMEOUT_MS = 10_000
/** The parts that are a redacted response. */
const PATHS = {
  version: '/v1/public/version',
  node: '/v1/public/me',
  findings: HEALTH_REPORT_PATH,
  cluster: '/internal/dashboard/state',
  contexts: '/v1/public/context',
  replicas: '/internal/raft/status',
  health: '/actuator/health',
  plugins: '/v1/plugins',
  scrub: '/internal/scrub',
  recoveries: '/internal/recoveries',
  backups: '/v1/backups'
}
const DATA_PROPERTIES = ['axoniq.axonserver.event.storage', 'axoniq.axonserver.controldb-path'] as const
/** Unless one of these is set, the journal is with the other data. */
const JOURNAL_PROPERTIES = [
  'myelin.journal.directory',
  'axoniq.axonserver.replication.log-storage-folder'
] as const

/** The reason why a part is missing. Unlike that of any other error, its message is safe to put in the report. */
class Unavailable extends Error {}

/** Implements `myelin diagnose`. It fails only if it cannot write the file. */
export async function diagnoseCommand(
  args: ParsedArguments,
  server: AdminClient,
  warn: (text: string) => void
): Promise<string> {
  const createdAt = new Date().toISOString()
  const file = args.operands[0] ?? `myelin-diagnose-${createdAt.replace(/[-:]|\.\d+/g, '')}.json`
  const own = new OwnText()
  const parts = Object.entries({ ...localParts(own, args.text('log')), ...serverParts(own, server) })
  const outcomes = await Promise.allSettled(parts.map(([, collect]) => collect()))
  const collected: Record<string, unknown> = {}
  const unavailable: Record<string, string> = {}
  const namesByMessage = new Map<string, string[]>()
  for (const [i, outcome] of outcomes.entries()) {
    const [name] = parts[i]!
    if (outcome.status === 'fulfilled') collected[name] = outcome.value
    else {
      const error = outcome.reason as Error
      unavailable[name] = reasonOf(error)
      const message = error instanceof HttpStatusError ? explainStatus(error) : error.message
      namesByMessage.set(message, [...(namesByMessage.get(message) ?? []), name])
    }
  }
  for (const [message, names] of namesByMessage) warn(`Skipped ${names.join(', ')}: ${message}`)
  const report = `${JSON.stringify({ createdAt, unavailable, ...collected }, undefined, 2)}\n`
  await writeFile(file, report, { flag: 'wx', mode: 0o600 }).catch((error: NodeJS.ErrnoException) => {
    throw error.code === 'EEXIST' ? new Error(`${file} exists already; name another file`) : error
  })
  if (server.isJson) return `${JSON.stringify({ file, unavailable })}\n`
  return `Wrote ${file}, with ${Object.keys(collected).length} of ${parts.length} parts. It has no secrets, payloads or text from applications, but names your hosts and contexts. Read it before you share it.\n`
}

/** Returns the parts that describe this machine, and the node whose working directory this is. */
function localParts(own: OwnText, logFile: string | undefined): Record<string, () => Promise<unknown>> {
  const configuration = inspectConfiguration({ argv: [], env: process.env, cwd: process.cwd() })
  return {
    machine: async () => ({
      myelin: readProduct().version,
      node: process.version,
      system: `${process.platform} ${release()} ${process.arch}`,
      cores: availableParallelism(),
      memoryBytes: totalmem(),
      load: loadavg()
    }),
    async localConfiguration() {
      const local = await configuration
      // Their texts quote values, so they are only counted. `myelin config check` shows them.
      const counts = { errors: local.problems.length, warnings: local.warnings.length }
      return { ...counts, properties: redactProperties(local.effective()) }
    },
    localDisks: async () => describeDisks((await configuration).settings),
    log: async () => readLogRecords(own, logFile ?? (await logFileOf((await configuration).settings)))
  }
}

function serverParts(own: OwnText, server: AdminClient): Record<string, () => Promise<unknown>> {
  return {
    ...Object.fromEntries(
      Object.entries(PATHS).map(([name, path]) => [
        name,
        async () => redact(own, await server.get(path, PART_TIMEOUT_MS))
      ])
    ),
    async configuration() {
      const { propertySources } = await server.get<Infer<typeof EnvironmentJson>>(
        '/actuator/env',
        PART_TIMEOUT_MS
      )
      const all = propertySources.flatMap(({ properties }) => Object.entries(properties))
      return redactProperties(
        all.map(([name, { value, origin }]) => ({ name, value: String(value), source: origin }))
      )
    },
    metrics: async () =>
      redactMetrics(await server.getText('/actuator/prometheus?diagnostic=true', PART_TIMEOUT_MS))
  }
}

async function describeDisks(settings: Settings): Promise<object> {
  const disks = [...DATA_PROPERTIES, ...JOURNAL_PROPERTIES.filter(name => settings.isSet(name))].map(
    async property => {
      const space = await statfs(settings.string(property)!).then(
        ({ bsize, blocks, bavail }) => ({ totalBytes: bsize * blocks, freeBytes: bsize * bavail }),
        reasonOf
      )
      return [property, space] as const
    }
  )
  return Object.fromEntries(await Promise.all(disks))
}

async function logFileOf(settings: Settings): Promise<string> {
  const directory = settings.string('logging.file.path')
  const file = settings.string('logging.file.name') ?? (directory && join(directory, 'spring.log'))
  // A FIFO or a device might never end.
  if (file && (await stat(file)).isFile()) return file
  throw new Unavailable('the configuration in this directory names no log file; pass the log with --log')
}

/** Describes a failure for the report, without the error's message. */
function reasonOf(error: NodeJS.ErrnoException): string {
  if (error instanceof Unavailable) return error.message
  return error instanceof HttpStatusError ? `HTTP ${error.status}` : (error.code ?? 'failed')
}

function explainStatus({ status }: HttpStatusError): string {
  if (status === 401 || status === 403)
    return `HTTP ${status}. Pass a token with the role ADMIN with -t, or run the command in the node's working directory`
  return status === 404 ? 'the node does not serve this' : `HTTP ${status}`
}
