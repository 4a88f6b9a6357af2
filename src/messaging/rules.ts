// The rules that make queries consistent and commands idempotent. Each is a group of context properties, named `KIND.RULE.SETTING`.

import { formatList, parseDuration, parseList } from '../kernel/index.js'

type Properties = Readonly<Record<string, string>>

/** Holds queries back until the consumer that builds their read model has caught up. */
export interface ConsistencyRule {
  readonly name: string
  /** Patterns of query names; see `matchesName`. */
  readonly queries: readonly string[]
  /** `name` is a pattern, so that it can cover several versions of a read model. */
  readonly consumer: { readonly kind: 'processor' | 'stream'; readonly name: string }
  /** The names of the events that the processor reads. Empty if it reads all. */
  readonly events: readonly string[]
  readonly timeoutMs: number
  /** Whether a query that has waited for that long fails, or is answered from a read model that may be stale. */
  readonly onTimeout: 'fail' | 'stale'
}

/** Stores at most one transaction for all attempts of a command. */
export interface IdempotencyRule {
  readonly name: string
  /** Patterns of command names; see `matchesName`. */
  readonly commands: readonly string[]
  /** What identifies a request: a metadata entry, or a path of member names in the JSON payload. Without either, the message id does. */
  readonly key: { readonly entry: string } | { readonly path: readonly string[] } | undefined
  /** What a retry gets if the first attempt's response is no longer known. */
  readonly onDuplicate: 'succeed' | 'fail'
}

/** The rules of a context, sorted by name. */
export interface Rules {
  readonly consistency: readonly ConsistencyRule[]
  readonly idempotency: readonly IdempotencyRule[]
  /** The rules that are not in force, each with the properties that it consists of. */
  readonly invalid: readonly { readonly keys: readonly string[]; readonly reason: string }[]
}

/** Metadata keys in which Axon Framework records a message's origin: the id of its direct cause, or of the first message in the chain. */
export const ORIGIN_KEYS = ['correlationId', 'causationId', 'traceId']

export const NO_RULES: Rules = { consistency: [], idempotency: [], invalid: [] }

/** The settings of each kind of rule. The first selects the messages, and an empty value for it turns the rule off. */
const SETTINGS: Readonly<Record<string, readonly string[]>> = {
  consistency: ['queries', 'processor', 'stream', 'events', 'timeout', 'on-timeout'],
  idempotency: ['commands', 'key', 'on-duplicate']
}
/** Every message is compared with the names in all rules of its kind. */
const RULES_MAX = 100
const NAMES_MAX = 100
const TIMEOUT_MS_DEFAULT = 5000
const TIMEOUT_MS_MAX = 60_000

const parsed = new WeakMap<Properties, Rules>()

/** Returns the rules among a context's properties, which must not be mutated. The result is cached, so this may be called per message. */
export function rulesOf(properties: Properties | undefined): Rules {
  if (properties === undefined) return NO_RULES
  if (!parsed.has(properties)) parsed.set(properties, parseRules(properties))
  return parsed.get(properties)!
}

export function isRuleProperty(key: string): boolean {
  return /^(consistency|idempotency)\./.test(key)
}

/** Returns whether a property is a setting that a node of release 0.5 would reject or misread. */
export function isNewRuleSetting(key: string, value: string): boolean {
  if (/^consistency\..*\.on-timeout$/.test(key)) return value !== ''
  return /^idempotency\..*\.key$/.test(key) && isPayloadPath(value.trim())
}

/** Returns whether a name matches a pattern, in which one `*` may stand for any text. */
export function matchesName(pattern: string, name: string): boolean {
  const star = pattern.indexOf('*')
  if (star < 0) return pattern === name
  return (
    name.length >= pattern.length - 1 &&
    name.startsWith(pattern.slice(0, star)) &&
    name.endsWith(pattern.slice(star + 1))
  )
}

/** Returns the first idempotency rule that names a command. */
export function idempotencyRuleFor({ idempotency }: Rules, command: string): IdempotencyRule | undefined {
  return idempotency.find(({ commands }) => commands.some(pattern => matchesName(pattern, command)))
}

/** Returns the event names that a consistency rule lists for a processor, or none. */
export function eventNamesFor({ consistency }: Rules, processor: string): readonly string[] {
  const rule = consistency.find(
    ({ consumer, events }) => events.length > 0 && matchesName(consumer.name, processor)
  )
  return rule?.events ?? []
}

function parseRules(properties: Properties): Rules {
  const consistency: ConsistencyRule[] = []
  const idempotency: IdempotencyRule[] = []
  const invalid: Rules['invalid'][number][] = []
  const set = Object.keys(properties).filter(key => isRuleProperty(key) && properties[key] !== '')
  for (const [prefix, keys] of Map.groupBy(set.sort(), key => key.split('.', 2).join('.'))) {
    try {
      const rule = new RuleProperties(prefix, keys, properties)
      if (rule.isOff) continue
      if (consistency.length + idempotency.length === RULES_MAX)
        throw new Error(`a context may have at most ${RULES_MAX} rules`)
      if (rule.kind === 'consistency') consistency.push(consistencyRule(rule))
      else idempotency.push(idempotencyRule(rule))
    } catch (error) {
      invalid.push({ keys, reason: (error as Error).message })
    }
  }
  return { consistency, idempotency, invalid }
}

