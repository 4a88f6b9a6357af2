import { createHash } from 'node:crypto'
import { existsSync } from 'node:fs'
import { open, readdir, rename } from 'node:fs/promises'
import { basename, dirname } from 'node:path'
import { type ParsedArguments, UsageError } from '../../../src/cli/options.js'
import { counted, Progress } from '../../../src/cli/progress.js'
import { isProcessRunning } from '../../../src/kernel/index.js'
import { readAggregateKey } from '../../../src/wire/index.js'
import { type CommandContext, Connections } from './connections.js'
import { locateCut, parseCut } from './cut.js'
import { formatEndRecord, parseEndRecord } from './end-record.js'
import { type EventLog, type LogEvent, readAll, type TokenRange } from './event-log.js'
import { formatLine } from './format-line.js'
import { fileInput } from './input.js'
import { type Line, readLines } from './read-lines.js'

/** A partial file of another version is not resumed. */
const FORMAT_VERSION = 2

interface Selection {
  readonly log: EventLog
  readonly range: TokenRange
  readonly isSelected: (event: LogEvent) => boolean
  readonly progress: Progress
}

/** Implements `myelin export`, and yields its standard output. */
export async function* runExport(
  args: ParsedArguments,
  command: CommandContext
): AsyncGenerator<string | Buffer> {
  const [since, until] = [parseCut(args, 'since'), parseCut(args, 'until')]
  const context = args.nonEmpty('context', 'default')
  const file = args.text('file') === '-' ? undefined : args.text('file')
  if (file !== undefined && existsSync(file))
    throw new Error(`${file} already exists. Choose another name, or move that file aside`)
  const signal = command.terminal.interruption()
  const connections = new Connections(args, command, signal)
  try {
    const log = await connections.openSource(context)
    const isSelected = filterOf(args, log)
    const all = await log.range()
    const range = {
      from: since ? await locateCut(log, all, since) : all.from,
      to: until ? await locateCut(log, all, until) : all.to
    }
    if (all.from > 0 && range.from === all.from)
      command.warn(
        `Warning: the events before token ${all.from} have been deleted from ${log.name}, so the export may have only part of an aggregate's history.`
      )
    const selection: Selection = {
      log,
      range,
      isSelected,
      progress: new Progress(command.terminal, `Exporting ${context}`, 'events')
    }
    // The log finds out which APIs the server has when it first reads an event.
    await readAll(log, { from: range.from, to: Math.min(range.to, range.from + 1) })
    for (const warning of log.warnings) command.warn(warning)
    if (file === undefined) yield* chunksOf(selection, range.from, { events: 0 })
    else {
      // The name depends on the options, so that an export resumes only its own work.
      const options = [FORMAT_VERSION, log.name, since, until, args.text('aggregate'), args.text('tag')]
      const partial = await claimPartialFile(
        `${file}.${createHash('sha256').update(JSON.stringify(options)).digest('hex').slice(0, 8)}`
      )
      const count = await writeFile(partial, selection, signal)
      // An export can take hours, and `rename` would replace a file that has been created meanwhile.
      if (existsSync(file))
        throw new Error(`${file} was created during the export, so the events were left in ${partial}`)
      await rename(partial, file)
      yield command.server.isJson
        ? `${JSON.stringify({ context, file, events: count })}\n`
        : `Exported ${counted(count, 'event')} of ${log.name} to ${file}.\n`
    }
  } catch (error) {
    if (!signal.aborted) throw error
    throw new Error(
      `Interrupted. ${file === undefined ? 'The output is incomplete' : 'Run the same command again to resume'}`
    )
  } finally {
    await connections.close()
  }
}

function filterOf(args: ParsedArguments, log: EventLog): (event: LogEvent) => boolean {
  const [aggregate, tag] = [args.text('aggregate'), args.text('tag')]
  if (tag !== undefined && !tag.includes('='))
    throw new UsageError(`--tag must have the form key=value, not "${tag}"`)
  if (tag !== undefined && !log.isDcb)
    throw new Error(`--tag needs a DCB context, and ${log.name} is classic. Use --aggregate`)
  const id = Buffer.from(aggregate ?? '')
  const hasId = ({ bytes, tags }: LogEvent) =>
    tags?.some(({ value }) => value.equals(id)) ?? readAggregateKey(bytes)?.id.equals(id) === true
  const hasTag = ({ tags }: LogEvent) => tags!.some(({ key, value }) => `${key}=${value}` === tag)
  return event => (aggregate === undefined || hasId(event)) && (tag === undefined || hasTag(event))
}

/** Yields the lines from token `from` on, and then the end record. `total` includes the events of an earlier run, and is kept up to date. */
async function* chunksOf(
  { log, range, isSelected, progress }: Selection,
  from: number,
  total: { events: number }
): AsyncGenerator<Buffer> {
  for await (const events of log.read({ from, to: range.to })) {
    const lines = events.filter(isSelected).map(event => `${formatLine(event)}\n`)
    total.events += lines.length
    yield Buffer.from(lines.join(''))
    progress.update(events.at(-1)!.token + 1 - range.from, range.to - range.from)
  }
  yield Buffer.from(formatEndRecord(total.events))
}

/** Returns the path `PREFIX.PID.partial`, to which it renames the file of an export that has ended. Two exports never share a file. */
async function claimPartialFile(prefix: string): Promise<string> {
  const pathOf = (pid: number) => `${prefix}.${pid}.partial`
  for (const name of await readdir(dirname(prefix))) {
    const pid = Number(name.split('.').at(-2))
    if (name !== basename(pathOf(pid)) || isProcessRunning(pid)) continue
    await rename(pathOf(pid), pathOf(process.pid))
    break
  }
  return pathOf(process.pid)
}

/** Completes the file, which may have the lines of an earlier run. Returns the number of its events. */
async function writeFile(path: string, selection: Selection, signal: AbortSignal): Promise<number> {
  const file = await open(path, 'a', 0o600)
  try {
    const last = await findLastLine(path, signal)
    const from = last === undefined ? selection.range.from : await resumeAfter(last, selection, path)
    await file.truncate(last?.end ?? 0)
    const total = { events: last?.number ?? 0 }
    for await (const chunk of chunksOf(selection, from, total)) await file.appendFile(chunk)
    await file.sync()
    return total.events
  } finally {
    await file.close()
  }
}

/** Returns the last event before any line that is incomplete. After a power failure, a file may have zeros in place of lost data. */
async function findLastLine(path: string, signal: AbortSignal): Promise<Line | undefined> {
  let last: Line | undefined
  for await (const lines of readLines(fileInput(path), signal))
    for (const line of lines) {
      if (line.end === undefined || line.bytes.includes(0) || parseEndRecord(line.bytes) !== undefined)
        return last
      last = line
    }
  return last
}

async function resumeAfter({ bytes }: Line, { log, range }: Selection, path: string): Promise<number> {
  const token = Number(/^\{"token":(\d+),/.exec(bytes.toString('latin1', 0, 32))?.[1])
  const [event] =
    token >= range.from && token < range.to ? await readAll(log, { from: token, to: token + 1 }) : []
  if (event !== undefined && formatLine(event) === bytes.toString()) return token + 1
  throw new Error(
    `Cannot resume, because the last event in ${path} is not that of ${log.name}. That file may have events that exist nowhere else. To start again, keep it under another name`
  )
}
