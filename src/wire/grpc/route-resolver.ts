import { token } from '../../kernel/index.js'

/** Where a call is served: on the leader of its context, or on any node that stores the context. */
export type CallRoute = 'leader' | 'store'

/** Resolves the node that serves a context. If no plugin provides it, every call is served locally. */
export interface RouteResolver {
  /** Name of this node. */
  readonly node: string
  /**
   * Returns the name of the node that serves the route, possibly this node, or undefined if there currently is none. For `store`, that is
   * this node if its replica is up to date, and otherwise a connected primary chosen round-robin.
   */
  nodeFor(context: string, route: CallRoute): string | undefined
  /** Resolves when the result of `nodeFor` for the context may have changed, or after `timeoutMs`. */
  changed(context: string, timeoutMs: number): Promise<void>
}

export const RouteResolver = token<RouteResolver>('wire/ContextPlaces@1')
