import { isDeepStrictEqual } from 'node:util'
import type { PlatformInfo } from '../../wire/generated/control.js'
import { rpcs } from '../../wire/generated/rpcs.js'
import { Call } from '../calls/call.js'
import { isTransient } from '../calls/retry.js'
import { abortable, sleep, within } from '../calls/waiting.js'
import type { Channel, ChannelCall, ChannelListener } from '../channel.js'
import { ClosedError, ConnectionError, hasCode, reasonOf } from '../errors.js'
import { resolveEndpoints } from './endpoints.js'
import { type ConnectionOptions, NodeConnection } from './node-connection.js'
import { identify, PlatformStream } from './platform-stream.js'
import type { Endpoint } from './transport.js'

/** How long a node may take to accept a connection and respond. */
const NODE_TIMEOUT_MS = 5_000
/** How long the search waits for one server before it also asks the next. */
const HEAD_START_MS = 500
/** A node that has no leader refuses a client this often, so that it tries the other nodes first. */
const REFUSALS_MAX = 3
/** How long the search waits before it asks such a node again, if other servers have yet to respond. */
const REFUSAL_PAUSE_MS = 1_000
/** How many more connections a search opens to a server whose node cannot serve, because its address may lead to other nodes too. */
const REDIALS_MAX = 6
/** After all servers have failed, calls fail at once for this long, so that many retrying calls do not cause a flood of connections. */
const SEARCH_INTERVAL_MS = 200

/** Sends calls to the node that the cluster assigns to the client. When that node is lost, the next call finds another. */
export class ClusterChannel implements Channel {
  readonly #closed = new AbortController()
  /** Includes the streams of the nodes that the client is still leaving. */
  readonly #platformStreams = new Set<PlatformStream>()
  #current: PlatformStream | undefined
  #search: Promise<PlatformStream> | undefined
  #searchExpiresMs = 0

  constructor(
    private readonly servers: readonly string[],
    private readonly options: ConnectionOptions
  ) {}

  async open(path: string, listener: ChannelListener): Promise<ChannelCall> {
    if (this.#current?.isInDoubt) await this.#current.verify()
    const { connection } = this.#current?.connection.isUsable ? this.#current : await this.connection()
    return connection.open(path, listener)
  }

  /** Finds a node. Concurrent callers share one search, which tries each server. */
  connection(): Promise<PlatformStream> {
    const { clock } = this.options.client
    if (this.#search !== undefined && clock.monotonicMs() < this.#searchExpiresMs) return this.#search
    this.#searchExpiresMs = Number.POSITIVE_INFINITY
    this.#search = this.#findNode()
    this.#search.then(
      stream => {
        this.#current = stream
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

  /** Lists the servers in random order, and the node that was just lost last. */
  async #listEndpoints(): Promise<Endpoint[]> {
    const { servers, options } = this
    const timeoutMs = servers.length > 1 ? HEAD_START_MS : NODE_TIMEOUT_MS
    const resolving = Promise.all(servers.map(address => resolveEndpoints(address, options, timeoutMs)))
    const ranked = (await abortable(resolving, [this.#closed.signal])).flat().map(endpoint => ({
      endpoint,
      rank: isDeepStrictEqual(endpoint, this.#current?.connection.endpoint) ? 1 : options.client.random()
    }))
    return ranked.sort((one, other) => one.rank - other.rank).map(({ endpoint }) => endpoint)
  }

  /** Tries each server. One that is silent does not hold up the others, and a node without a leader is chosen last. */
  async #findNode(): Promise<PlatformStream> {
    const { clock } = this.options.client
    const errors: unknown[] = []
    const waiting = await this.#listEndpoints()
    const answers = new Map<NodeConnection, Promise<PlatformInfo>>()
    let repeats = REFUSALS_MAX * waiting.length
    let redials = REDIALS_MAX
    const leaderless = new Set<string>()
    const searching = new AbortController()
    const askAgain = (asked: NodeConnection, pauseMs: number) => {
      const again = new NodeConnection(asked.endpoint, this.options)
      const paused = sleep(clock, pauseMs, [searching.signal, this.#closed.signal])
      answers.set(
        again,
        paused.then(() => this.#ask(again))
      )
    }
    while (waiting.length + answers.size > 0) {
      if (waiting.length > 0) {
        const next = new NodeConnection(waiting.shift()!, this.options)
        answers.set(next, this.#ask(next))
      }
      const first = firstSettled(answers)
      const asked = await (waiting.length > 0 ? within(clock, HEAD_START_MS, first) : first)
      if (asked === undefined) continue
      const answer = answers.get(asked)!
      answers.delete(asked)
      try {
        const info = await answer
        if (leaderless.has(info.primary?.nodeName ?? '') && redials-- > 0) askAgain(asked, 0)
        else {
          const joined = await this.#joinThrough(asked, info)
          searching.abort()
          for (const other of answers.keys()) other.close()
          return joined
        }
      } catch (error) {
        const node = leaderlessNodeOf(error)
        const isLast = waiting.length + answers.size === 0
        if (node !== undefined) leaderless.add(node)
        if (node !== undefined && repeats-- > 0) askAgain(asked, isLast ? 0 : REFUSAL_PAUSE_MS)
        else if (isLast && hasCode(error, 'AXONIQ-1400') && redials-- > 0) askAgain(asked, 0)
        else errors.push(error)
      }
      asked.close()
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
  ): Promise<PlatformStream> {
    if (this.options.isDirect || sameConnection || primary === undefined) return this.#join(asked)
    const host = /^[^[].*:|^:/.test(primary.hostName) ? `[${primary.hostName}]` : primary.hostName
    try {
      const assigned = await this.#join(
        new NodeConnection({ address: `${host}:${primary.grpcPort}` }, this.options)
      )
      asked.close()
      return assigned
    } catch {
      return this.#join(asked)
    }
  }

  async #join(connection: NodeConnection): Promise<PlatformStream> {
    const stream = await this.#attempt(connection, () => PlatformStream.open(connection, this.options))
    this.#platformStreams.add(stream)
    void stream.closed.then(() => this.#platformStreams.delete(stream))
    return stream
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

/** Returns the name of the node if it has no leader, and will accept a client that keeps asking (docs/concepts/network-partitions.md). */
function leaderlessNodeOf(error: unknown): string | undefined {
  return hasCode(error, 'AXONIQ-1400') ? /^(.+) cannot reach the leader/.exec(error.message)?.[1] : undefined
}

/** Resolves with the key of the first promise that is fulfilled or rejected. */
function firstSettled<Key>(promises: ReadonlyMap<Key, Promise<unknown>>): Promise<Key> {
  return Promise.race(Array.from(promises, ([key, promise]) => Promise.allSettled([promise]).then(() => key)))
}
