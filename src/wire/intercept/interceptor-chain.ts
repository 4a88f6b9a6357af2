import type { ServerError } from '../server-error.js'
import type { HookName, Hooks, RequestScope } from './interceptor.js'
import type { HookStats, InterceptorStats } from './interceptor-stats.js'

/** The kinds of call. One that has no hooks is not intercepted at all. */
export type CallKind = 'write' | 'read' | 'command' | 'query'

const HOOKS = {
  append: { call: 'write', isReversed: false },
  beforeCommit: { call: 'write', isReversed: false },
  afterCommit: { call: 'write', isReversed: false },
  read: { call: 'read', isReversed: true },
  command: { call: 'command', isReversed: false },
  commandResponse: { call: 'command', isReversed: true },
  query: { call: 'query', isReversed: false },
  queryResponse: { call: 'query', isReversed: true }
} as const satisfies Record<HookName, { call: CallKind; isReversed: boolean }>
const HOOK_NAMES = Object.keys(HOOKS) as HookName[]

/** One hook of one interceptor. */
export interface Step {
  readonly stats: HookStats
  run(subject: unknown, scope: RequestScope): unknown
  /** Removes the interceptor's secrets from an error that it threw. */
  redact(error: unknown): unknown
}

export interface NamedHooks {
  readonly name: string
  readonly hooks: Hooks
  readonly redact?: Step['redact']
}

/** The interceptors of one context, compiled into a list of steps for each hook. */
export interface InterceptorChain {
  /** Identifies the context's intercepting plugins and their configuration. Empty if there are none. */
  readonly key: string
  readonly intercepts: Readonly<Record<CallKind, boolean>>
  readonly steps: Readonly<Partial<Record<HookName, readonly Step[]>>>
  /** Set while the context's plugins are starting. Settles once this chain has been replaced. */
  readonly starting?: Promise<void>
  /** Set if this node cannot run the context's plugins. Creates the error for its calls. */
  readonly refusal?: () => ServerError
  /** Set once the context has been deleted. The calls that have used this chain get that one, even if the name is reused. */
  last?: InterceptorChain
}

/** Compiles interceptors. On the way back to a client they run in reverse order, so that each can undo what it did on the way in. */
export function compileChain(
  key: string,
  interceptors: readonly NamedHooks[],
  stats: InterceptorStats
): InterceptorChain {
  const intercepts = { write: false, read: false, command: false, query: false }
  const steps: Partial<Record<HookName, Step[]>> = {}
  for (const hook of HOOK_NAMES) {
    const { call, isReversed } = HOOKS[hook]
    const having = interceptors.filter(({ hooks }) => hooks[hook] !== undefined)
    if (having.length === 0) continue
    intercepts[call] = true
    steps[hook] = (isReversed ? having.reverse() : having).map(interceptor => ({
      stats: stats.of(interceptor.name, hook),
      run: (interceptor.hooks[hook] as Step['run']).bind(interceptor.hooks),
      redact: interceptor.redact ?? (error => error)
    }))
  }
  return { key, intercepts, steps }
}

/** Returns a chain that lets no call pass unseen, for a context whose plugins are not running. */
export function closedChain(reason: Pick<InterceptorChain, 'starting' | 'refusal'>): InterceptorChain {
  return {
    key: '',
    intercepts: { write: true, read: true, command: true, query: true },
    steps: {},
    ...reason
  }
}

/** Throws unless `hooks` has at least one hook and no misspelled one, which would let every message through unchecked. */
export function checkHooks(name: string, hooks: unknown): void {
  const members = Object(hooks) as Readonly<Record<string, unknown>>
  const isLiteral = Object.getPrototypeOf(members) === Object.prototype
  const isKnown = (member: string) => Object.hasOwn(HOOKS, member)
  const unknown = Object.keys(members).find(
    member => typeof members[member] === 'function' && !isKnown(member)
  )
  const given = HOOK_NAMES.map(hook => members[hook]).filter(hook => hook !== undefined)
  const valid = `The hooks are ${HOOK_NAMES.join(', ')}`
  if (isLiteral && unknown !== undefined)
    throw new TypeError(`The interceptor ${name} has the unknown hook ${unknown}. ${valid}`)
  if (given.length === 0 || given.some(hook => typeof hook !== 'function'))
    throw new TypeError(
      `The interceptor ${name} needs at least one hook, and each must be a function. ${valid}`
    )
}
