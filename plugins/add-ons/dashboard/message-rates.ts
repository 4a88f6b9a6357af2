import { type Clock, DurationWindow } from '../../../src/kernel/index.js'
import type { Messaging } from '../../../src/messaging/index.js'
import { RateTracker } from './rate-tracker.js'
import type { Client, ClientLocation, ConnectionStats, Handler } from './state.js'
import { sumConnections } from './sums.js'

const NO_TRAFFIC = { instances: 0, sentPerSecond: 0, handledPerSecond: 0, errorsPerSecond: 0 }
/** Maximum number of combinations of message name and application that a node reports for one context. */
const HANDLERS_PER_CONTEXT_MAX = 5000

/**
 * Computes this node's share of the application stats. Summing the shares of all nodes counts nothing twice: an instance is counted only by
 * the node that it is connected to, and a message only by its sender's node.
 */
export class MessageRates {
  readonly #rates: RateTracker
  readonly #errorRates: RateTracker

  constructor(
    private readonly messaging: Messaging,
    clock: Clock
  ) {
    this.#rates = new RateTracker(clock)
    this.#errorRates = new RateTracker(clock)
  }

  read(): { clients: Client[]; connections: ConnectionStats[]; handlers: Handler[] } {
    const { commands, queries, node: self } = this.messaging
    const clients = this.#clients()
    const connections: ConnectionStats[] = []
    const handlers = new HandlerRows()
    const locations = new Map<string, ClientLocation>()
    const waitingFor = countWaitingMessages(this.messaging)

    for (const { id, application, context, node } of clients) {
      locations.set(`${context}\n${id}`, { application, context, node })
      connections.push({ application, context, node, ...NO_TRAFFIC, instances: 1 })
    }
    let previous: object | undefined
    for (const { kind, name, stream } of this.#registrations()) {
      const { componentName: application, context, clientId, node = self.name } = stream
      if (stream !== previous) locations.set(`${context}\n${clientId}`, { application, context, node })
      previous = stream
      const instances = node === self.name ? 1 : 0
      const waiting = waitingFor(stream, name)
      const row = instances + waiting > 0 ? handlers.get(kind, name, application, context) : undefined
      if (row === undefined) continue
      row.instances += instances
      row.waiting += waiting
    }
    for (const [kind, { stats }] of [
      ['command', commands],
      ['query', queries]
    ] as const) {
      for (const timer of stats.timers.values()) {
        const { context, request: name, count, errors, totalMs } = timer
        const perSecond = this.#rates.perSecond(timer, count)
        const errorsPerSecond = this.#errorRates.perSecond(timer, errors)
        const source = locations.get(`${context}\n${timer.source}`)
        const target = locations.get(`${context}\n${timer.target}`)
        if (source !== undefined) connections.push({ ...source, ...NO_TRAFFIC, sentPerSecond: perSecond })
        if (target === undefined) continue
        connections.push({ ...target, ...NO_TRAFFIC, handledPerSecond: perSecond, errorsPerSecond })
        const row = handlers.get(kind, name, target.application, context)
        if (row === undefined) continue
        row.count += count
        row.errors += errors
        row.perSecond += perSecond
        row.totalMs += totalMs
        row.p99Ms = Math.max(row.p99Ms, ...DurationWindow.percentilesMs([timer.durations], [0.99]))
      }
    }
    return { clients, connections: sumConnections(connections), handlers: handlers.all() }
  }

  #clients(): Client[] {
    const { clients, node } = this.messaging
    // A reconnecting client briefly has two streams.
    const newest = new Map(
      [...clients.all()].map(client => [`${client.context}\n${client.clientId}`, client])
    )
    return [...newest.values()].map(({ clientId, componentName, context, version, tags }) => ({
      id: clientId,
      application: componentName,
      context,
      node: node.name,
      version,
      tags: Object.fromEntries(tags)
    }))
  }

  *#registrations() {
    const { commands, queries } = this.messaging
    for (const stream of commands.allHandlers())
      for (const { name } of stream.registrations) yield { kind: 'command' as const, name, stream }
    for (const { query, stream } of queries.handledQueries())
      yield { kind: 'query' as const, name: query, stream }
  }
}

type HandlerRow = { -readonly [Key in keyof Handler]: NonNullable<Handler[Key]> }

/** The rows that a node's registrations and timers are added to. */
class HandlerRows {
  readonly #byContext = new Map<string, Map<string, HandlerRow>>()

  /** Returns a row, creating it if necessary. Returns undefined if it would exceed `HANDLERS_PER_CONTEXT_MAX`. */
  get(kind: Handler['kind'], name: string, application: string, context: string): HandlerRow | undefined {
    const rows = this.#byContext.get(context) ?? new Map<string, HandlerRow>()
    this.#byContext.set(context, rows)
    const key = `${name}\n${kind}\n${application}`
    if (rows.size < HANDLERS_PER_CONTEXT_MAX && !rows.has(key))
      rows.set(key, {
        kind,
        name,
        application,
        context,
        instances: 0,
        waiting: 0,
        count: 0,
        errors: 0,
        perSecond: 0,
        totalMs: 0,
        p99Ms: 0
      })
    return rows.get(key)
  }

  all(): Handler[] {
    return [...this.#byContext.values()].flatMap(rows => [...rows.values()])
  }
}

/** Returns a function that counts this node's queued messages by handler stream and message name. The stream may be on another node. */
function countWaitingMessages({ commands, queries }: Messaging): (stream: object, name: string) => number {
  const counts = new Map<object | undefined, Map<string, number>>()
  const count = (stream: object | undefined, name: string) => {
    const byName = counts.get(stream) ?? new Map<string, number>()
    counts.set(stream, byName.set(name, (byName.get(name) ?? 0) + 1))
  }
  // All handlers on a remote node share one queue.
  for (const queue of new Set(Array.from(commands.allHandlers(), ({ queue }) => queue)))
    for (const { handler, head } of queue.waitingItems()) count(handler, head.name)
  for (const stream of new Set(Array.from(queries.handledQueries(), ({ stream }) => stream)))
    for (const { isWaiting, registration } of stream.tasks) if (isWaiting) count(stream, registration.query)
  return (stream, name) => counts.get(stream)?.get(name) ?? 0
}
