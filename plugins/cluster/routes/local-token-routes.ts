import { Type } from '../../../src/api/index.js'
import { type ContextStore, type EventStore, snapshotFeature } from '../../../src/eventstore/index.js'
import { defineRoute, type HttpRoute } from '../../../src/wire/index.js'

/** Returns the routes that report how far this node's replicas have got. */
export function localTokenRoutes(eventStore: Pick<EventStore, 'stores'>): HttpRoute[] {
  const kinds = [
    ['event', 'LOCAL_GET_LAST_EVENT', (store: ContextStore) => store.lastToken()],
    ['snapshot', 'LOCAL_GET_LAST_SNAPSHOT', (store: ContextStore) => store.feature(snapshotFeature).count - 1]
  ] as const
  return kinds.map(([kind, operation, lastToken]) =>
    defineRoute({
      method: 'GET',
      path: `/v1/local/${kind}s`,
      operation,
      anyContext: true,
      group: 'Node',
      summary: `Get the token of the last ${kind} of each context on this node`,
      responses: {
        200: {
          description: `Tokens by context, or -1 if there are no ${kind}s`,
          schema: Type.Dictionary(Type.Int64(), { examples: [{ default: 17 }] })
        }
      },
      handle: ({ rights }) => ({
        json: Object.fromEntries(
          [...eventStore.stores()]
            .filter(({ name }) => rights.may(name))
            .map(store => [store.name, lastToken(store)])
        )
      })
    })
  )
}
