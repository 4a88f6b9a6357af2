import type { DurationUnit, Property } from './property.js'

export type PropertyValue = string | number | boolean | readonly string[]

/** Parses and validates the values of one property type. `parse` returns undefined for invalid text and never throws. */
export interface ValueFormat {
  /** Uniquely identifies the format, including its unit, choices and bounds. */
  readonly name: string
  parse(text: string): PropertyValue | undefined
  /** Returns whether a parsed value has the right type and is within bounds. */
  accepts(value: unknown): boolean
  /** Describes the valid values, to follow the word "expected" in an error message. */
  readonly expected: string
}

const formats = new Map<string, ValueFormat>()

/** Returns the format of a property. Properties with the same type and bounds share one instance. */
export function valueFormat(property: Property): ValueFormat {
  const name = formatName(property)
  const known = formats.get(name)
  if (known !== undefined) return known
  const format = { name, ...createFormat(property) }
  formats.set(name, format)
  return format
}

function formatName({ type, unit, choices, min, max }: Property): string {
  return `myelin:${type}:${unit ?? ''}:${choices?.join('|') ?? ''}:${min ?? ''}..${max ?? ''}`
}

function createFormat(property: Property): Omit<ValueFormat, 'name'> {
  switch (property.type) {
    case 'string':
    case 'path':
      return { parse: text => text, accepts: isString, expected: 'a string' }
    case 'boolean':
      return { parse: parseBoolean, accepts: isBoolean, expected: 'true or false (yes, no, on, off, 1, 0)' }
    case 'switch':
      return {
        parse: text => !/^(false|no|off|0)$/i.test(text),
        accepts: isBoolean,
        expected: 'true or false'
      }
    case 'choice':
      return choiceFormat(property.choices ?? [])
    case 'list':
      return { parse: parseList, accepts: Array.isArray, expected: 'a comma-separated list' }
    case 'durationList':
      return {
        parse: parseDurationList,
        accepts: Array.isArray,
        expected: 'comma-separated durations, such as 7d,30d'
      }
    case 'int':
      return bounded(property, parseInteger, Number.isSafeInteger, 'an integer')
    case 'float':
      return bounded(property, parseFloatStrictly, Number.isFinite, 'a number such as 0.03')
    case 'dataSize':
      return bounded(property, parseDataSize, Number.isSafeInteger, 'a size such as 64KB or 256MB', ' bytes')
    case 'duration':
      return durationFormat(property)
  }
}

function bounded(
  { min = -Infinity, max = Infinity }: Property,
  parse: (text: string) => number | undefined,
  accepts: (value: unknown) => boolean,
  kind: string,
  unit = ''
): Omit<ValueFormat, 'name'> {
  return {
    parse,
    accepts: value => accepts(value) && (value as number) >= min && (value as number) <= max,
    expected: kind + describeRange(min, max, unit)
  }
}

function describeRange(min: number, max: number, unit: string): string {
  if (max === Infinity) return min === -Infinity ? '' : `, ${min}${unit} or more`
  return min === -Infinity ? `, ${max}${unit} or less` : ` from ${min} to ${max}${unit}`
}

function durationFormat(property: Property): Omit<ValueFormat, 'name'> {
  const unit = property.unit ?? 'ms'
  const unitName = { ms: 'milliseconds', s: 'seconds', h: 'hours' }[unit]
  return bounded(
    { ...property, min: property.min ?? 0 },
    text => parseDuration(text, unit),
    Number.isFinite,
    `a duration such as 500ms, 30s, 15m, 7d or PT30S (default unit: ${unitName})`,
    ' ms'
  )
}

function choiceFormat(choices: readonly string[]): Omit<ValueFormat, 'name'> {
  const byName = new Map(choices.map(choice => [relaxed(choice), choice]))
  return {
    parse: text => byName.get(relaxed(text)),
    accepts: value => choices.includes(value as string),
    expected: `one of ${choices.join(', ')}`
  }
}

const relaxed = (text: string) => text.toLowerCase().replace(/[-_]/g, '')
const isString = (value: unknown) => typeof value === 'string'
const isBoolean = (value: unknown) => typeof value === 'boolean'

/** Parses true, yes, on or 1 and false, no, off or 0, ignoring case. Returns undefined for anything else. */
export function parseBoolean(text: string): boolean | undefined {
  if (/^(true|yes|on|1)$/i.test(text)) return true
  if (/^(false|no|off|0)$/i.test(text)) return false
  return undefined
}

/** Splits a comma-separated list, trimming the items and omitting empty ones. */
export function parseList(text: string): readonly string[] {
  return text
    .split(',')
    .map(item => item.trim())
    .filter(item => item !== '')
}

function parseInteger(text: string): number | undefined {
  return /^[+-]?\d+$/.test(text) ? Number(text) : undefined
}

function parseFloatStrictly(text: string): number | undefined {
  return /^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/i.test(text) ? Number(text) : undefined
}

const SIZE_UNITS: Readonly<Record<string, number>> = {
  b: 1,
  kb: 2 ** 10,
  mb: 2 ** 20,
  gb: 2 ** 30,
  tb: 2 ** 40
}

/** Parses a size such as `512` or `64KB` into bytes, using powers of 1024. Returns undefined if the text is invalid. */
export function parseDataSize(text: string): number | undefined {
  const match = /^([+-]?\d+)\s*([kmgt]?b)?$/i.exec(text)
  return match === null ? undefined : Number(match[1]) * SIZE_UNITS[match[2]?.toLowerCase() ?? 'b']!
}

const DURATION_UNITS: Readonly<Record<string, number>> = {
  ns: 1e-6,
  us: 1e-3,
  ms: 1,
  s: 1000,
  m: 60_000,
  h: 3_600_000,
  d: 86_400_000
}

const ISO_DURATION = /^([+-])?P(?:(\d+)D)?(?:T(?=\d)(?:(\d+)H)?(?:(\d+)M)?(?:(\d+(?:\.\d+)?)S)?)?$/i

/** Parses `30s`, `PT30S` or a plain number of `unit` into whole milliseconds. Returns undefined if the text is invalid. */
export function parseDuration(text: string, unit: DurationUnit): number | undefined {
  const simple = /^([+-]?\d+)(ns|us|ms|s|m|h|d)?$/i.exec(text)
  if (simple !== null)
    return Math.round(Number(simple[1]) * DURATION_UNITS[simple[2]?.toLowerCase() ?? unit]!)
  const iso = ISO_DURATION.exec(text)
  if (iso === null || text.length < 3) return undefined
  const [, sign, days = 0, hours = 0, minutes = 0, seconds = 0] = iso
  const total = Number(days) * 86_400 + Number(hours) * 3600 + Number(minutes) * 60 + Number(seconds)
  return Math.round(total * 1000) * (sign === '-' ? -1 : 1)
}

function parseDurationList(text: string): readonly string[] | undefined {
  const items = parseList(text).map(item => parseDuration(item, 'ms'))
  return items.every(item => item !== undefined && item >= 0) ? items.map(String) : undefined
}
