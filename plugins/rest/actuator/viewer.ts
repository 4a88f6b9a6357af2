import type { CallRights } from '../../../src/wire/index.js'

/** What a caller may see of health and metrics (ADR 38). */
export interface Viewer {
  /** `all` with a role in all contexts or without access control, `some` with any other valid credentials, and otherwise `none`. */
  readonly scope: 'all' | 'some' | 'none'
  /** Callers with the same key see the same, and can share a response. */
  readonly key: string
  sees(context: string): boolean
}

const ALL_CONTEXTS = '*'

export function viewerOf(rights: CallRights): Viewer {
  if (rights.sees(ALL_CONTEXTS)) return { scope: 'all', key: 'all', sees: () => true }
  if (!rights.isIdentified) return { scope: 'none', key: 'none', sees: () => false }
  const key = JSON.stringify([rights.identity.id, rights.roles])
  return { scope: 'some', key, sees: context => rights.sees(context) }
}

/**
 * The labels whose values the server chooses, and which name nothing of a tenant, by the prefix of the metric's name. Every other label
 * is private: callers without a role in its context do not see it, and its series count towards the limits of that context.
 */
const PUBLIC_LABELS: readonly (readonly [prefix: string, labels: ReadonlySet<string>])[] = [
  ['disk.', new Set(['path'])],
  ['grpc.server.', new Set(['method', 'reason'])],
  ['http.server.requests', new Set(['exception', 'method', 'outcome', 'status', 'uri'])],
  ['jvm.memory.', new Set(['area', 'id'])],
  ['local.lastsequence.', new Set(['type'])],
  ['logback.events', new Set(['level'])],
  ['myelin.interceptor.', new Set(['interceptor', 'hook', 'outcome'])],
  ['myelin.metrics.', new Set(['metric'])],
  ['myelin.', new Set(['code', 'group', 'kind', 'limit', 'node', 'port', 'reason', 'resource', 'severity'])]
]
const NONE: ReadonlySet<string> = new Set()

/** Returns the labels of a metric that every caller may see. */
export function publicLabelsOf(metric: string): ReadonlySet<string> {
  return PUBLIC_LABELS.find(([prefix]) => metric.startsWith(prefix))?.[1] ?? NONE
}
