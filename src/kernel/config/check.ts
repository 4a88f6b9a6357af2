import type { Findings } from '../plugin.js'
import { type ConfigLoadOptions, readConfiguration, type UncheckedConfiguration } from './configuration.js'
import { ConfigurationError } from './configuration-error.js'

export interface ConfigCheckOutput {
  readonly text: string
  /** The content of `text` as data. */
  readonly report: Record<'errors' | 'warnings' | 'notes' | 'properties', readonly unknown[]>
  /** 1 if there are any errors or warnings, otherwise 0. */
  readonly exitCode: number
}

/** Reads the configuration as startup would, and reports its values and problems for `myelin config check [FILE]`. */
export function checkConfiguration(
  options: ConfigLoadOptions,
  findings: Findings = NO_FINDINGS
): ConfigCheckOutput {
  try {
    return describe(readConfiguration(options), findings)
  } catch (error) {
    if (!(error instanceof ConfigurationError)) throw error
    const report = { errors: error.problems, warnings: [], notes: [], properties: [] }
    return { text: section('Errors', error.problems), report, exitCode: 1 }
  }
}

export const NO_FINDINGS: Findings = { problems: [], warnings: [], notes: [] }

function describe(reading: UncheckedConfiguration, found: Findings): ConfigCheckOutput {
  const problems = [...reading.problems, ...reading.refusals, ...reading.exposures, ...found.problems]
  const warnings = [
    ...reading.warnings.filter(warning => !reading.exposures.includes(warning)),
    ...(reading.memory?.isTooSmall ? [reading.memory.report] : []),
    ...found.warnings
  ]
  const effective = reading.effective()
  const set = effective.filter(({ source }) => source !== 'default')
  const width = Math.max(0, ...set.map(({ name }) => name.length))
  const lines = set.map(({ name, value = '', source }) => `${name.padEnd(width)} = ${value}   (${source})`)
  const isValid = problems.length + warnings.length === 0
  const text = [
    section('Errors', problems),
    section('Warnings', warnings),
    section('Properties without effect', reading.notes),
    section('Properties set', lines),
    section('Notes', found.notes),
    `${effective.length - set.length} properties use their defaults; see docs/reference/configuration.md.\n`,
    isValid
      ? 'The configuration is valid.\n'
      : `${counted(problems.length, 'error')}, ${counted(warnings.length, 'warning')}.\n`
  ]
  const report = { errors: problems, warnings, notes: [...reading.notes, ...found.notes], properties: set }
  return { text: text.filter(block => block !== '').join('\n'), report, exitCode: isValid ? 0 : 1 }
}

function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`
}

function section(title: string, lines: readonly string[]): string {
  return lines.length === 0 ? '' : `${title}:\n${lines.map(line => `  ${line}\n`).join('')}`
}
