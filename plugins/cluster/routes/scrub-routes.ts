import { resolve } from 'node:path'
import { RepairBody, RepairResult, ScrubStatus, Type } from '../../../src/api/index.js'
import type { ClusterRepair } from '../../../src/cluster/index.js'
import { formatRanges } from '../../../src/eventstore/index.js'
import { defineRoute, type HttpRoute } from '../../../src/wire/index.js'

const COMMON = { operation: 'ADMINISTER_NODE' } as const
const STATUS = {
  200: { description: 'The progress of the scrub, and the files that are still corrupt', schema: ScrubStatus }
}

/** Returns the routes behind `myelin scrub` and `myelin repair`. They act on the node that receives the request. */
export function scrubRoutes(repair: ClusterRepair, backupLocation: string): HttpRoute[] {
  return [
    defineRoute({
      ...COMMON,
      method: 'GET',
      path: '/internal/scrub',
      summary: 'Get the scrub status of this node',
      responses: STATUS,
      handle: () => ({ json: repair.status })
    }),
    defineRoute({
      ...COMMON,
      method: 'POST',
      path: '/internal/scrub',
      audit: true,
      summary: 'Start verifying all data on this node',
      details: 'Returns immediately. The pass is complete when `state` is no longer `requested`.',
      query: Type.Object({
        context: Type.Optional(Type.String({ description: 'Verify only this context' }))
      }),
      responses: STATUS,
      errors: ['AXONIQ-1302'],
      handle({ query }) {
        repair.scrub(query.context)
        return { json: repair.status }
      }
    }),
    defineRoute({
      ...COMMON,
      method: 'POST',
      path: '/internal/repair',
      audit: ({ body: { context, from, acceptLoss, forgetDirectories } }) => ({
        context,
        from,
        acceptLoss,
        forgetDirectories
      }),
      summary: 'Repair the corrupt files of a context from a backup, or accept the loss of events',
      details:
        'With `acceptLoss`, events that are not intact on any member are replaced by placeholders. This cannot be undone.',
      body: RepairBody,
      responses: {
        200: {
          description:
            'The result of the repair, including any files that are still corrupt. With `acceptLoss`, `lost` lists the tokens that were replaced by placeholders. Without it, `repaired` lists the tokens that were repaired.',
          schema: RepairResult
        }
      },
      errors: ['AXONIQ-1302', 'AXONIQ-1900', 'AXONIQ-2100', 'AXONIQ-7000', 'AXONIQ-9000', 'AXONIQ-9100'],
      async handle({ body: { context, from, acceptLoss, forgetDirectories } }) {
        const directory = from === undefined ? undefined : resolve(backupLocation, from)
        if (forgetDirectories) await repair.forgetDirectories(context)
        const lost = acceptLoss ? await repair.acceptLoss(context, directory) : []
        const repaired = acceptLoss ? [] : await repair.repair(context, directory)
        return {
          json: {
            ...repair.status,
            ...(lost.length > 0 && { lost: formatRanges(lost) }),
            ...(repaired.length > 0 && { repaired: formatRanges(repaired) })
          }
        }
      }
    })
  ]
}
