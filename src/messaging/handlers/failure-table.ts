import type { Clock, Logger } from '../../kernel/index.js'
import type { ErrorCode } from '../../wire/index.js'
import { truncate } from '../client-text.js'
import type { MessageFailure } from './error-response.js'
import type { FailedMessages, FailureReason } from './failed-messages.js'

/** Maximum number of combinations of kind, name and reason that are tracked in one context. */
export const FAILURE_NAMES_MAX = 100
/** The name under which failures are counted once a context has reached `FAILURE_NAMES_MAX`. */
export const OTHER_NAMES = '(other)'
const NAME_CHARACTERS_MAX = 200
const MESSAGE_CHARACTERS_MAX = 500
/** A name that has not failed for this long can be evicted. Evicting sooner would let a client churn through metric series. */
const EVICTION_AGE_MS = 15 * 60_000
/** No erasure reaches this table. */
const QUOTE_SHOWN_MS = 15 * 60_000
const LOG_PERIOD_MS = 60_000
const LINES_PER_PERIOD_MAX = 20

const REASONS: Partial<Record<ErrorCode, FailureReason>> = {
  'AXONIQ-4000': 'no_handler',
  'AXONIQ-5000': 'no_handler',
  'AXONIQ-4002': 'timeout',
  'AXONIQ-5006': 'timeout',
  'AXONIQ-4001': 'handler_lost',
  'AXONIQ-6100': 'interceptor_failed'
}

/** Spelled out, because `myelin diagnose` keeps the fields of constant messages only. */
const LOG_MESSAGES = {
  command: 'a command failed',
  query: 'a query failed',
  subscription_query: 'a subscription query failed'
}

type Subject = Pick<FailedMessages, 'context' | 'kind' | 'name' | 'reason'>

interface Entry {
  readonly subject: Subject
  count: number
  last: MessageFailure
  /** Monotonic, like the other times in this file. */
  lastAtMs: number
  loggedAtMs: number
}

interface ContextFailures {
  readonly entries: Map<string, Entry>
  logPeriodStartMs: number
  lines: number
}

/**
 * Counts the messages that the server has failed, by name and reason, and logs each combination at most once a minute. Clients choose the
 * names, so each context has its own bounds on names and log lines.
 */
export class FailureTable {
  readonly #byContext = new Map<string, ContextFailures>()

  constructor(
    private readonly clock: Clock,
    private readonly log: Logger
  ) {}

  record(context: string, kind: Subject['kind'], name: string, { code, message }: MessageFailure): void {
    const nowMs = this.clock.monotonicMs()
    const failures = this.#failuresOf(context)
    const subject = {
      context,
      kind,
      name: truncate(name, NAME_CHARACTERS_MAX),
      reason: REASONS[code] ?? 'refused'
    }
    const isTracked = failures.entries.has(keyOf(subject)) || evictIfFull(failures.entries, nowMs)
    const last = { code, message: truncate(message, MESSAGE_CHARACTERS_MAX) }
    const entry = entryOf(failures.entries, isTracked ? subject : { ...subject, name: OTHER_NAMES }, last)
    entry.count++
    entry.last = last
    entry.lastAtMs = nowMs
    if (nowMs - entry.loggedAtMs < LOG_PERIOD_MS || !mayLog(failures, nowMs)) return
    entry.loggedAtMs = nowMs
    const fields = { context, messageName: subject.name, reason: subject.reason, total: entry.count, code }
    const detail = isQuote(subject) ? undefined : last.message
    this.log.warn({ ...fields, detail }, LOG_MESSAGES[kind])
  }

  *rows(): Iterable<FailedMessages> {
    const nowMs = this.clock.monotonicMs()
    const offsetMs = this.clock.now() - nowMs
    for (const { entries } of this.#byContext.values()) {
      for (const { subject, count, last, lastAtMs } of entries.values()) {
        const error = isQuote(subject)
          ? { lastError: `[${last.code}]`, ...(nowMs - lastAtMs < QUOTE_SHOWN_MS && { quote: last.message }) }
          : { lastError: `[${last.code}] ${last.message}` }
        yield { ...subject, count, ...error, lastAtMs: Math.round(lastAtMs + offsetMs) }
      }
    }
  }

  removeContext(context: string): void {
    this.#byContext.delete(context)
  }

  #failuresOf(context: string): ContextFailures {
    return this.#byContext.getOrInsertComputed(context, () => ({
      entries: new Map(),
      logPeriodStartMs: Number.NEGATIVE_INFINITY,
      lines: 0
    }))
  }
}

function isQuote({ reason }: Subject): boolean {
  return reason === 'refused'
}

function keyOf({ kind, reason, name }: Subject): string {
  return `${kind} ${reason} ${name}`
}

function entryOf(entries: Map<string, Entry>, subject: Subject, last: MessageFailure): Entry {
  const key = keyOf(subject)
  const entry = entries.get(key) ?? {
    subject,
    count: 0,
    last,
    lastAtMs: 0,
    loggedAtMs: Number.NEGATIVE_INFINITY
  }
  entries.set(key, entry)
  return entry
}

/** Returns whether another name can be tracked, evicting idle names if necessary. */
function evictIfFull(entries: Map<string, Entry>, nowMs: number): boolean {
  for (const [key, { lastAtMs }] of entries) {
    if (entries.size < FAILURE_NAMES_MAX) break
    if (nowMs - lastAtMs >= EVICTION_AGE_MS) entries.delete(key)
  }
  return entries.size < FAILURE_NAMES_MAX
}

function mayLog(failures: ContextFailures, nowMs: number): boolean {
  if (nowMs - failures.logPeriodStartMs >= LOG_PERIOD_MS) {
    failures.logPeriodStartMs = nowMs
    failures.lines = 0
  }
  return ++failures.lines <= LINES_PER_PERIOD_MAX
}
