import { ServerError } from '../wire/index.js'

/** Limits pending authentications, in total and per network, so that one network cannot exhaust the capacity. */
export class PendingAuthLimiter {
  total = 0
  readonly #byNetwork = new Map<string, number>()

  constructor(private readonly limits: { readonly totalMax: number; readonly perNetworkMax: number }) {}

  /** Throws AXONIQ-1900 if the total limit or this network's limit has been reached. */
  check(network: string): void {
    const { totalMax, perNetworkMax } = this.limits
    if (this.total < totalMax && (this.#byNetwork.get(network) ?? 0) < perNetworkMax) return
    throw tooManyPendingError()
  }

  /** Counts the `wait` promise against the quota until that promise settles. */
  count<T>(network: string, wait: Promise<T>): Promise<T> {
    this.#change(network, 1)
    return wait.finally(() => this.#change(network, -1))
  }

  #change(network: string, by: number): void {
    const count = (this.#byNetwork.get(network) ?? 0) + by
    this.total += by
    if (count === 0) this.#byNetwork.delete(network)
    else this.#byNetwork.set(network, count)
  }
}

export function tooManyPendingError(): ServerError {
  return new ServerError(
    'AXONIQ-1900',
    'Too many callers are waiting for an authenticator. Try again shortly'
  )
}
