import {
  ApplicationProcessorJson,
  CHANGE_ERRORS,
  ChangeResult,
  ClientId,
  ComponentName,
  ContextName,
  ProcessorJson,
  Type
} from '../../../src/api/index.js'
import {
  type AbsentProcessor,
  BALANCING_STRATEGIES,
  type InstructionOutcome,
  isSameProcessor,
  type Messaging,
  type ProcessorIdentity,
  type ProcessorSample,
  type ProcessorStatus,
  processorOverview,
  STRATEGY_NAMES,
  segmentLag,
  statusFor
} from '../../../src/messaging/index.js'
import {
  type CallRights,
  clusterWideResponse,
  defineRoute,
  ERROR_CODES,
  type HttpRoute,
  missingNodeHeaders,
  QuotingError,
  type RouteRequest,
  ServerError
} from '../../../src/wire/index.js'
import { COMPONENT_LIST_INPUT, createScopeFilter, type ListScope } from './cluster-lists.js'

const COMPONENT_PROCESSOR = '/v1/components/:component/processors/:processor'
const COMMON = { group: 'Event processors', adminContext: true }
const LIST = { ...COMMON, method: 'GET', operation: 'GET_EVENT_PROCESSORS' } as const
const LIST_NOTE = 'Only streaming processors have a token store, segments and operations'

const ProcessorParams = Type.Object({
  processor: Type.String({ description: 'Event processor name', examples: ['orders'] })
})
const ComponentParams = Type.Object({ component: ComponentName, ...ProcessorParams.properties })
const ProcessorQuery = Type.Object({
  context: ContextName,
  tokenStoreIdentifier: Type.String({
    description: 'Token store ID, as shown in the list of event processors. May be empty.',
    examples: ['4e3b']
  })
})
const STRATEGY = {
  description: '`threadNumber` spreads the segments evenly over the clients',
  examples: ['threadNumber']
}
const StrategyJson = Type.Object(
  { name: Type.String(), label: Type.String() },
  { examples: BALANCING_STRATEGIES.toReversed() }
)

const INSTRUCTION_ERRORS = [
  'AXONIQ-1004',
  'AXONIQ-1500',
  'AXONIQ-2800',
  'AXONIQ-6001',
  'AXONIQ-11000'
] as const
const FAILED = {
  description: 'The operation failed',
  schema: ChangeResult,
  example: { success: false, message: '[AXONIQ-nnnn] …' }
}
const INSTRUCTION = {
  ...COMMON,
  audit: true,
  method: 'PATCH',
  params: ComponentParams,
  query: ProcessorQuery,
  responses: {
    200: { description: 'The clients carried out the instruction', schema: ChangeResult },
    202: {
      description: 'The clients received the instruction but cannot report its result',
      schema: ChangeResult
    },
    ...Object.fromEntries(INSTRUCTION_ERRORS.map(code => [ERROR_CODES[code].httpStatus, FAILED]))
  },
  errors: INSTRUCTION_ERRORS
} as const
const INSTRUCTIONS = [
  ['pause', '/pause', 'PAUSE_EVENT_PROCESSOR', 'paused', 'Pause a processor on all of its clients'],
  ['start', '/start', 'START_EVENT_PROCESSOR', 'started', 'Start a processor on all of its clients'],
  ['split', '/segments/split', 'SPLIT_EVENT_PROCESSOR_SEGMENTS', 'split', 'Split the largest segment'],
  ['merge', '/segments/merge', 'MERGE_EVENT_PROCESSOR_SEGMENTS', 'merged', 'Merge the smallest segment']
] as const

