import { AdmissionControl } from '../../kernel/index.js'
import type { GrpcMethod, IdempotentRetry } from '../../wire/grpc/index.js'
import { CALL_LIMITS } from '../calls/call-channel.js'
import { retryableClientStream, retryableUnary } from './retryable-call.js'
import { RouteWatcher } from './route-watcher.js'
import { routedStream } from './routed-stream.js'
import type { ForwardingOptions, ForwardingState } from './target-resolver.js'

/**
 * Lets clients call a service on any node. Each call is routed to the node that serves it, which may be the local node. Calls from peers
 * use the unwrapped methods, so a call is forwarded at most once.
 */
export class CallForwarder {
  readonly #context: ForwardingState

  constructor(options: ForwardingOptions) {
    this.#context = {
      ...options,
      slots: (options.admission ?? new AdmissionControl()).slots({
        name: 'forwarded calls',
        max: CALL_LIMITS.callsMax
      }),
      watcher: new RouteWatcher(options.routes, options.clock),
      counts: { sent: 0, retried: 0, waiting: 0 }
    }
  }

  /** Wraps a method for forwarding, if it declares a route. */
  route(declared: GrpcMethod): GrpcMethod {
    const method = withCurrentNames(declared)
    const context = this.#context
    if (method.route === undefined) return method
    if (method.kind === 'unary') return retryableUnary(method, method.route, context)
    if (method.kind === 'clientStream') return retryableClientStream(method, method.route, context)
    return routedStream(method, method.route, context)
  }

  /** Ends the proxied streams during shutdown, so that clients reopen them on other nodes. */
  drain(): void {
    this.#context.watcher.stop()
  }

  /** Counts the calls that were forwarded or retried since startup, and those that are waiting for a leader. */
  get counts(): Readonly<ForwardingState['counts']> {
    return this.#context.counts
  }
}

/** A plugin for release 0.5 may use the deprecated names. Its method may be an instance of a class, whose functions a copy would lose. */
export function withCurrentNames(method: GrpcMethod): GrpcMethod {
  if (method.place === undefined) return method
  const route = method.place
  if (method.kind === 'unary') return { ...method, route, handle: method.handle.bind(method) }
  return {
    ...method,
    route,
    open: method.open.bind(method),
    ...(method.placeOf && { routeOf: method.placeOf.bind(method) }),
    ...(method.refuseSize && { refuseSize: method.refuseSize.bind(method) }),
    ...(method.repeatable && { repeatable: call => withProvesFailure(method.repeatable!(call)) })
  }
}

function withProvesFailure(
  retry: IdempotentRetry & { isVerdict?(error: unknown): boolean }
): IdempotentRetry {
  const { isVerdict = retry.provesFailure } = retry
  return { mark: () => retry.mark(), provesFailure: isVerdict.bind(retry) }
}