function consistencyRule(rule: RuleProperties): ConsistencyRule {
  const processor = rule.read('processor', 'one name, with at most one *', parsePattern)
  const stream = rule.read('stream', 'one id, with at most one *', parsePattern)
  if ((processor === undefined) === (stream === undefined))
    throw new Error(`exactly one of ${rule.prefix}.processor and ${rule.prefix}.stream must be set`)
  const events = rule.read('events', `up to ${NAMES_MAX} event names, without *`, text =>
    text.includes('*') ? undefined : parsePatterns(text)
  )
  if (events !== undefined && stream !== undefined)
    throw new Error(`${rule.prefix}.events applies only to a processor`)
  return {
    name: rule.name,
    queries: rule.messages(),
    consumer:
      stream === undefined ? { kind: 'processor', name: processor! } : { kind: 'stream', name: stream },
    events: events ?? [],
    timeoutMs: rule.read('timeout', 'a duration from 1ms to 60s', parseTimeoutMs) ?? TIMEOUT_MS_DEFAULT,
    onTimeout: rule.choice('on-timeout', ['fail', 'stale'])
  }
}

function idempotencyRule(rule: RuleProperties): IdempotencyRule {
  const key = rule.read('key', 'the name of one metadata entry, or a field such as $.order.id', parseKey)
  if (key !== undefined && 'entry' in key && ORIGIN_KEYS.includes(key.entry))
    throw new Error(`${rule.prefix}.key cannot be ${key.entry}, because different commands share that entry`)
  return {
    name: rule.name,
    commands: rule.messages(),
    key,
    onDuplicate: rule.choice('on-duplicate', ['succeed', 'fail'])
  }
}

/** Reads the properties of one rule. Throws an `Error` with the reason if they are invalid. */
class RuleProperties {
  readonly kind: string
  readonly name: string
  readonly #selector: string

  constructor(
    readonly prefix: string,
    keys: readonly string[],
    private readonly properties: Properties
  ) {
    const [kind = '', name = ''] = prefix.split('.')
    const settings = SETTINGS[kind]!
    const unknown = keys.find(key => !settings.includes(key.slice(prefix.length + 1)))
    if (unknown !== undefined)
      throw new Error(
        `${unknown} must have the form ${kind}.RULE.SETTING. The settings are ${formatList(settings)}`
      )
    if (!/^[\w-]{1,64}$/.test(name))
      throw new Error(`the name of the rule ${prefix} must have 1 to 64 letters, digits, - or _`)
    this.kind = kind
    this.name = name
    this.#selector = settings[0]!
  }

  get isOff(): boolean {
    return this.properties[`${this.prefix}.${this.#selector}`] === ''
  }

  messages(): readonly string[] {
    const expected = `up to ${NAMES_MAX} names, each with at most one *`
    const patterns = this.read(this.#selector, expected, parsePatterns)
    if (patterns === undefined) throw new Error(`${this.prefix}.${this.#selector} must be set too`)
    return patterns
  }

  /** The first choice is the default. */
  choice<const Choice extends string>(setting: string, choices: readonly [Choice, ...Choice[]]): Choice {
    return this.read(setting, choices.join(' or '), text => choices.find(one => one === text)) ?? choices[0]
  }

  /** Returns undefined if the setting is not set. `parse` returns undefined for an invalid value. */
  read<Value>(
    setting: string,
    expected: string,
    parse: (text: string) => Value | undefined
  ): Value | undefined {
    const key = `${this.prefix}.${setting}`
    const text = this.properties[key]
    if (!text) return undefined
    const value = parse(text.trim())
    if (value === undefined) throw new Error(`${key} must be ${expected}, not "${text}"`)
    return value
  }
}

function parsePattern(text: string): string | undefined {
  return text !== '' && !text.includes(',') && text.indexOf('*') === text.lastIndexOf('*') ? text : undefined
}

function parsePatterns(text: string): readonly string[] | undefined {
  const patterns = parseList(text)
  return patterns.length > 0 && patterns.length <= NAMES_MAX && patterns.every(parsePattern)
    ? patterns
    : undefined
}

function parseKey(text: string): IdempotencyRule['key'] {
  if (!isPayloadPath(text)) return /^[^\s,]+$/.test(text) ? { entry: text } : undefined
  return /^\$(\.[^\s,.*[\]]+)*$/.test(text) ? { path: text.split('.').slice(1) } : undefined
}

/** The name of a metadata entry may start with `$` too, as in `$requestId`. */
function isPayloadPath(key: string): boolean {
  return /^\$($|[.[])/.test(key)
}

/** Requires a unit, because a bare 5 reads as seconds but would mean milliseconds. */
function parseTimeoutMs(text: string): number | undefined {
  const timeoutMs = /[a-z]$/i.test(text) ? (parseDuration(text, 'ms') ?? 0) : 0
  return timeoutMs > 0 && timeoutMs <= TIMEOUT_MS_MAX ? timeoutMs : undefined
}
