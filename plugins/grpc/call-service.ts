import type { TransportCall } from '../../src/wire/http2/index.js'
import type { ExchangeOptions } from './exchange.js'
import type { MethodTable } from './method-table.js'
import { StreamExchange } from './stream-exchange.js'
import { UnaryExchange } from './unary-exchange.js'

/** Creates the function that dispatches a transport's calls to service methods. That function returns false for an unknown path. */
export function createCallDispatcher(methods: MethodTable, options: ExchangeOptions) {
  return (path: string, call: TransportCall): boolean => {
    const served = methods.paths.get(path)
    if (served === undefined) return false
    const { method, counters } = served
    const exchange =
      method.kind === 'unary'
        ? new UnaryExchange(call, method, counters, options)
        : new StreamExchange(call, method, counters, options)
    exchange.open()
    return true
  }
}
