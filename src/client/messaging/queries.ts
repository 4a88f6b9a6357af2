import { ProcessingKey } from '../../wire/generated/common.js'
import type { QueryRequest, SubscriptionQuery } from '../../wire/generated/query.js'
import { rpcs } from '../../wire/generated/rpcs.js'
import type { HandleOptions, Handler, QueryOptions, QueryRegistration } from '../api.js'
import { Permits } from '../calls/permits.js'
import { EndlessRetry, failOnMove, isTransient, resuming, TimedRetry } from '../calls/retry.js'
import type { Session } from '../calls/session.js'
import type { HeldMemory } from '../channel.js'
import { checkInteger, checkName, checkOptions } from '../check.js'
import { ConnectionError, HandlerError, hasCode, MyelinError } from '../errors.js'
import { encodeData, heldBytesOf, toEnvelope, toMetaData, toReply, toValue } from '../messages.js'
import { sending } from '../middleware/chain.js'
import type { Message, Metadata, Reply, Update } from '../types.js'
import { QUERY_TIMEOUT_MS, QueryHandlers } from './query-handlers.js'
import { DEFAULT_RESULT_TYPE, errorIn } from './replies.js'

/** The server does not buffer updates: it ends a subscription query whose permits have run out. */
const UPDATE_PERMITS = 4096
/** The limit on the memory of the updates that are waiting for the initial result. */
const PENDING_BYTES_MAX = 32 * 1024 * 1024
const RESPONSE_TYPE = 'org.axonframework.messaging.responsetypes.InstanceResponseType'

/** Implements `Queries`, which documents the methods. */
export class QueriesClient {
  readonly #handlers: QueryHandlers

  constructor(private readonly session: Session) {
    this.#handlers = new QueryHandlers(session)
  }

