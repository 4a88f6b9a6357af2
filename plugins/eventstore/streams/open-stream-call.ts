import { type Consumer, type ContextStore, streamFeature } from '../../../src/eventstore/index.js'
import { type Open, StreamRequest } from '../../../src/wire/generated/persistent-streams.js'
import type { StreamCall, StreamListener } from '../../../src/wire/grpc/index.js'
import { admit, requestDecoder, ServerError } from '../../../src/wire/index.js'
import { StreamMemory } from '../stream-memory.js'

const decodeStreamRequest = requestDecoder('streams.StreamRequest', StreamRequest)

/** Serves PersistentStreamService.OpenStream. The first request joins a stream, and later requests refer to leased segments. */
export class OpenStreamCall implements StreamListener {
  readonly #memory: StreamMemory
  #joining: Promise<void> | undefined
  #consumer: Consumer | undefined
  #isClosed = false

  constructor(
    private readonly call: StreamCall,
    private readonly store: ContextStore
  ) {
    this.#memory = new StreamMemory(call, () => this.#consumer?.resume())
  }

  onMessage(message: Buffer): void {
    try {
      // The first request is retained for as long as the client waits to join. Decoding can double its size.
      if (this.#joining === undefined) admit(this.call.memory, 2 * message.length)
      this.#handle(decodeStreamRequest(message))
    } catch (error) {
      this.#end(error)
    }
  }

  onHalfClose(): void {
    void Promise.resolve(this.#joining).then(() => this.#consumer?.finish() ?? this.call.end())
  }

  onCancel(): void {
    this.#isClosed = true
    this.#consumer?.disconnect()
    this.#memory.close()
  }

  onDrain(): void {
    this.#consumer?.resume()
  }

  #handle({ request }: StreamRequest): void {
    if ((request?.$case === 'open') !== (this.#joining === undefined))
      throw new ServerError(
        'AXONIQ-2311',
        'The first request on a persistent stream must be "open", and it may be sent only once'
      )
    const consumer = this.#consumer
    if (request?.$case === 'open') this.#joining = this.#join(request.value).catch(error => this.#end(error))
    else if (request?.$case === 'requests')
      consumer?.addPermits(request.value.segment, request.value.requests)
    else if (request?.$case === 'acknowledgeProgress')
      consumer?.acknowledge(request.value.segment, request.value.position)
    else if (request?.$case === 'error') consumer?.reportError(request.value.segment, request.value.error)
  }

  async #join({ streamId, clientId, initializationProperties }: Open): Promise<void> {
    const streams = this.store.feature(streamFeature)
    const client = { caller: this.call.rights.identity.id, memory: this.call.memory }
    if (initializationProperties === undefined) await streams.ready()
    else await streams.create(streamId, initializationProperties, client)
    if (this.#isClosed) return
    this.#consumer = streams.deliveries.join(streamId, clientId, {
      ...client,
      send: signal => this.call.write(signal),
      hasCapacityFor: bytes => this.#memory.hasCapacityFor(bytes),
      batchSent: () => this.#memory.batchSent(),
      end: error => this.#end(error)
    })
  }

  #end(error: unknown): void {
    this.onCancel()
    if (error === undefined) this.call.end()
    else this.call.fail(error)
  }
}
