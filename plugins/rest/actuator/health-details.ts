import { forEachInTurns } from './shared-rounds.js'
import { shorten } from './shorten.js'
import type { Viewer } from './viewer.js'

/** The details that every caller sees, by component. Test harnesses poll the leaders. Every other detail is private. */
const PUBLIC_KEYS = new Map([
  ['db', /^(database|validationQuery)$/],
  ['diskSpace', /^(state|journal|threshold)$/],
  ['raft', /^(_admin|default)\.leader$/],
  ['tls', /^(grpc|internal|http|actuator)$/]
])

/**
 * Extracts the context from the key of a detail, by component. A context's name has no dots. A detail that matches no pattern belongs to
 * the node, and may mention any context, so only callers who see all contexts get it.
 */
const CONTEXT_IN_KEY = new Map([
  ['command', /\.([^.]+)\.(?:waitingCommands|permits)$/],
  ['diskSpace', /^([^.]+)-(?:event|snapshot)$/],
  ['localEventStore', /^([^.]+)\./],
  ['query', /\.([^.]+)\.(?:waitingQueries|permits)$/],
  ['raft', /^([^.]+)\./],
  ['retention', /^([^.]+)\./]
])

const KEY_LENGTH_MAX = 400
const TEXT_LENGTH_MAX = 4000
const ITEMS_MAX = 100
const DEPTH_MAX = 8
/** The size of the details of one component, in characters of JSON: for the node, for one context, and for all contexts together. */
const NODE_SIZE_MAX = 512 * 1024
const CONTEXT_SIZE_MAX = 128 * 1024
const CONTEXTS_SIZE_MAX = 2 * 1024 * 1024

interface Detail {
  readonly context: string | undefined
  readonly isPublic: boolean
  /** The key and the value, as a member of a JSON object. */
  readonly json: string
}

/** The details of one health component, bounded in size, from which each caller gets those that it may see (ADR 38). */
export class HealthDetails {
  readonly #details: Detail[] = []
  /** The number of details that did not fit, by context. */
  readonly #omitted = new Map<string | undefined, number>()

  private constructor() {}

  /** Keeps as many details as fit. Every context has an equal share, so that none can crowd out another. */
  static async of(component: string, details: Readonly<Record<string, unknown>>): Promise<HealthDetails> {
    const result = new HealthDetails()
    const pattern = CONTEXT_IN_KEY.get(component)
    const keysByContext = Map.groupBy(Object.keys(details), key => pattern?.exec(key)?.[1])
    const share = Math.min(CONTEXT_SIZE_MAX, CONTEXTS_SIZE_MAX / keysByContext.size)
    for (const [context, keys] of keysByContext) {
      let remaining = context === undefined ? NODE_SIZE_MAX : share
      await forEachInTurns(keys, key => {
        if (details[key] === undefined) return
        const json = member(key, details[key])
        if (json.length > remaining)
          return void result.#omitted.set(context, (result.#omitted.get(context) ?? 0) + 1)
        remaining -= json.length
        result.#details.push({ context, json, isPublic: PUBLIC_KEYS.get(component)?.test(key) ?? false })
      })
    }
    return result
  }

  /** Returns the details that the viewer may see as a JSON object, or undefined if it may see none. */
  json(viewer: Viewer): string | undefined {
    const sees = (context: string | undefined) =>
      context === undefined ? viewer.scope === 'all' : viewer.sees(context)
    const members = this.#details
      .filter(({ isPublic, context }) => isPublic || sees(context))
      .map(({ json }) => json)
    let omitted = 0
    for (const [context, count] of this.#omitted) if (sees(context)) omitted += count
    if (omitted > 0) members.push(member('omittedDetails', omitted))
    return members.length === 0 && viewer.scope !== 'all' ? undefined : `{${members.join(',')}}`
  }
}

function member(key: string, value: unknown): string {
  return `${JSON.stringify(shorten(key, KEY_LENGTH_MAX))}:${JSON.stringify(clip(value, DEPTH_MAX)) ?? 'null'}`
}

/** Returns a copy of a value with long texts shortened, and long lists truncated. */
function clip(value: unknown, depth: number): unknown {
  if (typeof value === 'string') return shorten(value, TEXT_LENGTH_MAX)
  if (typeof value !== 'object' || value === null || 'toJSON' in value) return value
  if (depth === 0) return null
  if (Array.isArray(value)) return value.slice(0, ITEMS_MAX).map(item => clip(item, depth - 1))
  const entries = Object.entries(value).slice(0, ITEMS_MAX)
  return Object.fromEntries(
    entries.map(([key, item]) => [shorten(key, KEY_LENGTH_MAX), clip(item, depth - 1)])
  )
}
