import { token } from '../../kernel/index.js'

/**
 * Where a call is served: on the leader of its context, or on any node that stores the context. `sameStore` is like `store`, but keeps
 * choosing the same node, for calls that use its cache.
 */
export type CallRoute = 'leader' | 'store' | 'sameStore'

/** Resolves the node that serves a context. If no plugin provides it, every call is served locally. */
export interface RouteResolver {
  /** Name of this node. */
  readonly node: string
  /**
   * Returns the name of the node that serves the route, or undefined if there currently is none. The `store` route resolves to this node if
   * the local replica is up to date. Otherwise it resolves to a connected primary, chosen round-robin.
   */
  nodeFor(context: string, route: CallRoute): string | undefined
  /** Returns whether a node is known to be cut off from the context's leader, so that its streams deliver no new events. */
  isCutOff?(context: string, node: string): boolean
  /** Resolves when the result of `nodeFor` or `isCutOff` for the context may have changed, or after `timeoutMs`. */
  changed(context: string, timeoutMs: number): Promise<void>
}

export const RouteResolver = token<RouteResolver>('wire/RouteResolver@1')
