import type { Schedule } from './measuring/rounds.js'
import type { Overrides } from './measuring/run.js'

/** The `parseArgs` options that all benchmark programs take. */
export const COMMON_OPTIONS = {
  only: { type: 'string' },
  rounds: { type: 'string' },
  seconds: { type: 'string' },
  'warm-up': { type: 'string' }
} as const

/** Returns the members of a schedule that were given on the command line. */
export function scheduleOverrides(
  values: { [name in keyof typeof COMMON_OPTIONS]?: string }
): Partial<Schedule> {
  return {
    ...(values.rounds !== undefined && { rounds: numberOption('rounds', values.rounds, 1) }),
    ...(values.seconds !== undefined && { seconds: numberOption('seconds', values.seconds, 0.01) }),
    ...(values['warm-up'] !== undefined && { warmUpSeconds: numberOption('warm-up', values['warm-up'], 0) })
  }
}

export function numberOption(name: string, text: string, min: number): number {
  return Number(text) >= min ? Number(text) : exitWithUsage(`--${name} must be a number of at least ${min}`)
}

/** Returns the names that a list selects, in their original order. An item that is not a name selects those that start with it and a hyphen. */
export function select<Name extends string>(names: readonly Name[], only: string | undefined): Name[] {
  if (only === undefined) return [...names]
  const selected = only.split(',').flatMap(item => {
    const matches = names.filter(name =>
      names.includes(item as Name) ? name === item : name.startsWith(`${item}-`)
    )
    return matches.length > 0 ? matches : exitWithUsage(`"${item}" is not one of ${names.join(', ')}`)
  })
  return names.filter(name => selected.includes(name))
}

export function exitWithUsage(text: string): never {
  console.error(text)
  process.exit(2)
}

// Exit handlers stop the servers, but do not run if a signal ends the process.
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1))

/** The options of the programs that run named benchmarks. */
export const BENCHMARK_OPTIONS = { ...COMMON_OPTIONS, events: { type: 'string' } } as const

export function overrides(values: { [name in keyof typeof BENCHMARK_OPTIONS]?: string }): Overrides {
  if (values.events === undefined) return scheduleOverrides(values)
  const events = numberOption('events', values.events, 100_000)
  if (events % 1000 !== 0) exitWithUsage('--events must be a multiple of 1000')
  return { ...scheduleOverrides(values), events }
}
