import { existsSync } from 'node:fs'
import { open, rename, rm } from 'node:fs/promises'
import { dirname } from 'node:path'
import {
  countAtRisk,
  describeComparison,
  type QuarantineExportBatch,
  type QuarantineExportHeader
} from '../../../src/api/index.js'
import { type AdminClient, explainMissingRoute } from '../../../src/cli/commands/admin/admin-client.js'
import type { ParsedArguments } from '../../../src/cli/options.js'
import { counted } from '../../../src/cli/progress.js'
import {
  asClassicEvent,
  asDcbEvent,
  isTagged,
  STORED_EVENT,
  withoutFormatByte
} from '../../../src/eventstore/index.js'
import { NodeFileSystem } from '../../../src/storage/index.js'
import { TaggedEvent } from '../../../src/wire/generated/dcb.js'
import { formatEndRecord } from './end-record.js'
import { aggregateTags, type LogEvent, sortTags } from './event-log.js'
import { formatLine } from './format-line.js'

/** The metadata entry of an event with encrypted fields (ADR 44). It reveals the plugin even in an entry that has no state. */
const ENCRYPTION_KEY = 'myelin.encryption'

/** Implements `myelin quarantine export`, and yields its standard output. */
export async function* exportQuarantineEntry(
  args: ParsedArguments,
  server: AdminClient,
  warn: (text: string) => void
): AsyncGenerator<string | Buffer> {
  const id = args.operands[0]!
  const file = args.text('file') === '-' ? undefined : args.text('file')
  if (file !== undefined && existsSync(file))
    throw new Error(`${file} already exists. Choose another name, or move that file aside`)
  if (file !== undefined && !existsSync(dirname(file)))
    throw new Error(`The directory ${dirname(file)} does not exist. Create it, or choose another file`)
  const total = { events: 0 }
  const lines = linesOf(id, total, { server, warn, ignoresPlugins: args.has('ignore-plugins') })
  if (file === undefined) return yield* lines
  const partial = `${file}.${process.pid}.partial`
  try {
    // The entry is usually purged next, so the file must survive a power failure.
    await writeDurably(partial, file, lines)
  } finally {
    await rm(partial, { force: true })
  }
  yield server.isJson
    ? `${JSON.stringify({ id, file, events: total.events })}\n`
    : `Exported ${counted(total.events, 'event')} of quarantine entry ${id} to ${file}.\n`
}

interface Source {
  readonly server: AdminClient
  readonly warn: (text: string) => void
  readonly ignoresPlugins: boolean
}

/** Yields the lines and the end record, and counts the events in `total`. */
async function* linesOf(
  id: string,
  total: { events: number },
  { server, warn, ignoresPlugins }: Source
): AsyncGenerator<Buffer> {
  const refusePlugins = (plugins: readonly string[]) => {
    if (plugins.length > 0 && !ignoresPlugins)
      throw new Error(
        `The events of ${id} can be exported only as they are stored, without the plugins of their context: ${plugins.join(', ')}. Encrypted fields would stay unreadable, because their keys are not exported. Restore the entry with "myelin quarantine restore" and export that context, or add --ignore-plugins`
      )
  }
  let isDcb = false
  try {
    for await (const { name, data } of server.stream(
      `/internal/quarantine/${encodeURIComponent(id)}/events`
    )) {
      if (name === 'end') return yield Buffer.from(formatEndRecord(total.events))
      if (name === 'header') {
        const { comparison, plugins } = JSON.parse(data) as QuarantineExportHeader
        if (countAtRisk(comparison) > 0) refusePlugins(plugins)
        isDcb = comparison.dcb
        warn(`${id}: ${describeComparison(comparison)}.`)
        if (countAtRisk(comparison) > 0)
          warn('Warning: the export may hold content that has since been erased from the context.')
        continue
      }
      const lines = (JSON.parse(data) as QuarantineExportBatch).map(([token, base64]) => {
        const stored = Buffer.from(base64, 'base64')
        if (STORED_EVENT(stored).message?.metaData.has(ENCRYPTION_KEY)) refusePlugins(['encryption'])
        return `${formatLine(toLogEvent(token, stored, isDcb))}\n`
      })
      total.events += lines.length
      yield Buffer.from(lines.join(''))
    }
  } catch (error) {
    explainMissingRoute(`${server.server} runs an earlier release, which cannot export from its quarantine`)(
      error
    )
  }
  throw new Error(`The export of ${id} ended early. Check the node's log, and try again`)
}

function toLogEvent(token: number, stored: Buffer, isDcb: boolean): LogEvent {
  if (isTagged(stored)) {
    const { tag } = TaggedEvent.decode(withoutFormatByte(stored))
    return { token, api: 'dcb', bytes: asDcbEvent(stored), tags: sortTags(tag) }
  }
  const bytes = asClassicEvent(stored, token)
  return { token, api: 'aggregate', bytes, tags: isDcb ? aggregateTags(bytes) : undefined }
}

async function writeDurably(partial: string, file: string, chunks: AsyncIterable<Buffer>): Promise<void> {
  const handle = await open(partial, 'wx', 0o600)
  try {
    for await (const chunk of chunks) await handle.appendFile(chunk)
    await handle.sync()
  } finally {
    await handle.close()
  }
  // An export can take long, and `rename` would replace a file that has been created meanwhile.
  if (existsSync(file)) throw new Error(`${file} was created during the export. Choose another name`)
  await rename(partial, file)
  await new NodeFileSystem().syncDirectory(dirname(file))
}
