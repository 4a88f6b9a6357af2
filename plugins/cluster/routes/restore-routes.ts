import { CHANGE_ERRORS, ContextName, EpochMs, Type } from '../../../src/api/index.js'
import type { Administration } from '../../../src/cluster/index.js'
import { defineRoute, type HttpRoute } from '../../../src/wire/index.js'
import { SUCCEEDED, succeededResponse } from './changes.js'

const UnconfirmedRestore = Type.Object({
  takenAtMs: EpochMs,
  administrators: Type.Array(
    Type.Object({
      kind: Type.String({ description: '`application` or `user`' }),
      name: Type.String(),
      roles: Type.Array(Type.String({ examples: ['ADMIN@_admin'] }))
    })
  ),
  otherAccounts: Type.Integer(),
  urls: Type.Array(Type.Object({ context: ContextName, plugin: Type.String(), url: Type.String() })),
  omitted: Type.Integer({ description: 'The number of entries that did not fit into the lists' })
})

/** Returns the routes behind `myelin confirm-restore`. */
export function restoreRoutes(administration: Administration): HttpRoute[] {
  return [
    defineRoute({
      operation: 'GET_PLUGIN_CONFIGURATION',
      method: 'GET',
      path: '/internal/restore',
      audit: false,
      summary: 'List the administrators and outgoing URLs that a restore installed',
      responses: {
        200: {
          description: '`unconfirmed` is absent unless a restore is waiting for confirmation',
          schema: Type.Object({ unconfirmed: Type.Optional(UnconfirmedRestore) })
        }
      },
      handle: () => ({ json: { unconfirmed: administration.unconfirmedRestore } })
    }),
    defineRoute({
      operation: 'CONFIRM_RESTORE',
      method: 'POST',
      path: '/internal/restore/confirmation',
      audit: () => ({ cluster: administration.cluster }),
      summary: 'Confirm what a restore installed, which ends its finding',
      responses: SUCCEEDED,
      errors: CHANGE_ERRORS,
      async handle() {
        await administration.confirmRestore()
        return succeededResponse('The restore is confirmed')
      }
    })
  ]
}
