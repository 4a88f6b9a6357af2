import {
  BALANCING_STRATEGIES,
  checkName,
  type InstructionOutcome,
  type Messaging,
  type ProcessorIdentity,
  type ProcessorInstance,
  type ProcessorStatus,
  type SegmentStatus,
  statusFor
} from '../../src/messaging/index.js'
import {
  AdminActionResult,
  EventProcessor,
  EventProcessorIdentifier,
  type EventProcessorInstance,
  type EventProcessorSegment,
  LoadBalanceRequest,
  LoadBalancingStrategy,
  MoveSegment,
  Result
} from '../../src/wire/generated/admin.js'
import { Component } from '../../src/wire/generated/common.js'
import {
  type AuditTable,
  type GrpcMethod,
  type GrpcService,
  listStreamMethod,
  type ServerCall,
  unaryMethod,
  withAudit
} from '../../src/wire/grpc/index.js'
import { encodeMessage, type Operation, QuotingError, requestDecoder } from '../../src/wire/index.js'

const SERVICE = '/io.axoniq.axonserver.grpc.admin.EventProcessorAdminService'

const readMove = requestDecoder('admin.MoveSegment', MoveSegment)
const readComponent = requestDecoder('Component', Component)
const readBalance = requestDecoder('admin.LoadBalanceRequest', LoadBalanceRequest)
const readIdentifier = requestDecoder('admin.EventProcessorIdentifier', EventProcessorIdentifier)

const describeAction = (request: Buffer, context: string) =>
  describeProcessor(readIdentifier(request), context)
const describeBalance = (request: Buffer, context: string) => {
  const { processor, strategy } = readBalance(request)
  return { ...describeProcessor(processor, context), strategy }
}
const AUDIT: AuditTable = {
  PauseEventProcessor: describeAction,
  StartEventProcessor: describeAction,
  SplitEventProcessor: describeAction,
  MergeEventProcessor: describeAction,
  MoveEventProcessorSegment(request, context) {
    const { eventProcessor, segment, targetClientId } = readMove(request)
    return { ...describeProcessor(eventProcessor, context), segment, target: targetClientId }
  },
  LoadBalanceProcessor: describeBalance,
  SetAutoLoadBalanceStrategy: describeBalance
}

/** Implements the gRPC service `io.axoniq.axonserver.grpc.admin.EventProcessorAdminService`. */
export function processorAdminService({ processors, processorBalancer }: Messaging): GrpcService {
  // Encodes each message only when the caller is ready for it.
  function* encode(statuses: readonly ProcessorStatus[]) {
    for (const status of statuses) yield toMessage(status, processorBalancer.strategyOf(status))
  }
  return {
    methods: withAudit(AUDIT, [
      action('PauseEventProcessor', 'PAUSE_EVENT_PROCESSOR', processor => processors.pause(processor)),
      action('StartEventProcessor', 'START_EVENT_PROCESSOR', processor => processors.start(processor)),
      action('SplitEventProcessor', 'SPLIT_EVENT_PROCESSOR_SEGMENTS', processor =>
        processors.split(processor)
      ),
      action('MergeEventProcessor', 'MERGE_EVENT_PROCESSOR_SEGMENTS', processor =>
        processors.merge(processor)
      ),
      unary('MoveEventProcessorSegment', 'MOVE_EVENT_PROCESSOR_SEGMENT', async (request, call) => {
        const { eventProcessor, segment, targetClientId } = readMove(request)
        return actionResult(
          await instruct(eventProcessor, call, processor =>
            processors.move(processor, segment, targetClientId)
          )
        )
      }),
      serverStream('GetAllEventProcessors', 'GET_EVENT_PROCESSORS', async (_request, call) =>
        encode(visible(await processors.list(), call))
      ),
      serverStream('GetEventProcessorsByComponent', 'GET_EVENT_PROCESSORS', async (request, call) => {
        const { component } = readComponent(request)
        return encode(visible(await processors.ofComponent(component), call))
      }),
      serverStream('LoadBalanceProcessor', 'REBALANCE_PROCESSOR', async (request, call) => {
        const { processor, strategy } = readBalance(request)
        await instruct(processor, call, resolved => processors.balance(resolved, strategy))
        return []
      }),
      serverStream('SetAutoLoadBalanceStrategy', 'SET_EVENT_PROCESSOR_STRATEGY', async (request, call) => {
        const { processor, strategy } = readBalance(request)
        await processorBalancer.setStrategy(resolveProcessor(processor, call), strategy)
        return []
      }),
      serverStream('GetBalancingStrategies', 'GET_EVENT_PROCESSORS_STRATEGIES', async () =>
        BALANCING_STRATEGIES.map(({ name, label }) =>
          encodeMessage(LoadBalancingStrategy, { strategy: name, label })
        )
      )
    ])
  }
}

