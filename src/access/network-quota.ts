import { ServerError } from '../wire/index.js'

/** Bounds the waits for authenticators, in total and for each network, so that one network cannot use up all places. */
export class NetworkQuota {
  total = 0
  readonly #byNetwork = new Map<string, number>()

  constructor(private readonly limits: { readonly totalMax: number; readonly perNetworkMax: number }) {}

  /** Throws AXONIQ-1900 if there is no place for this network. */
  check(network: string): void {
    const { totalMax, perNetworkMax } = this.limits
    if (this.total < totalMax && (this.#byNetwork.get(network) ?? 0) < perNetworkMax) return
    throw new ServerError('AXONIQ-1900', 'Too many callers wait for an authenticator: try again in a moment')
  }

  /** Takes a place until `wait` has settled. */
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
