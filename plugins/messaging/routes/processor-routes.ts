import type { FastifyReply, FastifyRequest } from 'fastify'
import {
  BALANCING_STRATEGIES,
  type InstructionOutcome,
  isSameProcessor,
  type Messaging,
  type ProcessorIdentity,
  type ProcessorStatus,
  processorOverview
} from '../../../src/messaging/index.js'
import { ERROR_CODES, ServerError } from '../../../src/wire/index.js'
import { PROCESSORS } from '../../rest/descriptions/processors.js'
import type { Routes } from '../../rest/http-server.js'
import { needs } from '../../rest/needs.js'
import { contextFilter, pathParameter, query, requiredQuery, visible } from '../../rest/parameters.js'
import { nameMissingNodes } from './cluster-lists.js'

const PROCESSOR = '/v1/components/:component/processors/:processor'
const INSTRUCTIONS = [
  ['pause', '/pause', 'PAUSE_EVENT_PROCESSOR', 'paused'],
  ['start', '/start', 'START_EVENT_PROCESSOR', 'started'],
  ['split', '/segments/split', 'SPLIT_EVENT_PROCESSOR_SEGMENTS', 'split'],
  ['merge', '/segments/merge', 'MERGE_EVENT_PROCESSOR_SEGMENTS', 'merged']
] as const

/** Lists and controls the event processors of connected applications. */
export function processorRoutes({ processors, processorBalancer, served }: Messaging): Routes {
  const listed = async (reply: FastifyReply, isWanted: (context: string) => boolean) => {
    const { statuses, silent } = await processors.gather()
    nameMissingNodes(reply, { silent: [...silent, ...served.disconnectedNodes] })
    return statuses.filter(({ context }) => isWanted(context))
  }
  return app => {
    app.get('/v1/processors', needs('GET_EVENT_PROCESSORS', PROCESSORS.list), async (request, reply) =>
      (await listed(reply, visible(request))).map(status => ({
        ...processorJson(status),
        components: componentsOf(status),
        strategy: processorBalancer.strategyOf(status)
      }))
    )
    app.get(
      '/v1/components/:component/processors',
      needs('GET_EVENT_PROCESSORS', PROCESSORS.ofComponent),
      async (request, reply) =>
        (await listed(reply, contextFilter(request)))
          .filter(status => componentsOf(status).includes(pathParameter(request, 'component')))
          .map(processorJson)
    )
    app.get(
      '/v1/processors/:processor/clients',
      needs('GET_EVENT_PROCESSORS', PROCESSORS.clients),
      async (request, reply) => {
        const status = (await listed(reply, visible(request))).find(one =>
          isSameProcessor(one, identityOf(request))
        )
        return (status?.instances ?? []).map(({ client }) => client.clientId)
      }
    )
    app.get(
      '/v1/processors/loadbalance/strategies',
      needs('GET_EVENT_PROCESSORS_STRATEGIES', PROCESSORS.strategies),
      async () => BALANCING_STRATEGIES
    )
    app.get(
      '/v1/components/:component/processors/loadbalance/strategies',
      needs('GET_EVENT_PROCESSORS_STRATEGIES', PROCESSORS.strategiesOfComponent),
      async (request, reply) => {
        const statuses = await listed(
          reply,
          query(request, 'context') ? contextFilter(request) : visible(request)
        )
        return Object.fromEntries(
          statuses
            .filter(status => componentsOf(status).includes(pathParameter(request, 'component')))
            .map(status => [processorOverview(status).fullName, processorBalancer.strategyOf(status)])
        )
      }
    )

    const balance = async (request: FastifyRequest, reply: FastifyReply) => {
      await processors.balance(identityOf(request), requiredQuery(request, 'strategy'))
      return reply.send()
    }
    const keepBalanced = async (request: FastifyRequest, reply: FastifyReply) => {
      await processorBalancer.setStrategy(identityOf(request), requiredQuery(request, 'strategy'))
      return reply.send()
    }
    app.patch(
      '/v1/processors/:processor/loadbalance',
      needs('REBALANCE_PROCESSOR', PROCESSORS.balance),
      balance
    )
    app.put(
      '/v1/processors/:processor/autoloadbalance',
      needs('SET_EVENT_PROCESSOR_STRATEGY', PROCESSORS.keepBalanced),
      keepBalanced
    )
    // Older scripts use these paths.
    app.get(
      `${PROCESSOR}/loadbalance`,
      needs('GET_EVENT_PROCESSORS_STRATEGIES', PROCESSORS.strategy),
      async request =>
        BALANCING_STRATEGIES.find(({ name }) => name === processorBalancer.strategyOf(identityOf(request)))
    )
    app.patch(`${PROCESSOR}/loadbalance`, needs('REBALANCE_PROCESSOR', PROCESSORS.balance), balance)
    app.put(
      `${PROCESSOR}/loadbalance`,
      needs('SET_EVENT_PROCESSOR_STRATEGY', PROCESSORS.keepBalanced),
      keepBalanced
    )

    for (const [action, path, operation, done] of INSTRUCTIONS)
      app.patch(PROCESSOR + path, needs(operation, PROCESSORS[action]), (request, reply) =>
        answer(
          reply,
          () => processors[action](identityOf(request)),
          `processor ${pathParameter(request, 'processor')} ${done}`
        )
      )
    app.patch(
      `${PROCESSOR}/segments/:segment/move`,
      needs('MOVE_EVENT_PROCESSOR_SEGMENT', PROCESSORS.move),
      async (request, reply) => {
        const segment = Number(pathParameter(request, 'segment'))
        return answer(
          reply,
          () => processors.move(identityOf(request), segment, requiredQuery(request, 'target')),
          `processor ${pathParameter(request, 'processor')} segment ${segment} moved`
        )
      }
    )
  }
}

function componentsOf({ instances }: ProcessorStatus): string[] {
  return [...new Set(instances.map(({ client }) => client.componentName))].sort()
}

function identityOf(request: FastifyRequest): ProcessorIdentity {
  return {
    name: pathParameter(request, 'processor'),
    context: requiredQuery(request, 'context'),
    tokenStoreIdentifier: requiredQuery(request, 'tokenStoreIdentifier')
  }
}

/** 200 if the clients report that the instruction was carried out, 202 if they only confirm that they received it. */
async function answer(
  reply: FastifyReply,
  run: () => Promise<InstructionOutcome>,
  done: string
): Promise<FastifyReply> {
  try {
    const outcome = await run()
    return reply.code(outcome === 'success' ? 200 : 202).send({ success: true, message: done })
  } catch (error) {
    if (!(error instanceof ServerError)) throw error
    const body = { success: false, message: `[${error.code}] ${error.message}` }
    return reply.code(ERROR_CODES[error.code].httpStatus).header('AxonIQ-ErrorCode', error.code).send(body)
  }
}

function processorJson(status: ProcessorStatus): object {
  const overview = processorOverview(status)
  const { name, context, mode, isStreaming } = status
  if (!isStreaming) return { name, context, mode, isStreaming, fullName: name, warnings: [] }
  return {
    name,
    context,
    mode,
    isStreaming,
    ...overview,
    warnings: overview.warnings.map(message => ({ message })),
    tokenStoreIdentifier: status.tokenStoreIdentifier,
    trackers: overview.trackers.map(
      ({ clientId, segmentId, caughtUp, replaying, tokenPosition, errorState, onePartOf }) => ({
        clientId,
        segmentId,
        caughtUp,
        replaying,
        tokenPosition,
        errorState,
        onePartOf
      })
    )
  }
}
