import type { Administration, ContextDescription } from '../../src/cluster/index.js'
import { ContextUpdate, ContextUpdateType } from '../../src/wire/generated/admin.js'
import type { StreamCall, StreamListener } from '../../src/wire/grpc/index.js'
import { encodeMessage } from '../../src/wire/index.js'

/** Tells connected clients when contexts are created, changed or deleted. */
export class ContextUpdates {
  readonly #subscribers = new Set<Subscriber>()

  constructor(private readonly administration: Administration) {
    administration.onChange(() => {
      if (this.#subscribers.size === 0) return
      const contexts = describeAll(administration)
      for (const subscriber of this.#subscribers) subscriber.tell(contexts)
    })
  }

  /** Sends only later changes, not the contexts that exist already. */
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

  /** Ends all subscriptions because the server stops. Clients subscribe again on other nodes. */
  end(): void {
    for (const subscriber of this.#subscribers) subscriber.end()
    this.#subscribers.clear()
  }
}

/** Remembers which contexts the client knows. A client that reads slowly gets the difference later; no updates are queued for it. */
class Subscriber {
  #isBehind = false
  /** Contexts that the client knows, with their descriptions. */
  #known: ReadonlyMap<string, string>

  constructor(
    private readonly call: StreamCall,
    all: ReadonlyMap<string, string>
  ) {
    this.#known = this.#visible(all)
  }

  drained(contexts: ReadonlyMap<string, string>): void {
    this.#isBehind = false
    this.tell(contexts)
  }

  tell(all: ReadonlyMap<string, string>): void {
    if (this.#isBehind) return
    const known = this.#known
    const contexts = this.#visible(all)
    this.#known = contexts
    for (const name of known.keys()) if (!contexts.has(name)) this.#send(name, ContextUpdateType.DELETED)
    for (const [name, description] of contexts) {
      if (!known.has(name)) this.#send(name, ContextUpdateType.CREATED)
      else if (known.get(name) !== description) this.#send(name, ContextUpdateType.UPDATED)
    }
  }

  end(): void {
    this.call.end()
  }

  #visible(contexts: ReadonlyMap<string, string>): ReadonlyMap<string, string> {
    const { rights } = this.call
    return new Map([...contexts].filter(([name]) => rights.sees(name)))
  }

  #send(context: string, type: ContextUpdateType): void {
    if (!this.call.write(encodeMessage(ContextUpdate, { context, type }))) this.#isBehind = true
  }
}

/** Contexts by name, with the properties whose changes clients are told. The leader is not one of them. */
function describeAll(administration: Administration): ReadonlyMap<string, string> {
  const describe = ({ replicationGroup, metaData, roles }: ContextDescription) =>
    JSON.stringify([replicationGroup, metaData, roles])
  return new Map(administration.contexts().map(context => [context.context, describe(context)]))
}
