import {
  type ChannelCredentials,
  Client,
  type ClientDuplexStream,
  type ClientReadableStream,
  type ClientWritableStream,
  credentials,
  Metadata
} from '@grpc/grpc-js'

const bytes = (message: Buffer) => message

/** Client credentials that a server may require. */
export interface Credentials {
  readonly channel?: ChannelCredentials | undefined
  readonly token?: string | undefined
}

/** A gRPC client that sends and receives raw encoded messages. */
export class BytesClient {
  readonly #client: Client
  readonly #metadata = new Metadata()

  constructor(address: string, context?: string, { channel, token }: Credentials = {}) {
    if (token !== undefined) this.#metadata.set('AxonIQ-Access-Token', token)
    if (context !== undefined) this.#metadata.set('AxonIQ-Context', context)
    this.#client = new Client(address, channel ?? credentials.createInsecure(), {
      'grpc.use_local_subchannel_pool': 1,
      'grpc.max_receive_message_length': -1
    })
  }

  unary(path: string, request: Buffer): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      this.#client.makeUnaryRequest(path, bytes, bytes, request, this.#metadata, (error, reply) =>
        error ? reject(error) : resolve(reply!)
      )
    })
  }

  clientStream(
    path: string,
    onReply: (error: Error | null, reply?: Buffer) => void
  ): ClientWritableStream<Buffer> {
    return this.#client.makeClientStreamRequest<Buffer, Buffer>(path, bytes, bytes, this.#metadata, onReply)
  }

  serverStream(path: string, request: Buffer): ClientReadableStream<Buffer> {
    return this.#client.makeServerStreamRequest(path, bytes, bytes, request, this.#metadata)
  }

  duplex(path: string): ClientDuplexStream<Buffer, Buffer> {
    return this.#client.makeBidiStreamRequest(path, bytes, bytes, this.#metadata)
  }

  close(): void {
    this.#client.close()
  }
}
