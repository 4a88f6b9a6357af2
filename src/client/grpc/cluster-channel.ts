import { rpcs } from '../../wire/generated/rpcs.js'
import { Call } from '../calls/call.js'
import { isTransient } from '../calls/retry.js'
import { abortable, within } from '../calls/waiting.js'
import type { Channel, ChannelCall, ChannelListener } from '../channel.js'
import { ClosedError, ConnectionError, reasonOf } from '../errors.js'
import { type ConnectionOptions, NodeConnection } from './node-connection.js'
import { identify, PlatformStream } from './platform-stream.js'

/** How long a node may take to accept a connection and respond. */
const NODE_TIMEOUT_MS = 5_000
/** After all servers have failed, calls fail at once for this long, so that many retrying calls do not cause a flood of connections. */
const SEARCH_INTERVAL_MS = 200

/** Sends calls to the node that the cluster assigns to the client. When that node is lost, the next call finds another. */
export class ClusterChannel implements Channel {
  readonly #closed = new AbortController()
  /** Includes the streams of the nodes that the client is still leaving. */
  readonly #platformStreams = new Set<PlatformStream>()
  #current: NodeConnection | undefined
  #search: Promise<NodeConnection> | undefined
  #searchExpiresMs = 0

  constructor(
    private readonly servers: readonly string[],
    private readonly options: ConnectionOptions
  ) {}

  async open(path: string, listener: ChannelListener): Promise<ChannelCall> {
    return (this.#current?.isUsable ? this.#current : await this.connection()).open(path, listener)
  }

  /** Finds a node. Concurrent callers share one search, which tries each server once. */
  connection(): Promise<NodeConnection> {
    const { clock } = this.options.client
    if (this.#search !== undefined && clock.monotonicMs() < this.#searchExpiresMs) return this.#search
    this.#searchExpiresMs = Number.POSITIVE_INFINITY
    this.#search = this.#findNode()
    this.#search.then(
      connection => {
        this.#current = connection
        this.#search = undefined
      },
      () => {
        this.#searchExpiresMs = clock.monotonicMs() + SEARCH_INTERVAL_MS
      }
    )
    return this.#search
  }

  async close(): Promise<void> {
    this.#closed.abort(new ClosedError())
    await this.#search?.catch(() => {})
    await Promise.all(Array.from(this.#platformStreams, stream => stream.leave()))
  }

  /** Tries the servers in random order, and the node that was just lost last. */
  async #findNode(): Promise<NodeConnection> {
    const { random } = this.options.client
    const ranked = this.servers.map(address => ({
      address,
      rank: address === this.#current?.address ? 1 : random()
    }))
    const errors: unknown[] = []
    for (const { address } of ranked.sort((one, other) => one.rank - other.rank)) {
      try {
        return await this.#joinThrough(address)
      } catch (error) {
        errors.push(error)
      }
    }
    // A refusal, such as a wrong token, says more than a node that is down.
    throw (
      errors.find(error => !isTransient(error)) ??
      new ConnectionError(`No node is available. ${errors.map(reasonOf).join('; ')}`, {
        cause: errors.at(-1)
      })
    )
  }

  /** Asks a server which node to use. Stays with that server if the node is unreachable, as it is behind a port mapping. */
  async #joinThrough(address: string): Promise<NodeConnection> {
    const asked = new NodeConnection(address, this.options)
    const { primary, sameConnection } = await this.#attempt(asked, async () => {
      const call = await Call.open(asked, rpcs.PlatformService.GetPlatformServer)
      call.write(identify(this.options))
      return call.response()
    })
    if (this.options.isDirect || sameConnection || primary === undefined) return this.#join(asked)
    const host = /^[^[].*:|^:/.test(primary.hostName) ? `[${primary.hostName}]` : primary.hostName
    try {
      const assigned = await this.#join(new NodeConnection(`${host}:${primary.grpcPort}`, this.options))
      asked.close()
      return assigned
    } catch {
      return this.#join(asked)
    }
  }

  async #join(connection: NodeConnection): Promise<NodeConnection> {
    const stream = await this.#attempt(connection, () => PlatformStream.open(connection, this.options))
    this.#platformStreams.add(stream)
    void stream.closed.then(() => this.#platformStreams.delete(stream))
    return connection
  }

  /** Runs one step of connecting, and closes the connection if it fails or takes too long. */
  async #attempt<T>(connection: NodeConnection, step: () => Promise<T>): Promise<T> {
    const { signal } = this.#closed
    try {
      signal.throwIfAborted()
      const result = await within(this.options.client.clock, NODE_TIMEOUT_MS, abortable(step(), [signal]))
      if (result !== undefined) return result
      throw new ConnectionError(`${connection.address} did not respond within ${NODE_TIMEOUT_MS} ms`)
    } catch (error) {
      connection.close()
      throw error
    }
  }
}
