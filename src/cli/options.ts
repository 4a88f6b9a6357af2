import { parseDuration, parseTime } from '../kernel/index.js'

/** The values of `-o`, as in `axonserver-cli`. */
export const OUTPUT_FORMATS = ['txt', 'json']

/** Reports that the command line is wrong, whatever the state of the server. Throw it before anything is changed. */
export class UsageError extends Error {}

/**
 * Parses an ISO 8601 time with its zone, or an age such as `1h`, into milliseconds since the epoch. Returns undefined for anything else,
 * including a plain number, which is a token wherever a time is accepted.
 */
export function parseTimeOrAge(text: string): number | undefined {
  return /^\d{1,7}[smhd]$/.test(text) ? Date.now() - parseDuration(text, 's')! : parseTime(text)
}

export interface OptionDefinition {
  /** For example `-c, --context <name>`, or `-n, --nodes <names...>` for a list. A `<count>` or a `<duration>` is validated. */
  readonly flags: string
  readonly description: string
  /** The environment variable to use if the option is not given. */
  readonly variable?: string
  readonly isRequired?: boolean
  /** Whether the option takes one value at a time, and collects them in a list. Unlike `<values...>`, it may precede the operands. */
  readonly isRepeatable?: boolean
}

/** The parsed arguments of one invocation. Options are identified by their long name, without the leading dashes. */
export class ParsedArguments {
  constructor(
    private readonly options: Readonly<Record<string, unknown>>,
    /** The positional arguments. */
    readonly operands: readonly string[] = []
  ) {}

  /** Returns an option's value, or undefined if it is absent or empty. Scripts often pass an empty string for an unused option. */
  text(name: string): string | undefined {
    const value = this.options[name]
    return typeof value === 'string' && value !== '' ? value : undefined
  }

  /** Returns an option's value. Throws if it is absent or empty. */
  required(name: string): string {
    const text = this.text(name)
    if (text === undefined) throw new UsageError(`--${name} must not be empty`)
    return text
  }

  /** Returns an option's value, or `fallback` if it is absent. Throws if it is empty, as it is when a script's variable is unset. */
  nonEmpty(name: string, fallback: string): string {
    return this.options[name] === undefined ? fallback : this.required(name)
  }

  /** Returns an option's value as a non-negative integer, or undefined if it is absent. Throws if it is anything else. */
  integer(name: string): number | undefined {
    const text = this.text(name)
    if (text === undefined) return undefined
    if (!/^\d{1,15}$/.test(text))
      throw new UsageError(`--${name} must be a non-negative integer, not "${text}"`)
    return Number(text)
  }

  /** Returns an option's value, such as `5m` or a number of seconds, in milliseconds, or undefined if it is absent. Throws if it is invalid. */
  durationMs(name: string): number | undefined {
    const text = this.text(name)
    if (text === undefined) return undefined
    const durationMs = parseDuration(text, 's')
    if (durationMs !== undefined && durationMs >= 0) return durationMs
    throw new UsageError(`--${name} must be a duration, such as 30s or 5m, not "${text}"`)
  }

  /** Throws if an option was given an empty value. */
  refuseEmpty(name: string): void {
    if ([this.options[name]].flat().includes('')) throw new UsageError(`--${name} must not be empty`)
  }

  /** Returns whether an option was given, even with an empty value. */
  isGiven(name: string): boolean {
    return this.options[name] !== undefined
  }

  /** Returns whether a boolean flag was given. */
  has(name: string): boolean {
    return this.options[name] === true
  }

  /** Returns the values of a repeatable option as they were given. */
  values(name: string): readonly string[] {
    return (this.options[name] ?? []) as readonly string[]
  }

  /** Returns the items of a list option, which may be written as `a,b` or as `a b`. */
  list(name: string): string[] {
    return this.values(name)
      .flatMap(value => value.split(','))
      .filter(value => value !== '')
  }

  /** Parses a list of `key=value` pairs. A comma starts a new pair only before `key=`, so `a=1,2,b=3` has two. Throws if an item is malformed. */
  map(name: string): Record<string, string> {
    const entries = this.values(name).flatMap(value => value.split(/,+(?=[^,]*=|$)/))
    return Object.fromEntries(
      entries.filter(Boolean).map(entry => {
        const end = entry.indexOf('=')
        if (end < 1)
          throw new UsageError(
            `"${entry}" is not a valid property; use key=value, and separate multiple properties with commas`
          )
        return [entry.slice(0, end), entry.slice(end + 1)]
      })
    )
  }
}
