import { ContextStatus, Type } from '../../../src/api/index.js'
import type { EventStore } from '../../../src/eventstore/index.js'
import type { RateMeter } from '../../../src/kernel/index.js'
import type { Messaging } from '../../../src/messaging/index.js'
import { defineRpc, type NodeService, rpcHandler } from '../../../src/peers/index.js'
import {
  clusterWideResponse,
  defineRoute,
  type HttpRoute,
  missingNodeHeaders,
  ServerError
} from '../../../src/wire/index.js'

export interface StatusSources {
  readonly messaging: Pick<Messaging, 'commands' | 'queries' | 'activity'>
  readonly eventStore: Pick<EventStore, 'stores'>
}

type Rate = ReturnType<typeof rate>
type NodeStatus = ReturnType<typeof nodeStatus>

const STATUS_RPC = defineRpc<{ context: string }, readonly NodeStatus[]>('/myelin.Activity/status')

/** Returns the route that reports the message rates and event streams of a context across all nodes. */
export function statusRoute(sources: StatusSources, contextNames: () => readonly string[]): HttpRoute {
  return defineRoute({
    method: 'GET',
    path: '/v1/public/status',
    operation: 'AUTHENTICATED',
    group: 'Contexts',
    summary: 'Get the message rates and event streams of a context',
    query: Type.Object({ context: Type.String({ description: 'Context name', default: 'default' }) }),
    responses: clusterWideResponse('Rates are per second', ContextStatus),
    errors: ['AXONIQ-1302'],
    async handle({ query: { context }, rights }) {
      if (!contextNames().includes(context) || !rights.may(context))
        throw new ServerError('AXONIQ-1302', `Context "${context}" does not exist.`)
      const nodes = await sources.messaging.activity.gather({
        method: STATUS_RPC,
        request: { context },
        own: [nodeStatus(sources, context)]
      })
      return { headers: missingNodeHeaders(nodes), json: clusterStatus(nodes.rows) }
    }
  })
}

/** Provides this node's status to peers that are answering a request to the status route. */
export function statusService(sources: StatusSources): NodeService {
  return {
    methods: [rpcHandler(STATUS_RPC, ({ context }) => [nodeStatus(sources, context)])]
  }
}

/** Each message is counted by exactly one node, so the rates can be summed. */
function clusterStatus(nodes: readonly NodeStatus[]): ContextStatus {
  const stores = nodes.flatMap(({ store }) => store ?? [])
  const isStored = stores.length > 0
  const trackers = new Map<string, number[]>()
  for (const { name, token } of stores.flatMap(store => store.trackers))
    trackers.set(name, [...(trackers.get(name) ?? []), token])
  return {
    commandRate: total(nodes.map(node => node.commandRate)),
    queryRate: total(nodes.map(node => node.queryRate)),
    eventRate: isStored ? total(stores.map(store => store.eventRate)) : null,
    snapshotRate: isStored ? total(stores.map(store => store.snapshotRate)) : null,
    nrOfEvents: isStored ? Math.max(...stores.map(store => store.lastToken)) : 0,
    nrOfSnapshots: 0,
    nrOfSubscriptionQueries: 0,
    nrOfActiveSubscriptionQueries: nodes.reduce((sum, node) => sum + node.activeSubscriptions, 0),
    nrOfSubscriptionQueriesUpdates: 0,
    eventTrackers: isStored ? Object.fromEntries(trackers) : null
  }
}

function nodeStatus({ messaging: { commands, queries }, eventStore }: StatusSources, context: string) {
  const store = [...eventStore.stores()].find(({ name }) => name === context)
  return {
    context,
    commandRate: rate(commands.stats.rates.get(context)),
    queryRate: rate(queries.stats.rates.get(context)),
    activeSubscriptions: queries.activeSubscriptions(context),
    store: store && {
      eventRate: rate(store.stats.appends.rate),
      snapshotRate: rate(store.stats.snapshotAppends.rate),
      lastToken: store.lastToken(),
      trackers: [...store.trackers].map(({ clientId, nextToken }) => ({
        name: `${clientId}.${context}`,
        token: nextToken - 1
      }))
    }
  }
}

function rate(meter: RateMeter | undefined) {
  return {
    count: meter?.count ?? 0,
    oneMinuteRate: meter?.rate(1) ?? 0,
    fiveMinuteRate: meter?.rate(5) ?? 0,
    fifteenMinuteRate: meter?.rate(15) ?? 0
  }
}

function total(rates: readonly Rate[]): Rate {
  const sum = rate(undefined)
  for (const one of rates) for (const key of Object.keys(sum) as (keyof Rate)[]) sum[key] += one[key]
  return sum
}
