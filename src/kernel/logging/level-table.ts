export const LOG_LEVELS = ['TRACE', 'DEBUG', 'INFO', 'WARN', 'ERROR', 'FATAL', 'OFF'] as const

export type LogLevel = (typeof LOG_LEVELS)[number]

/** Returns the index of a level in `LOG_LEVELS`. A record is written if the rank of its level is at least the rank of the logger's level. */
export function levelRank(level: LogLevel): number {
  return LOG_LEVELS.indexOf(level)
}

export function parseLevel(text: string): LogLevel | undefined {
  return LOG_LEVELS.find(level => level === text.toUpperCase())
}

export interface LoggerLevel {
  /** The level set on this logger, or undefined if it inherits its parent's level. */
  readonly configured: LogLevel | undefined
  readonly effective: LogLevel
}

interface Entry {
  readonly name: string
  readonly level: LogLevel
}

export const ROOT_LOGGER_NAME = 'ROOT'
const ROOT_KEY = keyOf(ROOT_LOGGER_NAME)

/** Axon Server's default levels: WARN at the root, plus overrides for some loggers. Only overrides that apply to Myelin are listed. */
const DEFAULTS: readonly Entry[] = [
  { name: ROOT_LOGGER_NAME, level: 'WARN' },
  { name: 'io.axoniq.axonserver', level: 'INFO' },
  { name: 'AUDIT', level: 'INFO' }
]

const NAMES_MAX = 1000

/** Returns whether a logger is `AUDIT` or one of its descendants. */
export function isAuditLogger(name: string): boolean {
  return /^audit(\.|$)/i.test(name)
}

/** Log levels by case-insensitive logger name. A logger without a level inherits from its nearest ancestor (`a.b` for `a.b.c`). */
export class LevelTable {
  /** Incremented on every level change, so that loggers know when to refresh their cached level. */
  version = 0
  readonly #configured = new Map<string, Entry>()
  readonly #names = new Map<string, string>()

  constructor(configured: Iterable<readonly [name: string, level: LogLevel]>) {
    for (const [name, level] of configured) this.#put(name, level)
  }

  /**
   * Sets a logger's level, or clears it if `level` is undefined. Returns false, and changes nothing, if the table is full or an audit logger
   * would be left without its INFO records. The root cannot silence those, because `AUDIT` follows it only to a more verbose level.
   */
  set(name: string, level: LogLevel | undefined): boolean {
    const before = this.#configured.get(keyOf(name))?.level
    if (!this.#put(name, level)) return false
    if (!isAuditLogger(name) || this.rank(name) <= levelRank('INFO')) return true
    this.#put(name, before)
    return false
  }

  #put(name: string, level: LogLevel | undefined): boolean {
    const key = keyOf(name)
    if (level === undefined) this.#configured.delete(key)
    else if (this.#configured.size >= NAMES_MAX && !this.#configured.has(key)) return false
    else this.#configured.set(key, { name: key === ROOT_KEY ? ROOT_LOGGER_NAME : name, level })
    this.version++
    return true
  }

  /** Registers a logger so that it appears in `entries`. */
  register(name: string): void {
    if (this.#names.size < NAMES_MAX) this.#names.set(keyOf(name), name)
  }

  rank(name: string): number {
    return levelRank(this.#effective(name))
  }

  entries(): Map<string, LoggerLevel> {
    const names = new Map([...DEFAULTS, ...this.#configured.values()].map(({ name }) => [keyOf(name), name]))
    for (const [key, name] of this.#names) if (!names.has(key)) names.set(key, name)
    const sorted = [...names.values()].sort((a, b) =>
      a === ROOT_LOGGER_NAME ? -1 : b === ROOT_LOGGER_NAME ? 1 : a < b ? -1 : 1
    )
    return new Map(
      sorted.map(name => [name, { configured: this.#at(keyOf(name)), effective: this.#effective(name) }])
    )
  }

  #effective(name: string): LogLevel {
    for (const key of withAncestors(keyOf(name))) {
      const level = this.#at(key)
      if (level !== undefined) return level
    }
    return this.#at(ROOT_KEY)!
  }

  #at(key: string): LogLevel | undefined {
    return this.#configured.get(key)?.level ?? this.#defaultAt(key)
  }

  /** Returns a logger's default level. Returns undefined if a level is configured for an ancestor, or if the root level is more verbose. */
  #defaultAt(key: string): LogLevel | undefined {
    const entry = DEFAULTS.find(({ name }) => keyOf(name) === key)
    if (entry === undefined || key === ROOT_KEY) return entry?.level
    const isOverridden = withAncestors(key).some(above => above !== key && this.#configured.has(above))
    const root = this.#configured.get(ROOT_KEY)
    const isRootMoreVerbose = root !== undefined && levelRank(root.level) < levelRank(entry.level)
    return isOverridden || isRootMoreVerbose ? undefined : entry.level
  }
}

function keyOf(name: string): string {
  return name === '' ? 'root' : name.toLowerCase()
}

/** Returns the key and its ancestors: `a.b.c`, `a.b`, `a`. */
function withAncestors(key: string): string[] {
  const keys = [key]
  for (let dot = key.lastIndexOf('.'); dot > 0; dot = key.lastIndexOf('.', dot - 1))
    keys.push(key.slice(0, dot))
  return keys
}
