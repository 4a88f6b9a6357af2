import type { PlatformInfo } from '../../wire/generated/control.js'
import { rpcs } from '../../wire/generated/rpcs.js'
import { Call } from '../calls/call.js'
import { isTransient } from '../calls/retry.js'
import { abortable, sleep, within } from '../calls/waiting.js'
import type { Channel, ChannelCall, ChannelListener } from '../channel.js'
import { ClosedError, ConnectionError, hasCode, reasonOf } from '../errors.js'
import { type ConnectionOptions, NodeConnection } from './node-connection.js'
import { identify, PlatformStream } from './platform-stream.js'

/** How long a node may take to accept a connection and respond. */
const NODE_TIMEOUT_MS = 5_000
/** How long the search waits for one server before it also asks the next. */
const HEAD_START_MS = 500
/** A node that has no leader refuses a client this often, so that it tries the other nodes first. */
const REFUSALS_MAX = 3
/** How long the search waits before it asks such a node again, if other servers have yet to respond. */
const REFUSAL_PAUSE_MS = 1_000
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

  /** Finds a node. Concurrent callers share one search, which tries each server. */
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

  /** Tries the servers in random order, and the node that was just lost last. A server that is silent does not hold up the others. */
  async #findNode(): Promise<NodeConnection> {
    const { random, clock } = this.options.client
    const ranked = this.servers.map(address => ({
      address,
      rank: address === this.#current?.address ? 1 : random()
    }))
    const errors: unknown[] = []
    const waiting = ranked.sort((one, other) => one.rank - other.rank).map(({ address }) => address)
    const answers = new Map<NodeConnection, Promise<PlatformInfo>>()
    let repeats = REFUSALS_MAX * this.servers.length
    const searching = new AbortController()
    while (waiting.length + answers.size > 0) {
      if (waiting.length > 0) {
        const next = new NodeConnection(waiting.shift()!, this.options)
        answers.set(next, this.#ask(next))
      }
      const first = firstSettled(answers)
      const asked = await (waiting.length > 0 ? within(clock, HEAD_START_MS, first) : first)
      if (asked === undefined) continue
      try {
        const joined = await this.#joinThrough(asked, await answers.get(asked)!)
        searching.abort()
        for (const other of answers.keys()) if (other !== asked) other.close()
        return joined
      } catch (error) {
        answers.delete(asked)
        asked.close()
        if (isRefusedForNow(error) && repeats-- > 0) {
          const pauseMs = waiting.length + answers.size > 0 ? REFUSAL_PAUSE_MS : 0
          const again = new NodeConnection(asked.address, this.options)
          const paused = sleep(clock, pauseMs, [searching.signal, this.#closed.signal])
          answers.set(
            again,
            paused.then(() => this.#ask(again))
          )
        } else errors.push(error)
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

  /** Asks a server which node to use. */
  #ask(asked: NodeConnection): Promise<PlatformInfo> {
    return this.#attempt(asked, async () => {
      const call = await Call.open(asked, rpcs.PlatformService.GetPlatformServer)
      call.write(identify(this.options))
      return call.response()
    })
  }

  /** Joins the assigned node. Stays with the server that was asked if that node is unreachable, as it is behind a port mapping. */
  async #joinThrough(
    asked: NodeConnection,
    { primary, sameConnection }: PlatformInfo
  ): Promise<NodeConnection> {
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

/** Returns whether the node will accept this client if it keeps asking (docs/concepts/network-partitions.md). */
function isRefusedForNow(error: unknown): boolean {
  return hasCode(error, 'AXONIQ-1400') && error.message.includes('cannot reach the leader')
}

/** Resolves with the key of the first promise that is fulfilled or rejected. */
function firstSettled<Key>(promises: ReadonlyMap<Key, Promise<unknown>>): Promise<Key> {
  return Promise.race(Array.from(promises, ([key, promise]) => Promise.allSettled([promise]).then(() => key)))
}
