import { QueryFlowControl } from '../../wire/generated/query.js'
import { encodeMessage, withProcessingInstructions, wrapMessage } from '../../wire/index.js'
import type { QueryHandler, QueuedInstruction } from './query-handler.js'

/** query.proto, `QueryProviderInbound`. */
const FIELDS = { query: 2, queryCancel: 5, queryFlowControl: 6 }
/** query.proto, `QueryReference.request_id` and `QueryFlowControl.query_reference`. */
const REQUEST_ID_FIELD = 1
const QUERY_REFERENCE_FIELD = 1

/**
 * Cancellations and flow control of a query go before everything else that waits. They are offered only after their query was
 * sent, so they cannot overtake it.
 */
export const INSTRUCTION_PRIORITY = Number.POSITIVE_INFINITY

/** Responses that every handler may send at first. Later it may send `LATER_GRANT` more whenever that many were passed on. */
export const FIRST_GRANT = 32
export const LATER_GRANT = 24

/** A `QueryRequest` as a handler gets it, with the remaining time as its timeout. */
export function queryMessage(request: Buffer, remainingMs: number, serverSupportsStreaming: boolean): Buffer {
  const timeoutMs = Math.max(1, Math.round(remainingMs))
  return wrapMessage(
    FIELDS.query,
    withProcessingInstructions(request, { timeoutMs, serverSupportsStreaming })
  )
}

export class CancelInstruction implements QueuedInstruction {
  constructor(
    readonly handler: QueryHandler,
    private readonly requestId: string
  ) {}

  isObsolete(): boolean {
    return false
  }

  toMessage(): Buffer {
    return wrapMessage(FIELDS.queryCancel, reference(this.requestId))
  }

  sent(): void {}
}

/** Lets a handler send more responses. Permits that are granted while this instruction waits are added to it. */
export class FlowControlInstruction implements QueuedInstruction {
  isWaiting = false
  permits = 0

  constructor(
    readonly handler: QueryHandler,
    private readonly requestId: string
  ) {}

  isObsolete(): boolean {
    return this.permits === 0
  }

  toMessage(): Buffer {
    const permits = permitsOnly(this.permits)
    this.permits = 0
    this.isWaiting = false
    const flowControl = Buffer.concat([
      wrapMessage(QUERY_REFERENCE_FIELD, reference(this.requestId)),
      permits
    ])
    return wrapMessage(FIELDS.queryFlowControl, flowControl)
  }

  sent(): void {}
}

function reference(requestId: string): Buffer {
  return wrapMessage(REQUEST_ID_FIELD, Buffer.from(requestId))
}

/** Encoded once, because nearly every query needs only these two numbers. */
const ENCODED_PERMITS = new Map([FIRST_GRANT, LATER_GRANT].map(permits => [permits, encodePermits(permits)]))

function permitsOnly(permits: number): Buffer {
  return ENCODED_PERMITS.get(permits) ?? encodePermits(permits)
}

function encodePermits(permits: number): Buffer {
  return encodeMessage(QueryFlowControl, { queryReference: undefined, permits })
}
