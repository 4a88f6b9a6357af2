export type { ActivityRows, ClientListEntry, ClusterWideRows } from './activity/cluster-activity.js'
export { checkName, peekName } from './client-text.js'
export { ClientRegistry } from './clients/client-registry.js'
export { CommandRouter } from './command/command-router.js'
export { IdempotentCommands } from './command/idempotent-commands.js'
export type { PendingCommand } from './command/pending-command.js'
export type { MessageTimer } from './flow/message-timers.js'
export type { OutboundStream } from './flow/outbound-stream.js'
export { encodeErrorResponse, failureOf } from './handlers/error-response.js'
export type { FailedMessages } from './handlers/failed-messages.js'
export type { HandlerRegistration, MessageKind } from './handlers/handler.js'
export type { ClientRegistrationRequest, HandlerStream } from './handlers/handler-stream.js'
export { REQUEST_SCHEMAS } from './handlers/message-checks.js'
export type { MessageRouter } from './handlers/message-router.js'
export {
  Messaging,
  MessagingCluster,
  type MessagingNode,
  type MessagingOptions,
  MessagingToken
} from './messaging.js'
export type { PeerOptions } from './peers/peer-options.js'
export type { ServingNode, ServingNodesProvider } from './peers/served-contexts.js'
export type { CutOff } from './placement/node-loads.js'
export type { ClientSession } from './platform/client-session.js'
export type { InstructionOutcome } from './platform/instruction-tracker.js'
export type { Platform } from './platform/platform.js'
export { BALANCING_STRATEGIES } from './processor/event-processors.js'
export { type AutoBalancedProcessors, STRATEGY_NAMES } from './processor/processor-balancer.js'
export type { ProcessorIdentity } from './processor/processor-identity.js'
export { isSameProcessor, processorKey } from './processor/processor-identity.js'
export { processorOverview, processorWarnings } from './processor/processor-overview.js'
export type { ProcessorInstance, ProcessorStatus } from './processor/processor-status.js'
export { statusFor } from './processor/processor-status.js'
export type { SegmentStatus } from './processor/segments.js'
export {
  type AbsentProcessor,
  type KnownProcessor,
  type KnownProcessors,
  knownKey
} from './progress/absent-processors.js'
export { type EventLogs, type LogRequest, type LogResponse, readerKey } from './progress/event-logs.js'
export { type ProcessorSample, segmentLag } from './progress/progress-monitor.js'
export type { LocalCallerQuery } from './query/local-caller-query.js'
export type { QueryHandlerStream } from './query/query-handler-stream.js'
export { QueryRouter } from './query/query-router.js'
export type { QueryOptions } from './query/query-router-state.js'
export {
  eventNamesFor,
  idempotencyRuleFor,
  isNewRuleSetting,
  isRuleProperty,
  matchesName,
  type Rules,
  rulesOf
} from './rules.js'
export { ShutdownGate } from './shutdown-gate.js'
export { peekQueryName } from './subscription/handler-messages.js'
export type { SubscriptionCounts } from './subscription/subscription-stats.js'
