import { UpdateType } from '../../wire/generated/control.js'
import type { HandlerDirectory, HandlerRegistration, RegistrationListener } from '../handlers/handler.js'
import { encodeInstruction } from './instruction-tracker.js'

const ADDED = { command: UpdateType.ADD_COMMAND_HANDLER, query: UpdateType.ADD_QUERY_HANDLER }
const REMOVED = { command: UpdateType.REMOVE_COMMAND_HANDLER, query: UpdateType.REMOVE_QUERY_HANDLER }

/** A client that subscribes to the handler topology of its context. */
export interface TopologySubscriber {
  readonly context: string
  /** Sends a message. Returns false to signal backpressure, in which case `TopologyPublisher.resume` is called once the transport has drained. */
  write(message: Buffer): boolean
}

/**
 * Publishes the handler topology to subscribers: first a full list, then every change in order. Changes are not buffered for a slow
 * subscriber. Instead, the subscriber receives a new full list when its transport has drained.
 */
export class TopologyPublisher implements RegistrationListener {
  readonly #directories: HandlerDirectory[] = []
  /** Maps each subscriber to whether its transport has signalled backpressure. */
  readonly #subscribers = new Map<TopologySubscriber, boolean>()
  /** Subscribers that missed a change because of backpressure. */
  readonly #outdated = new Set<TopologySubscriber>()

  addDirectory(directory: HandlerDirectory): void {
    this.#directories.push(directory)
  }

  get subscribers(): number {
    return this.#subscribers.size
  }

  subscribe(subscriber: TopologySubscriber): void {
    if (!this.#subscribers.has(subscriber)) this.#sendFullList(subscriber)
  }

  unsubscribe(subscriber: TopologySubscriber): void {
    this.#subscribers.delete(subscriber)
    this.#outdated.delete(subscriber)
  }

  /** Resumes publishing after the subscriber's transport has drained. */
  resume(subscriber: TopologySubscriber): void {
    if (!this.#subscribers.has(subscriber)) return
    this.#subscribers.set(subscriber, false)
    if (this.#outdated.delete(subscriber)) this.#sendFullList(subscriber)
  }

  handlerAdded(registration: HandlerRegistration): void {
    this.#publishChange(registration, ADDED[registration.kind])
  }

  handlerRemoved(registration: HandlerRegistration): void {
    this.#publishChange(registration, REMOVED[registration.kind])
  }

  #publishChange(registration: HandlerRegistration, type: UpdateType): void {
    if (this.#subscribers.size === 0) return
    let message: Buffer | undefined
    for (const [subscriber, hasBackpressure] of this.#subscribers) {
      if (subscriber.context !== registration.context) continue
      if (hasBackpressure) {
        this.#outdated.add(subscriber)
        continue
      }
      message ??= change(registration, type)
      if (!subscriber.write(message)) this.#subscribers.set(subscriber, true)
    }
  }

  #sendFullList(subscriber: TopologySubscriber): void {
    let hasBackpressure = !subscriber.write(resetAll(subscriber.context))
    for (const directory of this.#directories) {
      for (const registration of directory.registrations(subscriber.context)) {
        if (!subscriber.write(change(registration, ADDED[registration.kind]))) hasBackpressure = true
      }
    }
    this.#subscribers.set(subscriber, hasBackpressure)
  }
}

function change(registration: HandlerRegistration, updateType: UpdateType): Buffer {
  const { kind, context, name, clientId, clientStreamId, componentName, loadFactor } = registration
  return encodeInstruction({
    $case: 'topologyChange',
    value: {
      updateType,
      context,
      clientId,
      clientStreamId,
      componentName,
      subscription:
        kind === 'command'
          ? { $case: 'command', value: { name, loadFactor } }
          : { $case: 'query', value: { name } }
    }
  })
}

function resetAll(context: string): Buffer {
  return encodeInstruction({
    $case: 'topologyChange',
    value: {
      updateType: UpdateType.RESET_ALL,
      context,
      clientId: '',
      clientStreamId: '',
      componentName: '',
      subscription: undefined
    }
  })
}
