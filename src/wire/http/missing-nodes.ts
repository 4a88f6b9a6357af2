import type { ContentDescription, JsonSchema } from './route-description.js'

/**
 * Response headers that name the nodes whose data is missing from a cluster-wide list. The names are URL-encoded and comma-separated. They
 * cannot go in the body, because the protocol defines the body as a bare array.
 */
export const MISSING_NODE_HEADERS = { silent: 'Myelin-Silent-Nodes', older: 'Myelin-Older-Nodes' } as const

type MissingNodes = { readonly [Kind in keyof typeof MISSING_NODE_HEADERS]?: readonly string[] }

/** Returns the headers that name the nodes missing from any of `results`. */
export function missingNodeHeaders(...results: readonly MissingNodes[]): Record<string, string> {
  const headers: Record<string, string> = {}
  for (const kind of ['silent', 'older'] as const) {
    const names = new Set(results.flatMap(result => result[kind] ?? []).map(encodeURIComponent))
    if (names.size > 0) headers[MISSING_NODE_HEADERS[kind]] = [...names].sort().join(',')
  }
  return headers
}

/** Returns the `responses` declaration for a route that collects its result from all nodes and sends `missingNodeHeaders`. */
export function clusterWideResponse<Schema extends JsonSchema>(description: string, schema: Schema) {
  const headers = {
    [MISSING_NODE_HEADERS.silent]: 'Nodes that did not respond, if any. Their data is missing.',
    [MISSING_NODE_HEADERS.older]: 'Nodes that run an older release, if any. Their data is incomplete.'
  }
  return { 200: { description, schema, headers } satisfies ContentDescription }
}
