import type { Call, Query, Term } from '../syntax/parser.js'
import { FILTER_FUNCTIONS } from './stages.js'

/** The range of events that a query can match. Events outside it are not read. */
export interface ScanScope {
  fromToken: number
  /** Inclusive; may be infinite. */
  toToken: number
  sinceMs: number | undefined
  /** If set, only this aggregate's events are read, and their sequence numbers are used as tokens. */
  aggregateId?: string
  /** If set, only this many of the newest events are read. */
  newest?: number
}

/** Derives the scope from the query's leading conditions. Stops at the first stage that transforms or counts rows. */
export function deriveScanScope({ stages, sinceMs }: Query, defaultLimit: number): ScanScope {
  const all: ScanScope = { fromToken: 0, toToken: Number.POSITIVE_INFINITY, sinceMs }
  const newest = stages.length === 0 ? defaultLimit : soleLimit(stages)
  if (typeof newest === 'number' && sinceMs === undefined) return { ...all, newest }
  const scope = { ...all }
  for (const stage of stages) {
    if (stage.kind !== 'call' || !(FILTER_FUNCTIONS.has(stage.name) || stage.name === 'sortby')) break
    const aggregateId = stage.name === '=' && comparedWith(stage, 'aggregateIdentifier')
    if (typeof aggregateId === 'string' && aggregateId !== '') return { ...all, aggregateId }
    narrow(scope, stage)
  }
  return scope
}

function soleLimit([first, ...others]: readonly Term[]): unknown {
  const count =
    others.length === 0 && first?.kind === 'call' && first.name === 'limit' ? first.args[0] : undefined
  return count?.kind === 'literal' ? count.value : undefined
}

function narrow(scope: ScanScope, condition: Term): void {
  if (condition.kind !== 'call') return
  const { name, args } = condition
  if (name === 'and') for (const arg of args) narrow(scope, arg)
  const isLowerBound = ['=', '>=', '>'].includes(name)
  const timeMs = comparedWith(condition, 'timestamp')
  if (isLowerBound && typeof timeMs === 'number') scope.sinceMs = Math.max(scope.sinceMs ?? timeMs, timeMs)
  const token = comparedWith(condition, 'token')
  if (typeof token !== 'number') return
  if (isLowerBound) scope.fromToken = Math.max(scope.fromToken, name === '>' ? token + 1 : token)
  if (['=', '<=', '<'].includes(name))
    scope.toToken = Math.min(scope.toToken, name === '<' ? token - 1 : token)
}

function comparedWith({ args: [left, right] }: Call, column: string): unknown {
  return left?.kind === 'column' && left.name === column && right?.kind === 'literal'
    ? right.value
    : undefined
}
