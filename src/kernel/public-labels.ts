/**
 * The labels whose values the server chooses, and which name nothing of a tenant, by the prefix of the metric's name. Every other label
 * is private: callers without a role in its context do not see it, and its series count towards the limits of that context.
 * `myelin diagnose` omits its value.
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
  ['myelin.', new Set(['kind', 'limit', 'node', 'port', 'reason', 'resource', 'severity'])]
]
const NONE: ReadonlySet<string> = new Set()

/** Returns the labels of a metric that every caller may see. */
export function publicLabelsOf(metric: string): ReadonlySet<string> {
  return PUBLIC_LABELS.find(([prefix]) => metric.startsWith(prefix))?.[1] ?? NONE
}
