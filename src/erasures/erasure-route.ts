import { ContextHeader, ErasureList, type OlderCopy, Type } from '../api/index.js'
import { ADMIN_CONTEXT } from '../cluster/index.js'
import { BadRequest, type CallRights, defineRoute, type HttpRoute } from '../wire/index.js'
import type { ErasureSurvey } from './erasure-survey.js'

/** Returns the route behind `myelin erasures`. */
export function erasureRoute(survey: ErasureSurvey): HttpRoute {
  return defineRoute({
    method: 'GET',
    path: '/internal/erasures',
    operation: 'LIST_ERASURES',
    summary: 'List the erasures and shreds of a context, and where their old content may remain',
    details:
      'Any node serves this, while the context has a leader. For the next page, pass the `number` of the last erasure as `before`, until that number is 1.',
    headers: ContextHeader,
    query: Type.Object({
      before: Type.Optional(
        Type.Int64({ description: 'List only erasures with a lower number', minimum: 1, maximum: 2 ** 47 })
      ),
      limit: Type.Integer({ description: 'The size of the page', minimum: 1, maximum: 1000, default: 100 }),
      copies: Type.Boolean({
        description: 'Whether to look for copies. If not, `copies` and `unchecked` are empty.',
        default: true
      })
    }),
    responses: { 200: { description: 'One page of erasures', schema: ErasureList } },
    errors: ['AXONIQ-1302', 'AXONIQ-2100'],
    async handle({ context, rights, query: { before = Number.MAX_SAFE_INTEGER, limit, copies } }) {
      if (context === ADMIN_CONTEXT) throw new BadRequest(`${context} has no events, so it has no erasures`)
      const list = await survey.list({ context, before, limit, copies })
      return { json: { ...list, copies: list.copies.map(copy => visibleTo(rights, copy)) } }
    }
  })
}

/** A caller learns that there is a copy under the name of another tenant, but not that name. */
function visibleTo(rights: CallRights, copy: OlderCopy): OlderCopy {
  const { context, directory: _, ...anonymous } = copy
  return context === undefined || rights.sees(context) ? copy : anonymous
}
