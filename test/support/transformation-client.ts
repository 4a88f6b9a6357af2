import { Readable, type Writable } from 'node:stream'
import { Client, credentials, Metadata } from '@grpc/grpc-js'
import {
  ApplyTransformationRequest,
  StartTransformationRequest,
  Transformation,
  TransformationId
} from '../../src/wire/generated/event.js'
import {
  decodeMessage,
  encodeInt64Fields,
  encodeMessage,
  eventWithToken,
  wrapMessage
} from '../../src/wire/index.js'

const PACKAGE = '/io.axoniq.axonserver.grpc.event'
const DEADLINE_MS = 600_000
const bytes = (message: Buffer) => message

export interface Replacement {
  readonly sequence: number
  readonly token: number
  readonly event: Buffer
}

/** A gRPC client that transforms the events of a context on a running server. */
export class TransformationClient {
  readonly #client: Client
  readonly #metadata = new Metadata()

  constructor(address: string, context = 'default') {
    this.#metadata.set('AxonIQ-Context', context)
    this.#client = new Client(address, credentials.createInsecure(), {
      'grpc.use_local_subchannel_pool': 1,
      'grpc.max_reconnect_backoff_ms': 1000
    })
  }

  async start(description: string): Promise<string> {
    const [response] = await this.call('StartTransformation', [
      encodeMessage(StartTransformationRequest, { description })
    ])
    return decodeMessage(TransformationId, response!).id
  }

  async newest(): Promise<Transformation | undefined> {
    const [first] = await this.call('Transformations')
    return first && decodeMessage(Transformation, first)
  }

  /** Sends replacement events, and resolves with the number of acknowledgements. */
  async replace(id: string, replacements: Iterable<Replacement>): Promise<number> {
    const idField = wrapMessage(1, encodeMessage(TransformationId, { id }))
    function* requests() {
      for (const { sequence, token, event } of replacements)
        yield Buffer.concat([
          idField,
          encodeInt64Fields([sequence], 2),
          wrapMessage(3, eventWithToken(token, event))
        ])
    }
    return (await this.call('TransformEvents', requests())).length
  }

  async apply(id: string, lastSequence: number): Promise<void> {
    await this.call('ApplyTransformation', [
      encodeMessage(ApplyTransformationRequest, { transformationId: { id }, lastSequence })
    ])
  }

  /** Sends the requests as fast as the server accepts them, and resolves with all responses. */
  call(
    method: string,
    requests: Iterable<Buffer> = [Buffer.alloc(0)],
    service = 'EventTransformationService'
  ): Promise<Buffer[]> {
    const call = this.#open(`${service}/${method}`)
    const responses: Buffer[] = []
    Readable.from(requests).pipe(call as Writable)
    return new Promise((resolve, reject) =>
      call
        .on('data', response => responses.push(response))
        .on('error', reject)
        .on('end', () => resolve(responses))
    )
  }

  /** Calls `visit` with each of the first `count` messages of ListEvents, which are encoded `EventWithToken`s. */
  read(count: number, visit: (message: Buffer, token: number) => void): Promise<void> {
    const call = this.#open('EventStore/ListEvents')
    call.write(encodeInt64Fields([0, count]))
    let token = 0
    return new Promise<void>((resolve, reject) => {
      call.on('error', reject).on('end', () => reject(new Error(`the stream ended at ${token}`)))
      call.on('data', message => {
        visit(message, token)
        if (++token === count) resolve()
      })
    }).finally(() => call.cancel())
  }

  close(): void {
    this.#client.close()
  }

  #open(method: string) {
    return this.#client.makeBidiStreamRequest<Buffer, Buffer>(
      `${PACKAGE}.${method}`,
      bytes,
      bytes,
      this.#metadata,
      {
        deadline: Date.now() + DEADLINE_MS
      }
    )
  }
}
