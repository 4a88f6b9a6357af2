import { defineRoute, type HttpRoute } from '../../../../src/wire/index.js'
import type { RecoveryService } from './recovery-service.js'
import { RecoveryRequest, RecoveryStatus } from './schemas.js'

const COMMON = { path: '/internal/backups/recovery', operation: 'CREATE_CONTEXT' } as const

/** Returns the routes behind `myelin recover-context`. */
export function recoveryRoutes(recoveries: RecoveryService): HttpRoute[] {
  return [
    defineRoute({
      ...COMMON,
      method: 'POST',
      audit: ({ body }) => knownMembers(body),
      summary: 'Start copying a context up to a point in time',
      details:
        'Poll `GET /internal/backups/recovery` until it has finished, and then create the context `into`.',
      body: RecoveryRequest,
      responses: {
        202: { description: 'The recovery is running', schema: RecoveryStatus },
        400: { description: 'The request is invalid, or this node does not store the context' },
        409: { description: 'The name is in use, or another recovery is running' }
      },
      handle({ body }) {
        recoveries.start(knownMembers(body))
        return { status: 202, json: recoveries.status }
      }
    }),
    defineRoute({
      ...COMMON,
      method: 'GET',
      audit: false,
      summary: 'Get the latest point-in-time recovery since this node started',
      responses: {
        200: { description: 'Once it has ended, it has a `report` or a `failure`.', schema: RecoveryStatus }
      },
      handle: () => ({ json: recoveries.status })
    })
  ]
}

/** The status and the logs repeat the request, and nothing has validated its unknown members. */
function knownMembers(body: RecoveryRequest): RecoveryRequest {
  const known = Object.entries(body).filter(([name]) => Object.hasOwn(RecoveryRequest.properties, name))
  return Object.fromEntries(known) as RecoveryRequest
}
