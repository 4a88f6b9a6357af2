import type { Clock } from '../../kernel/index.js'
import { ServerError } from '../../wire/index.js'
import { checkName } from '../client-text.js'
import { EntryQuota, entriesOf } from './entry-quota.js'

/** What a client reports about itself when it registers on its platform stream. */
export interface ClientDescription {
  readonly clientId: string
  readonly componentName: string
  readonly tags: ReadonlyMap<string, string>
  /** The version of the client library; may be empty. */
  readonly version: string
}

/** Tells which streams belong to one client. Anyone can claim any client id, so the streams must also have the same caller. */
export interface ClientKey {
  readonly context: string
  /** The identity of the application or user, or undefined without access control. */
  readonly caller?: string | undefined
  readonly clientId: string
}

/** A client that has registered on a platform stream. Each stream has its own entry. */
export interface ConnectedClient extends ClientDescription, ClientKey {
  readonly streamId: string
  /** The connection of its platform stream; see `ServerCall.peer`. */
  readonly peer?: string | undefined
  /** The node that the client is connected to. Absent for this node. */
  readonly node?: string
}

/** One request to a client to reconnect. */
export interface Move {
  /** A monotonic time. */
  readonly requestedAtMs: number
}

export interface ClientListener {
  clientConnected?(client: ConnectedClient): void
  clientDisconnected?(client: ConnectedClient, reason: string): void
}

/** How long a client counts as moving after it is asked to reconnect. The Java connector takes up to five seconds to disconnect. */
const MOVE_TIMEOUT_MS = 10_000
const TAGS_MAX = 100
const TAG_CHARACTERS_MAX = 4096
const NO_TAGS: ReadonlyMap<string, string> = new Map()
const NO_CLIENTS: ReadonlySet<ConnectedClient> = new Set()

/** Tracks the clients connected to this node. If one client id has several open streams, the tags of its newest stream apply. */
export class ClientRegistry {
  readonly stats = { connects: 0, disconnects: 0, connectedMs: 0, longestMs: 0 }
  readonly quota: EntryQuota
  /** Maps each client to the monotonic time at which it connected. */
  readonly #clients = new Map<ConnectedClient, number>()
  /** The streams of each client, in connection order; see `encodeKey`. */
  readonly #byKey = new Map<string, Set<ConnectedClient>>()
  /** The last member of each set in `#byKey`. */
  readonly #newest = new WeakMap<ReadonlySet<ConnectedClient>, ConnectedClient>()
  /** For each context, the number of tagged local clients plus the number of tagged remote handlers. */
  readonly #tagged = new Map<string, number>()
  /** Maps the context and id of each moving client to its latest reconnect request. */
  readonly #moving = new Map<string, Move>()
  readonly #listeners = new Set<ClientListener>()

  constructor(
    private readonly randomId: () => string,
    private readonly clock: Clock,
    entriesMax = Number.POSITIVE_INFINITY
  ) {
    this.quota = new EntryQuota(entriesMax)
  }

  get size(): number {
    return this.#clients.size
  }

  addListener(listener: ClientListener): void {
    this.#listeners.add(listener)
  }

  removeListener(listener: ClientListener): void {
    this.#listeners.delete(listener)
  }