/** Returns the routes that list, control and balance the event processors of connected applications. */
export function processorRoutes({
  processors,
  processorBalancer,
  progress,
  absent,
  served,
  scheduler
}: Messaging): HttpRoute[] {
  const list = async <Json>(
    scope: ListScope & { readonly component?: string },
    toJson: (statuses: readonly ProcessorStatus[]) => Json,
    gathering = processors.gather()
  ) => {
    const { statuses, silent } = await gathering
    const { component } = scope
    const selected = statuses
      .filter(createScopeFilter(scope))
      .filter(status => component === undefined || componentsOf(status).includes(component))
      .map(status => statusFor(scope.rights, status))
    return {
      headers: missingNodeHeaders({ silent }, { silent: served.disconnectedNodes }),
      json: await scheduler.call(() => toJson(selected))
    }
  }
  const balance = (path: string, params: typeof ProcessorParams | typeof ComponentParams) =>
    defineRoute({
      ...COMMON,
      method: 'PATCH',
      path,
      operation: 'REBALANCE_PROCESSOR',
      audit: true,
      summary: 'Balance the segments of a processor once',
      details: 'An unknown strategy has no effect.',
      params,
      query: Type.Object({ ...ProcessorQuery.properties, strategy: Type.String(STRATEGY) }),
      responses: { 200: { description: 'The segments were balanced' } },
      errors: INSTRUCTION_ERRORS,
      async handle(request) {
        const { rights, query } = request
        await QuotingError.shownTo(
          rights,
          query.context,
          processors.balance(identify(request), query.strategy)
        )
        return {}
      }
    })
  const autoBalance = (path: string, params: typeof ProcessorParams | typeof ComponentParams) =>
    defineRoute({
      ...COMMON,
      method: 'PUT',
      path,
      operation: 'SET_EVENT_PROCESSOR_STRATEGY',
      audit: true,
      summary: 'Keep the segments of a processor balanced',
      details:
        'The cluster stores the strategy, even if the processor is not running yet. `disabled` and `default` turn balancing off.',
      params,
      query: Type.Object({
        ...ProcessorQuery.properties,
        strategy: Type.StringEnum(STRATEGY_NAMES, STRATEGY)
      }),
      responses: { 200: { description: 'The strategy was stored' } },
      errors: ['AXONIQ-1302', 'AXONIQ-2311', 'AXONIQ-2304', ...CHANGE_ERRORS],
      async handle(request) {
        await processorBalancer.setStrategy(identify(request), request.query.strategy)
        return {}
      }
    })
  return [
    defineRoute({
      ...LIST,
      path: '/internal/processors',
      summary: 'List all event processors',
      responses: clusterWideResponse(LIST_NOTE, Type.Array(ProcessorJson)),
      handle: ({ rights }) =>
        list(
          { rights },
          statuses => [
            ...statuses.map(status => ({
              ...processorJson(status, progress.sampleOf(status)),
              isStalled: false,
              ...progress.sampleOf(status)?.progress,
              components: componentsOf(status),
              strategy: processorBalancer.strategyOf(status)
            })),
            ...absent.list().filter(createScopeFilter({ rights })).map(absentJson)
          ],
          progress.measure()
        )
    }),
    defineRoute({
      ...COMMON,
      method: 'DELETE',
      path: '/internal/absent-processors/:processor',
      operation: 'DISMISS_EVENT_PROCESSOR',
      audit: true,
      summary: 'Dismiss a processor that has no instance',
      params: ProcessorParams,
      query: Type.Object({ context: ContextName }),
      responses: { 200: { description: 'It is no longer listed or reported, unless it runs again' } },
      errors: ['AXONIQ-2800', ...CHANGE_ERRORS],
      async handle({ params, query }) {
        await absent.dismiss(query.context, params.processor)
        return {}
      }
    }),
    defineRoute({
      ...LIST,
      ...COMPONENT_LIST_INPUT,
      path: '/v1/components/:component/processors',
      summary: 'List the event processors of an application',
      responses: clusterWideResponse(LIST_NOTE, Type.Array(ApplicationProcessorJson)),
      handle: ({ params: { component }, query, rights }) =>
        list({ rights, component, contexts: query.context }, statuses =>
          statuses.map(status => processorJson(status))
        )
    }),
    defineRoute({
      ...LIST,
      path: '/v1/processors/:processor/clients',
      summary: 'List the clients that run a processor',
      params: ProcessorParams,
      query: ProcessorQuery,
      responses: clusterWideResponse('The client IDs', Type.Array(ClientId)),
      handle: request =>
        list({ rights: request.rights }, statuses => {
          const status = statuses.find(status => isSameProcessor(status, identify(request)))
          return (status?.instances ?? []).map(({ client }) => client.clientId)
        })
    }),
    defineRoute({
      ...LIST,
      path: '/v1/processors/loadbalance/strategies',
      operation: 'GET_EVENT_PROCESSORS_STRATEGIES',
      summary: 'List the load-balancing strategies',
      responses: { 200: { description: 'The strategies', schema: Type.Array(StrategyJson) } },
      handle: () => ({ json: BALANCING_STRATEGIES })
    }),
    defineRoute({
      ...LIST,
      path: '/v1/components/:component/processors/loadbalance/strategies',
      operation: 'GET_EVENT_PROCESSORS_STRATEGIES',
      summary: 'Get the load-balancing strategy of each processor of an application',
      params: COMPONENT_LIST_INPUT.params,
      query: Type.Object({ context: Type.Optional(COMPONENT_LIST_INPUT.query.properties.context) }),
      responses: clusterWideResponse(
        'The strategies by `fullName`',
        Type.Dictionary(Type.String(), { examples: [{ 'orders@4e3b': 'threadNumber' }] })
      ),
      handle: ({ params: { component }, query, rights }) =>
        list({ rights, component, contexts: query.context }, statuses =>
          Object.fromEntries(
            statuses.map(status => [processorOverview(status).fullName, processorBalancer.strategyOf(status)])
          )
        )
    }),
    balance('/v1/processors/:processor/loadbalance', ProcessorParams),
    autoBalance('/v1/processors/:processor/autoloadbalance', ProcessorParams),
    // Older scripts use the next three routes.
    balance(`${COMPONENT_PROCESSOR}/loadbalance`, ComponentParams),
    autoBalance(`${COMPONENT_PROCESSOR}/loadbalance`, ComponentParams),
    defineRoute({
      ...LIST,
      path: `${COMPONENT_PROCESSOR}/loadbalance`,
      operation: 'GET_EVENT_PROCESSORS_STRATEGIES',
      summary: 'Get the load-balancing strategy of a processor',
      params: ComponentParams,
      query: ProcessorQuery,
      responses: { 200: { description: 'The strategy', schema: StrategyJson } },
      handle: request => ({
        json: BALANCING_STRATEGIES.find(
          ({ name }) => name === processorBalancer.strategyOf(identify(request))
        )!
      })
    }),
    ...INSTRUCTIONS.map(([action, path, operation, done, summary]) =>
      defineRoute({
        ...INSTRUCTION,
        path: COMPONENT_PROCESSOR + path,
        operation,
        summary,
        handle: request =>
          instruct(
            request,
            () => processors[action](identify(request)),
            `processor ${request.params.processor} ${done}`
          )
      })
    ),
    defineRoute({
      ...INSTRUCTION,
      path: `${COMPONENT_PROCESSOR}/segments/:segment/move`,
      operation: 'MOVE_EVENT_PROCESSOR_SEGMENT',
      summary: 'Move a segment to another client',
      params: Type.Object({
        ...ComponentParams.properties,
        // Segment numbers are int32 in the protocol.
        segment: Type.Integer({
          description: 'Segment number',
          minimum: 0,
          maximum: 2 ** 31 - 1,
          examples: [0]
        })
      }),
      query: Type.Object({
        ...ProcessorQuery.properties,
        target: Type.String({ description: 'ID of the target client', examples: ['2@shop'] })
      }),
      errors: [...INSTRUCTION_ERRORS, 'AXONIQ-2801', 'AXONIQ-2802'],
      handle: ({ params, query, rights }) =>
        instruct(
          { rights, query },
          () => processors.move(identify({ params, query }), params.segment, query.target),
          `processor ${params.processor} segment ${params.segment} moved`
        )
    })
  ]
}

