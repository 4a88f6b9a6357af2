import type { NamedCommand } from '../../cli-command.js'

/** A command for a running server. Name, options, output and exit codes are those of `axonserver-cli`. */
export interface AdminCommand extends NamedCommand {
  readonly group:
    | 'Cluster'
    | 'Context'
    | 'Replication group'
    | 'Events'
    | 'Applications'
    | 'Users'
    | 'Metrics'
  readonly options: readonly AdminOption[]
  /** A working command line, without `myelin` at the beginning. */
  readonly example: string
}

export interface AdminOption {
  /** For example `-c, --context <name>`, or `-n, --nodes <names...>` for a list. */
  readonly flags: string
  readonly description: string
  /** The environment variable that gives the value if the option is absent. */
  readonly variable?: string
  readonly isRequired?: boolean
}

/** The options of one call, by their long name without dashes. */
export class GivenOptions {
  constructor(
    private readonly values: Readonly<Record<string, unknown>>,
    /** The values that belong to no option. */
    readonly operands: readonly string[] = []
  ) {}

  /** Also undefined for an empty text, because scripts pass one when they do not need the option. */
  text(name: string): string | undefined {
    const value = this.values[name]
    return typeof value === 'string' && value !== '' ? value : undefined
  }

  required(name: string): string {
    const text = this.text(name)
    if (text === undefined) throw new Error(`--${name} must not be empty`)
    return text
  }

  has(name: string): boolean {
    return this.values[name] === true
  }

  /** The items of a list that is written as `a,b` or as `a b`. */
  list(name: string): string[] {
    const values = (this.values[name] ?? []) as readonly string[]
    return values.flatMap(value => value.split(',')).filter(value => value !== '')
  }

  /** A list of `key=value`. */
  map(name: string): Record<string, string> {
    return Object.fromEntries(
      this.list(name).map(entry => {
        const end = entry.indexOf('=')
        if (end < 1) throw new Error(`"${entry}" is no property: write key=value, several joined by commas`)
        return [entry.slice(0, end), entry.slice(end + 1)]
      })
    )
  }
}
