// Helpers shared by the routes that list the clients, handlers and processors of the whole cluster.

import { ComponentName, Type } from '../../../src/api/index.js'
import type { ClusterWideRows } from '../../../src/messaging/index.js'
import { type CallRights, missingNodeHeaders } from '../../../src/wire/index.js'

/** The input of a route that lists something for one application. */
export const COMPONENT_LIST_INPUT = {
  params: Type.Object({ component: ComponentName }),
  query: Type.Object({
    context: Type.String({
      description: 'Context names, separated by commas. Empty or `null` selects all contexts.',
      examples: ['default']
    })
  })
}

/** A request for a list. `contexts` has the format of the `context` parameter of `COMPONENT_LIST_INPUT`. */
export interface ListScope {
  readonly rights: CallRights
  readonly contexts?: string | undefined
}

/** Returns a filter that keeps a row only if its context was requested and the caller may see that context. */
export function createScopeFilter({
  rights,
  contexts = ''
}: ListScope): (row: { readonly context: string }) => boolean {
  const requested = new Set(contexts.split(',').map(name => name.trim()))
  const isAll = contexts === '' || contexts === 'null'
  return ({ context }) => (isAll || requested.has(context)) && rights.may(context)
}

/** Builds a response from the rows of all nodes, filtered by `scope`. The response headers name the nodes whose rows are missing. */
export async function listResponse<Row extends { readonly context: string }, Json>(
  pending: Promise<ClusterWideRows<Row>>,
  scope: ListScope,
  toJson: (rows: ClusterWideRows<Row>['rows']) => Json | Promise<Json>
) {
  const list = await pending
  return { headers: missingNodeHeaders(list), json: await toJson(list.rows.filter(createScopeFilter(scope))) }
}