function componentsOf({ instances }: ProcessorStatus): string[] {
  return [...new Set(instances.map(({ client }) => client.componentName))].sort()
}

function identify({
  params,
  query
}: Pick<RouteRequest<typeof ProcessorParams, typeof ProcessorQuery>, 'params' | 'query'>): ProcessorIdentity {
  return { name: params.processor, context: query.context, tokenStoreIdentifier: query.tokenStoreIdentifier }
}

/** Responds with 200 if the clients report success, and with 202 if they only acknowledge the instruction. Errors are JSON too. */
async function instruct(
  { rights, query }: { rights: CallRights; query: { context: string } },
  send: () => Promise<InstructionOutcome>,
  message: string
) {
  try {
    const outcome = await QuotingError.shownTo(rights, query.context, send())
    return { status: outcome === 'success' ? 200 : 202, json: { success: true, message } }
  } catch (error) {
    if (!(error instanceof ServerError)) throw error
    return {
      status: ERROR_CODES[error.code].httpStatus,
      headers: { 'AxonIQ-ErrorCode': error.code },
      json: { success: false, message: `[${error.code}] ${error.message}` }
    }
  }
}

function absentJson({
  name,
  context,
  application,
  tokenStoreIdentifier,
  position,
  lag
}: AbsentProcessor): ProcessorJson {
  return {
    name,
    context,
    mode: 'Unknown',
    isStreaming: true,
    fullName: name,
    warnings: [],
    tokenStoreIdentifier,
    ...(lag !== undefined && { lag }),
    ...(lag && { nextToken: position! }),
    isStalled: false,
    components: [application],
    isAbsent: true,
    strategy: 'disabled'
  }
}

function processorJson(status: ProcessorStatus, sample?: ProcessorSample) {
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
    trackers: overview.trackers.map(segment => Object.assign(segment, { lag: segmentLag(sample, segment) }))
  }
}
