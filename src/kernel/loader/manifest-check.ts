import validRange from 'semver/ranges/valid.js'
import { fromDeclaration } from '../config/declared-settings.js'
import { valueFormat } from '../config/formats.js'
import { KernelError } from '../kernel-error.js'
import type { Plugin, PropertyDeclaration } from '../plugin.js'
import type { LocatedPlugin } from './locate-plugin.js'

type Check = (value: unknown) => string | undefined

const text: Check = value =>
  typeof value === 'string' && value !== '' ? undefined : 'must be a non-empty string'
const fn: Check = value => (typeof value === 'function' ? undefined : 'must be a function')
const deadline: Check = value =>
  typeof value === 'number' && value > 0 ? undefined : 'must be a positive number of milliseconds'

type Checks = Readonly<Record<string, Check>>

const declarations: Check = value => {
  if (!Array.isArray(value)) return 'must be an array of property declarations'
  const problems = value.flatMap((item, i) =>
    findDeclarationProblems(Object(item)).map(problem => `${item?.name ?? `item ${i}`}: ${problem}`)
  )
  return problems.length === 0 ? undefined : `has invalid property declarations (${problems.join('; ')})`
}
const flag: Check = value => (typeof value === 'boolean' ? undefined : 'must be true or false')
const number: Check = value => (Number.isFinite(value) ? undefined : 'must be a number')
const findings: Check = value => {
  const problems = Object.entries(Object(value)).flatMap(([kind, declaration]) =>
    /^[a-z][a-zA-Z0-9]{0,63}$/.test(kind)
      ? findProblems(Object(declaration), { meaning: text, remedy: text }, {}).map(
          problem => `${kind}: ${problem}`
        )
      : `${kind} must be a name such as auditFileFull`
  )
  return problems.length === 0 ? undefined : `is invalid (${problems.join('; ')})`
}
/** `wiringOf` validates the dependencies. */
const dependency: Check = () => undefined

const REQUIRED: Checks = {
  name: value =>
    text(value) ?? (isName(value as string) ? undefined : 'must be a name such as audit or @acme/audit'),
  version: text,
  kernel: value =>
    text(value) ??
    (validRange(value as string) === null ? 'must be a version range such as ^1.0.0' : undefined)
}

const OPTIONAL: Checks = {
  owns: arrayOf('property names', item => typeof item === 'string'),
  config: declarations,
  findings,
  services: arrayOf('results of provide() and contribute()', isBinding),
  inject: dependency,
  perContext: value => {
    const { intercept, lead } = Object(value) as Record<string, unknown>
    const problems = findProblems(value, {}, PER_CONTEXT)
    if (problems.length > 0) return `is invalid (${problems.join('; ')})`
    return (intercept ?? lead) === undefined ? 'must have intercept, lead or both' : undefined
  },
  startDeadlineMs: deadline,
  stopDeadlineMs: deadline,
  preflight: fn,
  start: fn,
  stop: fn,
  check: fn
}

const PER_CONTEXT: Checks = {
  config: value =>
    declarations(value) ??
    ((value as PropertyDeclaration[]).some(one => one.sensitive && !['string', 'list'].includes(one.type))
      ? 'may have only sensitive properties of type string or list'
      : undefined),
  roles: arrayOf('role names', item => typeof item === 'string'),
  inject: dependency,
  validate: fn,
  weakens: fn,
  preflight: fn,
  intercept: fn,
  lead: fn,
  leadsWhileDisarmed: flag
}

const TYPES = ['string', 'boolean', 'int', 'float', 'duration', 'dataSize', 'list', 'path', 'choice']

const DECLARATION: Checks = {
  name: value =>
    typeof value === 'string' && /^[a-z][\w-]*(\.([\w-]*|<[\w|-]+>))*$/.test(value)
      ? undefined
      : 'must be a name such as acme.audit.file',
  type: oneOf(...TYPES),
  doc: value => (typeof value === 'string' ? undefined : 'must be a string')
}

const DECLARATION_OPTIONS: Checks = {
  default: value =>
    value === null || ['string', 'number', 'boolean'].includes(typeof value)
      ? undefined
      : 'must be a string, a number or a boolean. Write a list as a string with commas',
  defaultText: text,
  sensitive: flag,
  hasExactKeys: flag,
  unit: oneOf('ms', 's', 'h'),
  choices: arrayOf('strings', item => typeof item === 'string'),
  min: number,
  max: number,
  protects: oneOf('logins', 'data'),
  memoryBytesPerUnit: number,
  required: flag,
  needsUpgradedCluster: flag
}

/** Validates every field of a manifest, because third-party plugins may not be type-checked. Throws KERNEL_PLUGIN_MANIFEST. */
export function checkManifest(
  exported: unknown,
  { specifier: plugin, file }: Pick<LocatedPlugin, 'specifier' | 'file'>
): Plugin {
  const problems = findProblems(exported, REQUIRED, OPTIONAL)
  if (problems.length > 0)
    throw new KernelError('KERNEL_PLUGIN_MANIFEST', { plugin, file, problems: problems.join('; ') })
  return exported as Plugin
}

function findDeclarationProblems(declaration: PropertyDeclaration): string[] {
  const problems = findProblems(declaration, DECLARATION, DECLARATION_OPTIONS)
  if (problems.length > 0) return problems
  if ((declaration.type === 'choice') !== (declaration.choices !== undefined))
    return ['choices must be given for the type choice, and for no other']
  const property = fromDeclaration(declaration)
  const { accepts, parse, expected } = valueFormat(property)
  return property.default === null || accepts(parse(property.default)) ? [] : [`default must be ${expected}`]
}

function findProblems(exported: unknown, required: Checks, optional: Checks): string[] {
  if (typeof exported !== 'object' || exported === null) return ['the export must be an object']
  const fields = exported as Readonly<Record<string, unknown>>
  const problems: string[] = []
  for (const [name, check] of Object.entries(required)) note(name, check(fields[name]))
  for (const [name, check] of Object.entries(optional)) {
    if (fields[name] !== undefined) note(name, check(fields[name]))
  }
  for (const name of Object.keys(fields)) {
    if (!(name in required) && !(name in optional)) note(name, 'is not a known field')
  }
  return problems

  function note(name: string, problem: string | undefined): void {
    if (problem !== undefined) problems.push(`${name} ${problem}`)
  }
}

function arrayOf(what: string, isValid: (item: unknown) => boolean): Check {
  return value => (Array.isArray(value) && value.every(isValid) ? undefined : `must be an array of ${what}`)
}

function oneOf(...values: string[]): Check {
  return value => (values.includes(value as string) ? undefined : `must be one of ${values.join(', ')}`)
}

function isBinding(item: unknown): boolean {
  const { kind } = Object(item) as { readonly kind?: unknown }
  return kind === 'provide' || kind === 'contribute'
}

function isName(name: string): boolean {
  return /^(@[\w.~-]+\/)?[\w.~-]+$/.test(name)
}