  /** Registers a client. Throws AXONIQ-2001 if its names or tags are too long, and AXONIQ-1900 if the context has too many clients. */
  connect(context: string, description: ClientDescription, caller?: string, peer?: string): ConnectedClient {
    checkDescription(description)
    this.quota.change({ context, caller }, 'clients', entriesOfClient(description))
    const client: ConnectedClient = {
      clientId: description.clientId,
      componentName: description.componentName,
      tags: description.tags,
      version: description.version,
      context,
      caller,
      peer,
      streamId: clientStreamId(description.clientId, this.randomId())
    }
    this.stats.connects++
    this.#clients.set(client, this.clock.monotonicMs())
    this.countTags(client, 1)
    this.#newest.set(this.#byKey.getOrInsertComputed(encodeKey(client), () => new Set()).add(client), client)
    for (const listener of this.#listeners) listener.clientConnected?.(client)
    return client
  }

  disconnect(client: ConnectedClient, reason: string): void {
    const connectedAtMs = this.#clients.get(client)
    if (connectedAtMs === undefined) return
    this.#clients.delete(client)
    this.quota.change(client, 'clients', -entriesOfClient(client))
    this.#countDisconnect(this.clock.monotonicMs() - connectedAtMs)
    this.countTags(client, -1)
    this.#removeFromIndex(client)
    for (const listener of this.#listeners) listener.clientDisconnected?.(client, reason)
  }

  /** Returns all clients in connection order. */
  all(): Iterable<ConnectedClient> {
    return this.#clients.keys()
  }

  /** Returns the open platform streams of a client in connection order. */
  streams(client: ClientKey): ReadonlySet<ConnectedClient> {
    return this.#byKey.get(encodeKey(client)) ?? NO_CLIENTS
  }

  /** Returns the tags of a client's newest stream, or an empty map if the client has not registered. */
  tagsOf(client: ClientKey): ReadonlyMap<string, string> {
    return this.#newest.get(this.streams(client))?.tags ?? NO_TAGS
  }

  /** Returns whether any client of the context has tags. If none does, routing can skip tag matching. */
  hasTags(context: string): boolean {
    return this.#tagged.has(context)
  }

  /** Updates the count behind `hasTags`. `change` is 1 when a local client or remote handler is added, and -1 when it is removed. */
  countTags({ context, tags }: Pick<ConnectedClient, 'context' | 'tags'>, change: 1 | -1): void {
    if (tags.size === 0) return
    const count = (this.#tagged.get(context) ?? 0) + change
    if (count === 0) this.#tagged.delete(context)
    else this.#tagged.set(context, count)
  }

  /** Records that a client was asked to reconnect. Its handlers are expected to register again soon, on any node. */
  markMoving(clientId: string, context: string): void {
    const nowMs = this.clock.monotonicMs()
    for (const [id, { requestedAtMs }] of this.#moving) {
      if (nowMs - requestedAtMs < MOVE_TIMEOUT_MS) break
      this.#moving.delete(id)
    }
    const key = `${context} ${clientId}`
    this.#moving.delete(key)
    this.#moving.set(key, { requestedAtMs: nowMs })
  }

  isMoving(clientId: string, context: string): boolean {
    return this.moveOf(clientId, context) !== undefined
  }

  /** Returns the client's latest reconnect request, while it counts as moving. */
  moveOf(clientId: string, context: string): Move | undefined {
    const move = this.#moving.get(`${context} ${clientId}`)
    return move && this.clock.monotonicMs() - move.requestedAtMs < MOVE_TIMEOUT_MS ? move : undefined
  }

  #countDisconnect(connectedMs: number): void {
    this.stats.disconnects++
    this.stats.connectedMs += connectedMs
    this.stats.longestMs = Math.max(this.stats.longestMs, connectedMs)
  }

  #removeFromIndex(client: ConnectedClient): void {
    const key = encodeKey(client)
    const streams = this.#byKey.get(key)!
    streams.delete(client)
    if (streams.size === 0) this.#byKey.delete(key)
    else if (this.#newest.get(streams) === client) this.#newest.set(streams, [...streams].at(-1)!)
  }
}

/** The keys of handlers are cached, because routing by tags looks them up for each message. */
const encodedKeys = new WeakMap<ClientKey, string>()

function encodeKey(client: ClientKey): string {
  return encodedKeys.getOrInsertComputed(client, () =>
    JSON.stringify([client.context, client.caller, client.clientId])
  )
}

function checkDescription({ clientId, componentName, version, tags }: ClientDescription): void {
  checkName('client id', clientId)
  checkName('component name', componentName)
  checkName('client version', version)
  if (tags.size <= TAGS_MAX && [...tags].flat().join('').length <= TAG_CHARACTERS_MAX) return
  const message = `A client may have at most ${TAGS_MAX} tags, with ${TAG_CHARACTERS_MAX} characters in total. Remove tags from ${clientId}.`
  throw new ServerError('AXONIQ-2001', message)
}

/** A client appears in two lists of the dashboard. Its tags are an object in each, which costs more than their text. */
function entriesOfClient({ clientId, componentName, version, tags }: ClientDescription): number {
  return 1 + entriesOf(clientId, componentName, version, ...[...tags].flat()) + Math.floor(tags.size / 4)
}

/** Returns the server's id for a client stream. The client id is not enough, because a client's old and new streams share that id. */
export function clientStreamId(clientId: string, uuid: string): string {
  return `${clientId}.${uuid}`
}
