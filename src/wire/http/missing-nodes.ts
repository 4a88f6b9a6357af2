import type { ContentDescription, JsonSchema } from './route-description.js'

/**
 * The response header that names the nodes whose data is missing from a cluster-wide list. The names are URL-encoded and comma-separated.
 * They cannot go in the body, because the protocol defines the body as a bare array.
 */
export const SILENT_NODES_HEADER = 'Myelin-Silent-Nodes'

/** Returns the headers that name the nodes missing from any of `results`. */
export function missingNodeHeaders(
  ...results: readonly { readonly silent: readonly string[] }[]
): Record<string, string> {
  const names = new Set(results.flatMap(({ silent }) => silent).map(encodeURIComponent))
  return names.size === 0 ? {} : { [SILENT_NODES_HEADER]: [...names].sort().join(',') }
}

/** Returns the `responses` declaration for a route that collects its result from all nodes and sends `missingNodeHeaders`. */
export function clusterWideResponse<Schema extends JsonSchema>(description: string, schema: Schema) {
  const headers = { [SILENT_NODES_HEADER]: 'Nodes that did not respond, if any. Their data is missing.' }
  return { 200: { description, schema, headers } satisfies ContentDescription }
}
