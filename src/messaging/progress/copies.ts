import type { ConsistencyRule } from '../rules.js'

/** Selects event processors or persistent streams. */
export type ConsumerSelector = Pick<ConsistencyRule, 'consumer' | 'events'>

/** The position that a consumer is certain to have reached, or -1 if none is. */
export interface Reached {
  readonly position: number
  /** The consumer's state, for the error of a wait that times out. Callers of queries see it, so it must not quote a handler's error. */
  readonly reason: string
}

/** One copy of a read model: a persistent stream, or a processor with one token store. An in-memory token store belongs to one instance. */
export interface Copy extends Reached {
  /** Each is a `readerKey`, because anyone can claim any client id. */
  readonly clientIds: readonly string[]
  /** See `LogResponse`. */
  readonly trustedOnlyBy?: string | undefined
}

/** An instance of an application that handles a query. */
export interface Answerer {
  readonly clientId: string
  readonly componentName: string
  /** Undefined without access control. */
  readonly caller?: string | undefined
}

/** What one poll has found out about the selected consumers. */
export interface Consumers {
  readonly head: number
  readonly copies: Copy[]
  /** By `readerKey`, the clients that may not answer, however far their copy has come. */
  readonly excluded: ReadonlyMap<string, Reached>
  /** Why the selector matches no consumer, or undefined if it matches one. */
  readonly mismatch: string | undefined
  /** Returns whether an instance belongs to an application in which each instance may have a copy of its own. */
  isRunBy(instance: Answerer): boolean
}

export function describeConsumer({ kind, name }: ConsumerSelector['consumer']): string {
  return `${kind === 'stream' ? 'persistent stream' : 'event processor'} ${name}`
}

export function unknown(reason: string): Reached {
  return { position: -1, reason }
}

export function describeLag(position: number, head: number): string {
  const lag = Math.max(0, head - position)
  if (lag === 0) return `has handled all events, but the requested position is beyond the head, ${head}`
  return `has not passed event ${position}, so it is ${lag} ${lag === 1 ? 'event' : 'events'} behind`
}
