/** OpenTelemetry spans, after the semantic conventions for messaging. The trace context travels in metadata, as in Axon Framework. */
import { types } from 'node:util'
import type * as Api from '@opentelemetry/api'
import { ConflictError, Rejection, reasonOf } from '../errors.js'
import type { Message, Metadata, Middleware } from '../types.js'

/**
 * The keys under which all 1.x copies of `@opentelemetry/api` share the registered SDK, and a context's span. Unlike an optional import,
 * reading them works alike in ES modules, CommonJS, test runners and bundles.
 */
const REGISTRY = Symbol.for('opentelemetry.js.api.1')
const SPAN = Symbol.for('OpenTelemetry Context Key SPAN')
const SpanKind = { client: 2, producer: 3, consumer: 4 } as const
const STATUS_ERROR = 2
/** Events are kept for good, so they get no baggage, which may hold personal data. */
const STORED_KEYS = ['traceparent', 'tracestate']
/** An older event starts a trace with a link to its own, so that a rebuild does not add spans to every past trace. */
const SAME_TRACE_MS_MAX = 3_600_000
const ROOT = contextOf({})

const getter: Api.TextMapGetter<Metadata> = {
  keys: Object.keys,
  get: (metadata, key) => (typeof metadata[key] === 'string' ? metadata[key] : undefined)
}

interface Sdk {
  readonly trace?: Api.TracerProvider
  readonly context?: Api.ContextManager
  readonly propagation?: Api.TextMapPropagator
}

/** Does nothing until the application registers an SDK. */
export const tracing: Middleware = {
  send({ kind, messages }, next) {
    const sdk = registered()
    if (sdk?.trace === undefined) return next()
    const isStored = kind === 'append' || kind === 'schedule'
    const parent = sdk.context?.active() ?? ROOT
    const { name, attributes } = describe('send', kind === 'command' ? 'dispatch' : kind, messages)
    const options = { kind: isStored ? SpanKind.producer : SpanKind.client, attributes }
    return sdk.trace.getTracer('myelin-client').startActiveSpan(name, options, parent, span => {
      const metadata: Record<string, string> = {}
      sdk.propagation?.inject(parent.setValue(SPAN, span), metadata, {
        set(_carrier, key, value) {
          if (!isStored || STORED_KEYS.includes(key)) metadata[key] = value
        }
      })
      return endAfter(span, next(metadata))
    })
  },

  handle({ kind, message, consumer }, next) {
    const sdk = registered()
    if (sdk?.trace === undefined) return next()
    const parent = sdk.propagation?.extract(ROOT, message.metadata, getter) ?? ROOT
    const sender = parent.getValue(SPAN) as Api.Span | undefined
    const { name, attributes } = describe('process', 'process', [message])
    const options = {
      kind: SpanKind.consumer,
      attributes: { ...attributes, 'messaging.consumer.group.name': consumer },
      root: kind === 'event' && Date.now() - message.timestamp > SAME_TRACE_MS_MAX,
      links: sender === undefined ? [] : [{ context: sender.spanContext() }]
    }
    return sdk.trace
      .getTracer('myelin-client')
      .startActiveSpan(name, options, parent, span => endAfter(span, next()))
  }
}

export function withoutTrace<Result>(task: () => Result): Result {
  const manager = registered()?.context
  return manager === undefined ? task() : manager.with(ROOT, task)
}

function registered(): Sdk | undefined {
  return (globalThis as { [REGISTRY]?: Sdk })[REGISTRY]
}

/** Returns the name and the attributes of a span. A message's type serves as its destination, because it is routed by that. */
function describe(type: 'send' | 'process', operation: string, messages: readonly Message[]) {
  const [first] = messages
  const destination = messages.every(message => message.type === first?.type) ? first?.type : undefined
  return {
    name: destination === undefined ? operation : `${operation} ${destination}`,
    attributes: {
      'messaging.system': 'myelin',
      'messaging.operation.type': type,
      'messaging.operation.name': operation,
      'messaging.destination.name': destination,
      ...(messages.length > 1
        ? { 'messaging.batch.message_count': messages.length }
        : { 'messaging.message.id': first?.id })
    }
  }
}

async function endAfter<Result>(span: Api.Span, task: Promise<Result>): Promise<Result> {
  try {
    return await task
  } catch (error) {
    if (error instanceof Rejection) span.setAttribute('myelin.rejection.code', error.code)
    else if (error instanceof ConflictError) span.setAttribute('myelin.conflict', true)
    else {
      span.setAttribute('error.type', types.isNativeError(error) ? error.name : '_OTHER')
      span.setStatus({ code: STATUS_ERROR, message: reasonOf(error) })
      span.recordException(types.isNativeError(error) ? error : reasonOf(error))
    }
    throw error
  } finally {
    span.end()
  }
}

function contextOf(values: Readonly<Record<symbol, unknown>>): Api.Context {
  return {
    getValue: key => values[key],
    setValue: (key, value) => contextOf({ ...values, [key]: value }),
    deleteValue: key => contextOf({ ...values, [key]: undefined })
  }
}