function action(
  method: string,
  operation: Operation,
  perform: (processor: ProcessorIdentity) => Promise<InstructionOutcome>
): GrpcMethod {
  return unary(method, operation, async (request, call) =>
    actionResult(await instruct(readIdentifier(request), call, perform))
  )
}

function instruct<Result>(
  identifier: EventProcessorIdentifier | undefined,
  call: ServerCall,
  perform: (processor: ProcessorIdentity) => Promise<Result>
): Promise<Result> {
  const processor = resolveProcessor(identifier, call)
  return QuotingError.shownTo(call.rights, processor.context, perform(processor))
}

/** Defines a unary method. It sets `anyContext`, because the request itself names its context. */
function unary(
  method: string,
  operation: Operation,
  handler: (request: Buffer, call: ServerCall) => Promise<Buffer>
): GrpcMethod {
  return unaryMethod(`${SERVICE}/${method}`, handler, { anyContext: true, operation })
}

function serverStream(
  method: string,
  operation: Operation,
  handler: (request: Buffer, call: ServerCall) => Promise<Iterable<Buffer>>
): GrpcMethod {
  return listStreamMethod(`${SERVICE}/${method}`, handler, { anyContext: true, operation })
}

function visible(processors: readonly ProcessorStatus[], { rights }: ServerCall): ProcessorStatus[] {
  return processors.filter(({ context }) => rights.may(context)).map(status => statusFor(rights, status))
}

function actionResult(outcome: InstructionOutcome): Buffer {
  return encodeMessage(AdminActionResult, {
    result: outcome === 'accepted' ? Result.ACCEPTED : Result.SUCCESS
  })
}

/**
 * Resolves the event processor that a request refers to. The request's context takes precedence over the call's. Throws if the caller lacks
 * permission for the operation in that context.
 */
function resolveProcessor(
  identifier: EventProcessorIdentifier | undefined,
  call: ServerCall
): ProcessorIdentity {
  const { processorName = '', tokenStoreIdentifier = '', contextName = '' } = identifier ?? {}
  const context = contextName === '' ? call.context : contextName
  for (const name of [context, processorName, tokenStoreIdentifier]) checkName('name', name)
  call.rights.check(context)
  return { name: processorName, tokenStoreIdentifier, context }
}

function describeProcessor(identifier: EventProcessorIdentifier | undefined, context: string) {
  const { processorName: processor, tokenStoreIdentifier, contextName } = identifier ?? {}
  return { context: contextName || context, processor, tokenStoreIdentifier }
}

function toMessage(status: ProcessorStatus, storedStrategy: string): Buffer {
  return encodeMessage(EventProcessor, {
    identifier: {
      processorName: status.name,
      tokenStoreIdentifier: status.tokenStoreIdentifier,
      contextName: status.context
    },
    mode: status.mode,
    isStreaming: status.isStreaming,
    clientInstance: status.instances.map(toInstance),
    loadBalancingStrategyName: storedStrategy === 'disabled' ? status.loadBalancingStrategy : storedStrategy
  })
}

function toInstance({ client, isRunning, capacity, segments }: ProcessorInstance): EventProcessorInstance {
  return {
    clientId: client.clientId,
    isRunning,
    maxCapacity: capacity,
    claimedSegment: segments.map(segment => toSegment(segment, client.clientId))
  }
}

function toSegment(segment: SegmentStatus, claimedBy: string): EventProcessorSegment {
  return {
    id: segment.segmentId,
    onePartOf: segment.onePartOf,
    claimedBy,
    isCaughtUp: segment.caughtUp,
    isReplaying: segment.replaying,
    tokenPosition: segment.tokenPosition,
    isInError: segment.errorState !== '',
    error: segment.errorState
  }
}
