import type { FastifyReply, FastifyRequest } from 'fastify'
import {
  BALANCING_STRATEGIES,
  type InstructionOutcome,
  type Messaging,
  type ProcessorIdentity,
  type ProcessorStatus,
  processorOverview
} from '../../src/messaging/index.js'
import { ERROR_CODES, type Operation, ServerError } from '../../src/wire/index.js'
import { nameMissingNodes } from './cluster-rows.js'
import type { Routes } from './http-server.js'
import { needs } from './needs.js'
import { BadRequest, contextFilter, pathParameter, requiredQuery, visible } from './parameters.js'

const PROCESSOR = '/v1/components/:component/processors/:processor'
/** The protocol's segment numbers are int32. */
const SEGMENT_MAX = 2 ** 31 - 1

/** Lists and controls the event processors of connected applications. */
export function processorRoutes({ processors, served }: Messaging): Routes {
  const listed = async (reply: FastifyReply, isWanted: (context: string) => boolean) => {
    const { statuses, silent } = await processors.gather()
    nameMissingNodes(reply, { silent: [...silent, ...served.disconnectedNodes] })
    return statuses.filter(({ context }) => isWanted(context))
  }
  return app => {
    app.get('/v1/processors', needs('GET_EVENT_PROCESSORS'), async (request, reply) =>
      (await listed(reply, visible(request))).map(status => ({
        ...processorJson(status),
        components: componentsOf(status)
      }))
    )
    app.get('/v1/components/:component/processors', needs('GET_EVENT_PROCESSORS'), async (request, reply) =>
      (await listed(reply, contextFilter(request)))
        .filter(status => componentsOf(status).includes(pathParameter(request, 'component')))
        .map(processorJson)
    )
    app.get('/v1/processors/:processor/clients', needs('GET_EVENT_PROCESSORS'), async request => {
      const status = await processors.find(identityOf(request))
      return (status?.instances ?? []).map(({ client }) => client.clientId)
    })
    app.get(
      '/v1/processors/loadbalance/strategies',
      needs('GET_EVENT_PROCESSORS_STRATEGIES'),
      async () => BALANCING_STRATEGIES
    )
    app.patch(
      '/v1/processors/:processor/loadbalance',
      needs('REBALANCE_PROCESSOR'),
      async (request, reply) => {
        await processors.balance(identityOf(request), requiredQuery(request, 'strategy'))
        return reply.code(200).send()
      }
    )

    const instruct = (
      path: string,
      operation: Operation,
      done: string,
      run: (processor: ProcessorIdentity) => Promise<InstructionOutcome>
    ) =>
      app.patch(PROCESSOR + path, needs(operation), (request, reply) =>
        answer(
          reply,
          () => run(identityOf(request)),
          `processor ${pathParameter(request, 'processor')} ${done}`
        )
      )
    instruct('/pause', 'PAUSE_EVENT_PROCESSOR', 'paused', processor => processors.pause(processor))
    instruct('/start', 'START_EVENT_PROCESSOR', 'started', processor => processors.start(processor))
    instruct('/segments/split', 'SPLIT_EVENT_PROCESSOR_SEGMENTS', 'split', processor =>
      processors.split(processor)
    )
    instruct('/segments/merge', 'MERGE_EVENT_PROCESSOR_SEGMENTS', 'merged', processor =>
      processors.merge(processor)
    )
    app.patch(
      `${PROCESSOR}/segments/:segment/move`,
      needs('MOVE_EVENT_PROCESSOR_SEGMENT'),
      async (request, reply) => {
        const segment = segmentOf(request)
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

function segmentOf(request: FastifyRequest): number {
  const text = pathParameter(request, 'segment')
  const segment = Number(text)
  if (/^\d+$/.test(text) && segment <= SEGMENT_MAX) return segment
  throw new BadRequest(`The segment must be a number from 0 to ${SEGMENT_MAX}, not "${text}"`)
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