  query(
    message: Message,
    options: QueryOptions & { readonly streaming?: boolean } = {}
  ): AsyncIterable<Reply> {
    const { session } = this
    const { registry } = this.#handlers
    const { signal, streaming = false } = checkOptions(options, 'resultType', 'position', 'streaming')
    const nextRequest = this.#prepare(message, options, streaming)
    return this.#results(message, metadata => {
      let hasResult = false
      // A query changes nothing, so it can be repeated, but only until that would repeat a result.
      const isRetryable = (error: unknown) => !hasResult && isInterruption(error)
      return resuming(new TimedRetry(session, signal, isRetryable), async function* () {
        const call = await session.open(rpcs.QueryService.Query, signal)
        await registry.ready(message.type, signal)
        call.write(nextRequest(metadata))
        call.end()
        for await (const response of call) {
          const error = errorIn(response)
          if (error !== undefined) throw error
          hasResult = true
          yield toReply(response)
        }
      })
    })
  }

  async first(message: Message, options: QueryOptions = {}): Promise<Reply> {
    const results = this.query(message, checkOptions(options, 'resultType', 'position'))
    const takeFirst = async () => {
      for await (const reply of results) return reply
      throw new HandlerError(`The query ${message.type} had no result`, { code: 'AXONIQ-5001' })
    }
    return this.session.track(takeFirst())
  }

  subscribe(message: Message, options: QueryOptions = {}): AsyncIterable<Update> {
    const { signal } = checkOptions(options, 'resultType', 'position')
    const nextRequest = this.#prepare(message, options, false)
    return this.#results(message, metadata => {
      let hasResult = false
      // After a failover, the subscriber may be back before the handler.
      const isRetryable = (error: unknown) =>
        isInterruption(error) || (hasResult && hasCode(error, 'AXONIQ-5000'))
      const onResult = () => {
        hasResult = true
      }
      return resuming(new EndlessRetry(this.session, signal, isRetryable), () =>
        this.#follow(nextRequest(metadata), signal, onResult)
      )
    })
  }

  handle(type: string, handler: Handler, options: HandleOptions = {}): Promise<QueryRegistration> {
    return this.#handlers.register(type, handler, options)
  }

  /** Sends the query for each iteration. The middleware ends with the first result, because the others may take for ever. */
  #results<Result>(
    message: Message,
    send: (metadata?: Metadata) => AsyncGenerator<Result>
  ): AsyncIterable<Result> {
    const { session } = this
    return {
      async *[Symbol.asyncIterator]() {
        let results: AsyncGenerator<Result> | undefined
        try {
          const first = await sending(session, 'query', [message], async ([sent]) => {
            results = send(sent!.metadata)
            return (await results.next()).value
          })
          if (first !== undefined) yield first
          yield* results ?? []
        } finally {
          await results?.return(undefined)
        }
      }
    }
  }

  /** Runs one Subscription call. It subscribes before it asks for the initial result, so that no update falls between the two. */
  async *#follow(
    queryRequest: QueryRequest,
    signal: AbortSignal | undefined,
    onResult: () => void
  ): AsyncGenerator<Update> {
    const call = failOnMove(await this.session.open(rpcs.QueryService.Subscription, signal))
    await this.#handlers.registry.ready(queryRequest.query, signal)
    const subscription: SubscriptionQuery = {
      subscriptionIdentifier: queryRequest.messageIdentifier,
      numberOfPermits: 0,
      queryRequest,
      updateResponseType: queryRequest.responseType
    }
    const permits = new Permits(UPDATE_PERMITS, numberOfPermits =>
      call.write({
        request: {
          $case: 'flowControl',
          value: { ...subscription, queryRequest: undefined, numberOfPermits }
        }
      })
    )
    call.write({ request: { $case: 'subscribe', value: subscription } })
    call.write({ request: { $case: 'getInitialResult', value: subscription } })
    // Updates that overtake the initial result wait for it, and keep their permits meanwhile.
    const pending: Update[] = []
    let hasInitial = false
    let isComplete = false
    let pendingBytes = 0
    let pendingMemory: HeldMemory | undefined
    try {
      for await (const { response } of call) {
        permits.received()
        if (response?.$case === 'complete') isComplete = true
        else if (response === undefined || (response.$case === 'initialResult' && hasInitial))
          permits.processed()
        else {
          const error = errorIn(response.value)
          if (error !== undefined) throw error
          if (response.$case === 'completeExceptionally')
            throw new HandlerError('The subscription query failed')
          const update = Object.assign(toReply(response.value), {
            isInitial: response.$case === 'initialResult'
          })
          if (update.isInitial) pending.unshift(update)
          else pending.push(update)
          hasInitial ||= update.isInitial
          const bytes = hasInitial ? 0 : heldBytesOf(call.responseBytes, response.value)
          pendingBytes += bytes
          if (pendingBytes > PENDING_BYTES_MAX)
            throw new MyelinError(
              'AXONIQ-1900',
              'More than 32 MiB of updates arrived before the initial result'
            )
          if (bytes > 0) pendingMemory = this.session.hold(bytes, pendingMemory)
        }
        if (!hasInitial) continue
        onResult()
        permits.processed(pending.length)
        yield* pending.splice(0)
        pendingMemory?.close()
        if (isComplete) return
      }
    } finally {
      pendingMemory?.close()
    }
    throw new ConnectionError('The server ended the subscription query')
  }

  /** Checks a query, and returns a function that creates the request for each attempt. */
  #prepare(
    message: Message,
    options: QueryOptions,
    isStreaming: boolean
  ): (metadata?: Metadata) => QueryRequest {
    // A streaming query always names a result type. Only Axon Framework 5.0 omits it, so our Java connector would assume that caller, and
    // answer with strings that are not JSON.
    const { resultType = isStreaming ? DEFAULT_RESULT_TYPE : undefined, position } = options
    const { clientId, name: componentName, randomId } = this.session.options
    const instruction = (key: ProcessingKey, value: unknown) => ({ key, value: toValue('streaming', value) })
    const request: QueryRequest = {
      ...toEnvelope(this.session, 'query', message),
      query: message.type,
      clientId,
      componentName,
      responseType:
        resultType === undefined
          ? undefined
          : {
              type: RESPONSE_TYPE,
              revision: '',
              data: encodeData('resultType', { expectedResponseType: checkName('resultType', resultType) })
            },
      processingInstructions: [
        instruction(ProcessingKey.NR_OF_RESULTS, 1),
        instruction(ProcessingKey.TIMEOUT, QUERY_TIMEOUT_MS),
        instruction(ProcessingKey.CLIENT_SUPPORTS_STREAMING, isStreaming)
      ]
    }
    if (position !== undefined)
      request.metaData['myelin-position'] = toValue('position', checkInteger('position', position))
    let attempts = 0
    return (metadata = {}) => ({
      ...request,
      metaData: { ...toMetaData('query', metadata), ...request.metaData },
      // The server may not have noticed yet that the previous attempt has ended, and would refuse its id as a duplicate.
      messageIdentifier: attempts++ === 0 ? request.messageIdentifier : randomId()
    })
  }
}

/** AXONIQ-4001 means that the connection to the handler was lost. */
function isInterruption(error: unknown): boolean {
  return isTransient(error) || hasCode(error, 'AXONIQ-4001')
}
