import type { AuditDetails } from '../wire/index.js'

export const MASK = '******'

const FIELDS_MAX = 16
/** Each field has a bound of its own, so that padding one cannot push another out of the record. It fits all properties of a context. */
const FIELD_CHARACTERS_MAX = 512 * 1024
const TEXT_CHARACTERS_MAX = 512
/** Counted for each value, so that the number of empty ones is bounded too. */
const VALUE_CHARACTERS = 8
const DEPTH_MAX = 4
const OMITTED = '...'
const SECRET_NAME = /password|secret|credential|authorization|api.?key|token$/i
const URL_START = /:\/\/|^\s*https?:/i
/** The fields that name a target. It must not be able to hide by looking like a URL. */
const TARGET_NAME = /^(user|application|context|stream)$/

/**
 * Returns a bounded copy of the details, or undefined if they are empty. Masks what may be a credential: texts with names such as
 * `password`, and parts of URLs. `...` marks what was left out.
 */
export function sanitizeDetails(
  details: AuditDetails,
  fieldCharactersMax = FIELD_CHARACTERS_MAX
): AuditDetails | undefined {
  const fields = Object.entries(details).filter(([, value]) => value !== undefined)
  if (fields.length === 0) return undefined
  return Object.fromEntries(
    fields.slice(0, FIELDS_MAX).map(field => copyMember(field, { characters: fieldCharactersMax }, 0))
  )
}

interface Budget {
  characters: number
}

function copyMember([name, value]: [string, unknown], budget: Budget, depth: number): [string, unknown] {
  // A number is no secret, and the position of an event is called a token too.
  const isSecret = SECRET_NAME.test(name) && typeof value !== 'number' && typeof value !== 'boolean'
  if (depth === 0 && typeof value === 'string' && TARGET_NAME.test(name))
    return [name, truncate(value, budget)]
  return [copyText(name, budget), isSecret ? MASK : copyValue(value, budget, depth)]
}

function copyValue(value: unknown, budget: Budget, depth: number): unknown {
  if (typeof value === 'string' || typeof value === 'bigint') return copyText(String(value), budget)
  budget.characters -= VALUE_CHARACTERS
  if (typeof value !== 'object' || value === null) return value
  if (depth === DEPTH_MAX || ArrayBuffer.isView(value)) return OMITTED
  if (Array.isArray(value)) return copyAll(value, budget, item => copyValue(item, budget, depth + 1), OMITTED)
  const copy = (member: [string, unknown]) => copyMember(member, budget, depth + 1)
  return Object.fromEntries(copyAll(Object.entries(value), budget, copy, [OMITTED, OMITTED]))
}

function copyAll<Item>(
  items: readonly Item[],
  budget: Budget,
  copy: (item: Item) => Item,
  rest: Item
): Item[] {
  const copies: Item[] = []
  for (const item of items) {
    if (budget.characters <= 0) return [...copies, rest]
    copies.push(copy(item))
  }
  return copies
}

function copyText(text: string, budget: Budget): string {
  // Mask first, because a URL that has lost its host would show its password in that place.
  return truncate(URL_START.test(text) ? withoutCredentials(text) : text, budget)
}

function truncate(text: string, budget: Budget): string {
  const lengthMax = Math.min(TEXT_CHARACTERS_MAX, Math.max(0, budget.characters))
  budget.characters -= VALUE_CHARACTERS + Math.min(text.length, lengthMax)
  return text.length > lengthMax ? text.slice(0, lengthMax) + OMITTED : text
}

/** Keeps what says where a URL leads. It is parsed as its user will parse it, so that it cannot be made to show another host. */
function withoutCredentials(text: string): string {
  const url = URL.parse(text)
  if (url === null || url.host === '') return text.slice(0, text.search(URL_START)) + MASK
  // Many services put a webhook's token into its path.
  if (url.protocol.startsWith('http')) return `${url.origin}/${url.pathname + url.search === '/' ? '' : MASK}`
  const path = url.pathname
    .split('/')
    .map(name => (/[@;]/.test(name) ? MASK : name))
    .join('/')
  return `${url.protocol}//${url.host}${path}${url.search === '' ? '' : `?${MASK}`}`
}
