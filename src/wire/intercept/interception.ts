import { all, Clock, Logger, lazy, type Resolved, Settings } from '../../kernel/index.js'
import { decodeMessage } from '../codec.js'
import { Event as DcbEvent, Snapshot } from '../generated/dcb.js'
import { messageBytesMax } from '../grpc/settings.js'
import { MalformedMessageError } from '../malformed-message-error.js'
import { scanEnvelope } from '../scan/envelope-scan.js'
import { scanEvent } from '../scan/event-scan.js'
import { readEmbeddedMessage, readStringField } from '../scan/field-reader.js'
import { scanCommand, scanQueryRequest } from '../scan/request-scan.js'
import { withEmbeddedMessage, wrapMessage } from '../scan/splice.js'
import { messageSchema } from '../scan/validation.js'
import { ServerError } from '../server-error.js'
import { dcbContentFormat } from './dcb-content.js'
import {
  EditableMessage,
  type MessageDescriptor,
  type MessageOrigin,
  serializedContentFormat
} from './editable-message.js'
import { type InterceptedEventHead, type InterceptedMessage, Interceptor } from './interceptor.js'
import { InterceptorRejections } from './interceptor-rejections.js'

/** Runs the interceptors and returns the possibly modified message. Throws a `ServerError` if an interceptor rejects it or fails. */
export type InterceptorChain = (message: Buffer, origin: MessageOrigin) => Buffer

/**
 * The interceptor chains that services must run on client messages. A chain is undefined if no interceptor handles that kind of message, so
 * that the common case costs nothing: `interception.event?.(event, call) ?? event`.
 */
export type InterceptorChains = {
  readonly [Kind in
    | 'event'
    | 'snapshot'
    | 'dcbEvent'
    | 'dcbSnapshot'
    | 'command'
    | 'query'
    | 'subscriptionRequest']?: InterceptorChain | undefined
}

export interface InterceptionOptions {
  readonly messageBytesMax: number
  readonly clock: Pick<Clock, 'monotonicMs'>
  readonly log: Logger
  readonly rejections: InterceptorRejections
}

/** Field numbers are from event.proto, command.proto, query.proto and dcb.proto. */
const EVENT = {
  schema: messageSchema('event.Event'),
  content: serializedContentFormat(6, 7),
  refusalCode: 'AXONIQ-3004',
  scanHead: scanEventHead
} as const
const COMMAND = {
  content: serializedContentFormat(4, 5),
  refusalCode: 'AXONIQ-4004',
  scanHead: scanCommand
} as const
const QUERY = {
  content: serializedContentFormat(4, 5),
  refusalCode: 'AXONIQ-5004',
  scanHead: scanQueryRequest
} as const
const DCB_EVENT = {
  schema: messageSchema('event.dcb.Event'),
  content: dcbContentFormat(3, 6),
  refusalCode: 'AXONIQ-3004',
  scanHead: (event: Buffer) => dcbHead(decodeMessage(DcbEvent, event))
} as const
const DCB_SNAPSHOT = {
  schema: messageSchema('event.dcb.Snapshot'),
  content: dcbContentFormat(1, 5),
  refusalCode: 'AXONIQ-3005',
  scanHead: (snapshot: Buffer) => dcbHead(decodeMessage(Snapshot, snapshot))
} as const
const EVENT_FIELDS = { messageIdentifier: 1, aggregateType: 4 }
const SUBSCRIPTION_FIELDS = { instructionId: 0, subscribe: 1, getInitialResult: 3, queryRequest: 3 }
/** Headroom for the envelope that the server wraps around a message before delivering it to a client. */
const ENVELOPE_BYTES = 256
/** Rate-limits the error log, because a buggy interceptor may fail on every message. */
const FAILURE_LOG_INTERVAL_MS = 10_000

/** The dependencies of `createInterceptorChains`. The interceptors are lazy, because their plugins may need the intercepted services. */
export const INTERCEPTION_DEPENDENCIES = {
  interceptors: lazy(all(Interceptor)),
  rejections: InterceptorRejections,
  settings: Settings,
  clock: Clock,
  log: Logger
}

/** Builds the interceptor chains from the interceptors of all plugins. */
export function createInterceptorChains({
  interceptors,
  rejections,
  settings,
  clock,
  log
}: Resolved<typeof INTERCEPTION_DEPENDENCIES>): InterceptorChains {
  return chainInterceptors(interceptors(), {
    rejections,
    messageBytesMax: messageBytesMax(settings),
    clock,
    log: log.child({ logger: 'io.axoniq.axonserver.interceptor' })
  })
}

