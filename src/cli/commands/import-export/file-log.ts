import { stat } from 'node:fs/promises'
import { ClassicTag, scanEvent, withInt64 } from '../../../wire/index.js'
import type { Progress } from '../../progress.js'
import { printable } from './cut.js'
import {
  BATCH_BYTES_MAX,
  BATCH_EVENTS_MAX,
  type EventLog,
  type LogEvent,
  type TokenRange
} from './event-log.js'
import { parseLine } from './parse-line.js'
import { type Line, readLines } from './read-lines.js'

export interface FileLogOptions {
  /** Whether to ignore the tokens in the file, and number the events from 0. */
  readonly renumber: boolean
  readonly signal: AbortSignal
}

export class MalformedLineError extends Error {}

/** Reads a file that `myelin export` has written. Its first line determines whether it comes from a DCB context. */
export class FileLog implements EventLog {
  private constructor(
    readonly name: string,
    readonly isDcb: boolean,
    private readonly tokens: TokenRange,
    private readonly options: FileLogOptions
  ) {}

  /** Counts the lines of the file, but parses only the first. */
  static async open(path: string, options: FileLogOptions, progress: Progress): Promise<FileLog> {
    if (!(await stat(path)).isFile())
      throw new Error(
        `${path} is not a regular file. The import reads it more than once, so it cannot be a pipe`
      )
    let first: Awaited<ReturnType<typeof parseLine>> | undefined
    let count = 0
    for await (const lines of readLines(path, options.signal)) {
      if (first === undefined && lines.length > 0)
        first = await parseLine(lines[0]!.bytes).catch(error => rejectLine(path, lines[0]!, error.message))
      count += lines.length
      progress.update(count)
    }
    if (first === undefined) throw new Error(`${path} has no events`)
    const from = options.renumber ? 0 : (first.token ?? 0)
    return new FileLog(path, first.tags !== undefined, { from, to: from + count }, options)
  }

  async range(): Promise<TokenRange> {
    return this.tokens
  }

  async seek(): Promise<number> {
    return this.tokens.from
  }

  async *read({ from, to }: TokenRange): AsyncGenerator<readonly LogEvent[]> {
    if (from >= to) return
    let token = this.tokens.from
    let batch: LogEvent[] = []
    let batchBytes = 0
    for await (const lines of readLines(this.name, this.options.signal)) {
      for (const line of lines) {
        if (token++ < from) continue
        batch.push(await this.#parse(line, token - 1))
        batchBytes += line.bytes.length
        if (token < to && batch.length < BATCH_EVENTS_MAX && batchBytes < BATCH_BYTES_MAX) continue
        yield batch
        if (token === to) return
        batch = []
        batchBytes = 0
      }
    }
    throw new Error(`${this.name} has become shorter during the import`)
  }

  skim(range: TokenRange): AsyncIterable<readonly LogEvent[]> {
    return this.read(range)
  }

  async #parse(line: Line, token: number): Promise<LogEvent> {
    const reject = (problem: string) => rejectLine(this.name, line, problem)
    const event = await parseLine(line.bytes).catch(error => reject(error.message))
    if (!this.options.renumber && event.token !== token)
      reject(
        `its token must be ${token}, but is ${event.token ?? 'missing'}. To import a selection of events with new tokens, add --renumber`
      )
    if ((event.tags !== undefined) !== this.isDcb)
      reject(
        this.isDcb
          ? 'it has no tags, but the first line comes from a DCB context'
          : 'it comes from a DCB context, but the first line has no tags'
      )
    if (event.token === token || event.api === 'dcb' || !this.isDcb) return { ...event, token }
    // In a DCB context, a sequence number that is the event's token must change with it.
    const { isDomainEvent, sequenceNumber } = scanEvent(event.bytes)
    const followsToken = isDomainEvent && sequenceNumber === event.token
    return {
      ...event,
      token,
      bytes: followsToken ? withInt64(event.bytes, ClassicTag.sequence, token) : event.bytes
    }
  }
}

function rejectLine(path: string, { number }: Line, problem: string): never {
  throw new MalformedLineError(`Line ${number} of ${path} is malformed: ${printable(problem)}`)
}
