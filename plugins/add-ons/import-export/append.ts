import { responsesOf } from '../../../src/cli/commands/admin/grpc-connection.js'
import { MyelinError, rpcs } from '../../../src/client/index.js'
import { ClassicTag, encodeInt64Fields, FieldWriter, LastFields } from '../../../src/wire/index.js'
import { CallError, type Connection, isRefusal } from './connection.js'
import { BATCH_BYTES_MAX, encodeTaggedEvent, type LogEvent } from './event-log.js'

/** Protobuf tags of `AppendAtRequest` (event-import.proto), and of `AppendEventsRequest` and its response (dcb.proto). */
const RequestTag = { firstToken: 8, condition: 10, event: 18 } as const
const FIRST_SEQUENCE_TAG = 8

/** Events that one call can append, in encoded form. */
export interface Transaction {
  readonly firstToken: number
  readonly api: LogEvent['api']
  readonly messages: readonly Buffer[]
  /** See `isNumberedByToken`. */
  readonly areNumberedByToken: boolean | undefined
}

/** Takes as many events from `start` on as can be appended together. */
export function takeTransaction(events: readonly LogEvent[], start: number, eventsMax: number): Transaction {
  const { token: firstToken, api } = events[start]!
  const messages: Buffer[] = []
  let bytes = 0
  let areNumberedByToken: boolean | undefined
  for (let i = start; messages.length < eventsMax && events[i]?.api === api; i++) {
    const event = events[i]!
    const message = api === 'dcb' ? encodeTaggedEvent(event) : event.bytes
    const own = isNumberedByToken(event)
    bytes += message.length
    if (i > start && (bytes > BATCH_BYTES_MAX || (own ?? areNumberedByToken) !== (areNumberedByToken ?? own)))
      break
    areNumberedByToken ??= own
    messages.push(message)
  }
  return { firstToken, api, messages, areNumberedByToken }
}

/** Appends transactions to the target, conditionally if the server supports that. */
export class Appender {
  #hasAppendAt = true

  constructor(
    private readonly target: Connection,
    private readonly warn: (text: string) => void
  ) {}

  /** Rejects with a `CallError` if the server refuses the transaction. */
  async append(transaction: Transaction): Promise<void> {
    const { target } = this
    if (transaction.api === 'dcb') return appendAt(target, transaction)
    if (this.#hasAppendAt) {
      try {
        return await appendAt(target, transaction)
      } catch (error) {
        if (!isRefusal(error) || error.cause.code !== 'AXONIQ-1002') throw error
      }
      this.#hasAppendAt = false
      this.warn(
        `Warning: ${target.name} is not served by Myelin, so appends cannot be conditional. Nothing else may write to it. If this command is interrupted, wait a minute before you run it again, so that its last append can finish.`
      )
    }
    await appendUnconditionally(target, transaction)
  }
}

/** Uses only calls that Axon Server has. Nothing is retried, because the first attempt may yet be stored. */
async function appendUnconditionally(
  target: Connection,
  { firstToken, messages, areNumberedByToken }: Transaction
): Promise<void> {
  if (areNumberedByToken === false)
    throw new Error(
      `The events from token ${firstToken} on predate the conversion to DCB, and would lose their sequence numbers in ${target.name}. Import them into Myelin`
    )
  try {
    // Sequence numbers that are tokens have gaps, which one transaction may not have.
    for (const events of areNumberedByToken ? messages.map(message => [message]) : [messages])
      await responsesOf(
        target.client.call(rpcs.EventStore.AppendEvent.path, events, { signal: target.signal })
      )
  } catch (error) {
    throw error instanceof MyelinError ? new CallError(target.name, error) : error
  }
}

/** Appends a transaction if its first event gets its token, and rejects with a `CallError` otherwise. Repeating it never stores it twice. */
async function appendAt(target: Connection, { firstToken, api, messages }: Transaction): Promise<void> {
  const request = new FieldWriter(messages.reduce((sum, { length }) => sum + length + 8, 32))
  if (api === 'aggregate') request.head(RequestTag.firstToken, firstToken)
  // A condition without criteria fails if any event is at or after its marker.
  else request.field(RequestTag.condition, encodeInt64Fields([firstToken]))
  for (const message of messages) request.field(RequestTag.event, message)
  const rpc = api === 'aggregate' ? rpcs.EventImport.AppendAt : rpcs.DcbEventStore.Append
  const [response] = await target.listEncoded(rpc, request.finish())
  if (api === 'dcb' && new LastFields(response!).int64(FIRST_SEQUENCE_TAG) !== firstToken)
    throw shrunkError(target.name)
}

export function shrunkError(target: string): Error {
  return new Error(
    `Events that were already copied have disappeared from ${target}. It may have been deleted or restored during the import. Run the command again, which compares both sides before it writes`
  )
}

/**
 * In a DCB context, an aggregate's sequence numbers are consecutive up to the conversion, and equal the tokens afterwards. The target
 * stores a transaction in one of the two ways. Returns undefined if the event fits both.
 */
function isNumberedByToken({ token, api, bytes, tags }: LogEvent): boolean | undefined {
  if (tags === undefined || api === 'dcb') return undefined
  const fields = new LastFields(bytes)
  return fields.bytes(ClassicTag.type).length === 0 ? undefined : fields.int64(ClassicTag.sequence) === token
}
