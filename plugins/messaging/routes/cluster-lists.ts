import type { FastifyReply } from 'fastify'
import type { ClusterRows, MissingNodes } from '../../../src/messaging/index.js'
import { MISSING_NODE_HEADERS } from '../../../src/wire/index.js'
import { visible } from '../../rest/parameters.js'

/** The rows of the whole cluster in the contexts that the caller may see. The answer gets headers that name missing nodes. */
export async function visibleRows<Row extends { readonly context: string }>(
  reply: FastifyReply,
  asked: Promise<ClusterRows<Row>>
): Promise<(Row & { readonly node: string })[]> {
  const gathered = await asked
  nameMissingNodes(reply, gathered)
  const isVisible = visible(reply.request)
  return gathered.rows.filter(({ context }) => isVisible(context))
}

/** Adds to the names that the answer has already. */
export function nameMissingNodes(reply: FastifyReply, missing: Partial<MissingNodes>): void {
  for (const kind of ['silent', 'older'] as const) {
    const header = MISSING_NODE_HEADERS[kind]
    const named = (reply.getHeader(header) as string | undefined)?.split(',') ?? []
    const names = new Set([...named, ...(missing[kind] ?? []).map(encodeURIComponent)])
    if (names.size > 0) reply.header(header, [...names].sort().join(','))
  }
}
