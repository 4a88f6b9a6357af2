import { counted, formatCount, type Progress } from '../../../src/cli/progress.js'
import { ClassicTag, scanEvent, withInt64 } from '../../../src/wire/index.js'
import { printable } from './cut.js'
import { parseEndRecord } from './end-record.js'
import {
  BATCH_BYTES_MAX,
  BATCH_EVENTS_MAX,
  type EventLog,
  type LogEvent,
  type TokenRange
} from './event-log.js'
import type { Input } from './input.js'
import { parseLine } from './parse-line.js'
import { type Line, readLines } from './read-lines.js'

export interface FileLogOptions {
  /** Whether to ignore the tokens in the file, and number the events from 0. */
  readonly renumber: boolean
  /** Whether to accept events that no end record counts, with a warning. */
  readonly allowsIncomplete: boolean
  readonly signal: AbortSignal
}

export class MalformedLineError extends Error {}

/** Reads a file that `myelin export` has written. Its first line determines whether it comes from a DCB context. */
export class FileLog implements EventLog {
  readonly warnings: string[] = []

  private constructor(
    private readonly input: Input,
    readonly isDcb: boolean,
    private readonly tokens: TokenRange,
    private readonly options: FileLogOptions
  ) {}

  /** Counts the events, and checks them against the end records, of which concatenated exports have several. Parses only the first event. */
  static async open(input: Input, options: FileLogOptions, progress: Progress): Promise<FileLog> {
    const { name } = input
    let first: Awaited<ReturnType<typeof parseLine>> | undefined
    let [count, countAtRecord] = [0, 0]
    let problem: string | undefined
    for await (const lines of readLines(input, options.signal)) {
      for (const line of lines) {
        const expected = parseEndRecord(line.bytes)
        if (expected === undefined) {
          first ??= await parseLine(line.bytes).catch(error => rejectLine(name, line, error.message))
          count++
          continue
        }
        if (expected !== count - countAtRecord)
          problem ??= `its end record in line ${line.number} counts ${counted(expected, 'event')}, but follows ${formatCount(count - countAtRecord)}`
        countAtRecord = count
      }
      progress.update(count)
    }
    if (first === undefined) throw new Error(`${name} has no events`)
    if (count > countAtRecord) problem ??= 'it has no end record'
    const from = options.renumber ? 0 : (first.token ?? 0)
    const log = new FileLog(input, first.tags !== undefined, { from, to: from + count }, options)
    if (problem === undefined) return log
    const message = `${name} may be incomplete: ${problem}.`
    if (!options.allowsIncomplete)
      throw new Error(`${message} Export the events again, or add --allow-incomplete`)
    log.warnings.push(`Warning: ${message}`)
    return log
  }

  get name(): string {
    return this.input.name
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
    for await (const lines of readLines(this.input, this.options.signal)) {
      for (const line of lines) {
        if (parseEndRecord(line.bytes) !== undefined || token++ < from) continue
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
