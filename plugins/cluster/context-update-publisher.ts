import type { Administration, ContextDescription } from '../../src/cluster/index.js'
import { ContextUpdate, ContextUpdateType } from '../../src/wire/generated/admin.js'
import { type StreamCall, type StreamListener, streamClosedError } from '../../src/wire/grpc/index.js'
import { encodeMessage } from '../../src/wire/index.js'

/** Notifies subscribed clients when contexts are created, updated or deleted. */
export class ContextUpdatePublisher {
  readonly #subscribers = new Set<Subscriber>()

  constructor(private readonly administration: Administration) {
    administration.onChange(() => {
      if (this.#subscribers.size === 0) return
      const contexts = describeAll(administration)
      for (const subscriber of this.#subscribers) subscriber.notify(contexts)
    })
  }

  /** Subscribes a client to future changes. Existing contexts are not sent. */
  subscribe(call: StreamCall): StreamListener {
    const subscriber = new Subscriber(call, describeAll(this.administration))
    this.#subscribers.add(subscriber)
    return {
      onMessage: () => {},
      onHalfClose: () => {},
      onCancel: () => this.#subscribers.delete(subscriber),
      onDrain: () => subscriber.drained(describeAll(this.administration))
    }
  }

  /** Ends all subscriptions at shutdown. Clients then resubscribe on other nodes. */
  end(): void {
    for (const subscriber of this.#subscribers) subscriber.call.fail(streamClosedError())
    this.#subscribers.clear()
  }
}

/**
 * Tracks the contexts that one client has seen. Updates are not queued under backpressure. Instead, a slow client receives the net changes
 * once its stream has drained.
 */
class Subscriber {
  #isBehind = false
  /** The description of each context that the client has seen, by name. */
  #seen: ReadonlyMap<string, string>

  constructor(
    readonly call: StreamCall,
    all: ReadonlyMap<string, string>
  ) {
    this.#seen = this.#visible(all)
  }

  drained(contexts: ReadonlyMap<string, string>): void {
    this.#isBehind = false
    this.notify(contexts)
  }

  notify(all: ReadonlyMap<string, string>): void {
    if (this.#isBehind) return
    const seen = this.#seen
    const contexts = this.#visible(all)
    this.#seen = contexts
    for (const name of seen.keys()) if (!contexts.has(name)) this.#send(name, ContextUpdateType.DELETED)
    for (const [name, description] of contexts) {
      if (!seen.has(name)) this.#send(name, ContextUpdateType.CREATED)
      else if (seen.get(name) !== description) this.#send(name, ContextUpdateType.UPDATED)
    }
  }

  #visible(contexts: ReadonlyMap<string, string>): ReadonlyMap<string, string> {
    const { rights } = this.call
    return new Map([...contexts].filter(([name]) => rights.sees(name)))
  }

  #send(context: string, type: ContextUpdateType): void {
    if (!this.call.write(encodeMessage(ContextUpdate, { context, type }))) this.#isBehind = true
  }
}

/** Maps each context name to a JSON description. A change in the description triggers an update. The leader is not included. */
function describeAll(administration: Administration): ReadonlyMap<string, string> {
  const describe = ({ replicationGroup, metaData, roles }: ContextDescription) =>
    JSON.stringify([replicationGroup, metaData, roles])
  return new Map(administration.contexts().map(context => [context.context, describe(context)]))
}