/** Builds one chain for each kind of message. A chain runs the interceptors in order. Throws if an interceptor has no hook method. */
export function chainInterceptors(
  interceptors: readonly Interceptor[],
  options: InterceptionOptions
): InterceptorChains {
  interceptors.forEach(requireHook)
  const chainFor = <Head>(
    label: string,
    kind: MessageDescriptor<Head>,
    hookOf: (interceptor: Interceptor) => Hook<Head> | undefined
  ) => {
    const steps = interceptors.flatMap(interceptor => {
      const hook = hookOf(interceptor)
      return hook === undefined ? [] : guarded(interceptor.name, label, hook.bind(interceptor), options)
    })
    return steps.length === 0 ? undefined : chain(kind, steps)
  }
  const subscription = chainFor(
    'subscription_query',
    { ...QUERY, refusalCode: 'AXONIQ-5005' },
    ({ query }) => query
  )
  return {
    event: chainFor('event', EVENT, ({ event }) => event),
    snapshot: chainFor('snapshot', { ...EVENT, refusalCode: 'AXONIQ-3005' }, ({ snapshot }) => snapshot),
    dcbEvent: chainFor('event', DCB_EVENT, ({ event }) => event),
    dcbSnapshot: chainFor('snapshot', DCB_SNAPSHOT, ({ snapshot }) => snapshot),
    command: chainFor('command', COMMAND, ({ command }) => command),
    query: chainFor('query', QUERY, ({ query }) => query),
    subscriptionRequest: subscription && inSubscriptionRequest(subscription)
  }
}

/** Rejects an interceptor without hooks: a misspelled method name would otherwise let every message through unchecked. */
function requireHook({ name, event, snapshot, command, query }: Interceptor): void {
  if (!(event || snapshot || command || query))
    throw new Error(`The interceptor ${name} needs a method named event, snapshot, command or query`)
}

type Hook<Head> = (message: InterceptedMessage<Head>) => unknown

function chain<Head>(kind: MessageDescriptor<Head>, steps: readonly Hook<Head>[]): InterceptorChain {
  return (bytes, origin) => {
    const message = new EditableMessage(kind, bytes, origin)
    for (const step of steps) step(message)
    return message.bytes
  }
}

/** Wraps a hook so that its failure rejects the message. Otherwise the server might store data that the hook was meant to remove. */
function guarded<Head>(
  name: string,
  kind: string,
  hook: Hook<Head>,
  { messageBytesMax, clock, log, rejections }: InterceptionOptions
): Hook<Head> {
  let loggedMs = Number.NEGATIVE_INFINITY
  return message => {
    const bytesMax = Math.max(message.bytes.length, messageBytesMax - ENVELOPE_BYTES)
    try {
      requireSynchronous(hook(message))
      if (message.bytes.length > bytesMax)
        message.refuse(
          `The message exceeds ${bytesMax} bytes (axoniq.axonserver.max-message-size) after interceptor ${name} modified it`
        )
    } catch (error) {
      const isRefusal = error instanceof ServerError || error instanceof MalformedMessageError
      rejections.count(name, kind, isRefusal ? 'refused' : 'failed')
      if (isRefusal) throw error
      if (clock.monotonicMs() - loggedMs >= FAILURE_LOG_INTERVAL_MS) {
        loggedMs = clock.monotonicMs()
        log.error(
          { interceptor: name, context: message.context, error },
          'interceptor failed; rejecting the message'
        )
      }
      throw new ServerError('AXONIQ-6100', `The interceptor ${name} failed; see the server log for details`, {
        cause: error
      })
    }
  }
}

function requireSynchronous(result: unknown): void {
  if (!(result instanceof Promise)) return
  // An unhandled rejection would crash the process.
  result.catch(() => {})
  throw new Error('The method returned a promise, but interceptors must be synchronous; remove "async"')
}

/** Intercepts the query in a `SubscriptionQueryRequest`. The request is re-encoded so that it cannot smuggle in a second query. */
function inSubscriptionRequest(intercept: InterceptorChain): InterceptorChain {
  const { instructionId, subscribe, getInitialResult, queryRequest } = SUBSCRIPTION_FIELDS
  return (request, origin) => {
    const { field, start, end } = scanEnvelope(request, instructionId)
    if (field !== subscribe && field !== getInitialResult) return request
    const subscription = request.subarray(start, end)
    const query = readEmbeddedMessage(subscription, queryRequest)
    if (query === undefined) return wrapMessage(field, subscription)
    return wrapMessage(field, withEmbeddedMessage(subscription, queryRequest, intercept(query, origin)))
  }
}

function scanEventHead(event: Buffer): InterceptedEventHead {
  const { aggregateIdentifier, sequenceNumber, timestampMs } = scanEvent(event)
  return {
    messageIdentifier: readStringField(event, EVENT_FIELDS.messageIdentifier),
    aggregateType: readStringField(event, EVENT_FIELDS.aggregateType),
    aggregateIdentifier,
    sequenceNumber,
    timestampMs
  }
}

/** Returns the header fields of a DCB event or snapshot. Neither belongs to an aggregate. */
function dcbHead({
  identifier = '',
  timestamp
}: {
  identifier?: string
  timestamp: number
}): InterceptedEventHead {
  return {
    messageIdentifier: identifier,
    aggregateType: '',
    aggregateIdentifier: '',
    sequenceNumber: 0,
    timestampMs: timestamp
  }
}
