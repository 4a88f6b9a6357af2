import type { Deployment } from './deployment.js'
import type { Program } from './programs.js'

const CUSTOMERS = 3

/** Puts load on the application, and remembers the events that it has acknowledged. */
export class Customers {
  /** The keys of all events. */
  readonly keys: string[] = []
  /** The keys of each order's events. */
  readonly histories = new Map<string, string[]>()
  /** The orders that are not paid, oldest first. Each has an open saga. */
  readonly unpaid: string[] = []
  readonly #deployment: Deployment
  /** The unpaid orders that no customer is changing. */
  #idle: string[] = []
  #names = 0

  constructor(deployment: Deployment) {
    this.#deployment = deployment
  }

  /** Keeps up the load until `action` has ended. */
  async during(action: () => Promise<void>): Promise<void> {
    let isOver = false
    const acting = action().finally(() => (isOver = true))
    await Promise.all([acting, this.#shopUntil(() => isOver)])
  }

  /** Publishes at least so many events. */
  publish(events: number): Promise<void> {
    const total = this.keys.length + events
    return this.#shopUntil(() => this.keys.length >= total)
  }

  /** Pays the oldest orders, whose sagas then ship them. */
  async pay(count: number): Promise<void> {
    for (const [i, order] of this.unpaid.splice(0, count).entries()) {
      await this.#change(this.#deployment.instances[i % 2]!, order, 'paid')
      this.#expect(order, 'shipped')
    }
  }

  /** Publishes an event that `pooled` can only handle in a retry, and another that has to wait for it. Resolves with their keys. */
  async poison(): Promise<string[]> {
    const order = this.#name('poisoned')
    for (const step of ['placed', 'poison', 'antidote'])
      await this.#change(this.#deployment.instances[0]!, order, step)
    this.unpaid.push(order)
    return this.histories.get(order)!.slice(1)
  }

  async #shopUntil(isOver: () => boolean): Promise<void> {
    // A poisoned order gets no more items, since they would become dead letters too.
    this.#idle = this.unpaid.filter(order => !order.startsWith('poisoned'))
    const shop = async () => {
      while (!isOver()) await this.#visit()
    }
    await Promise.all(Array.from({ length: CUSTOMERS }, shop))
  }

  /** Places an order, and adds to it and to an older one through both instances. */
  async #visit(): Promise<void> {
    const { instances, side } = this.#deployment
    const order = this.#name('order')
    const older = this.#idle.shift()
    const orders = older === undefined ? [order] : [order, older]
    await this.#change(instances[0]!, order, 'placed')
    for (const instance of instances.toReversed()) {
      // On Myelin, a command's events are not part of its sender's transaction.
      if (side === 'PostgreSQL') await instance.ask('roll-back', order, this.#name('rolled-back'))
      const note = this.#name('note')
      await instance.ask('note', note)
      this.keys.push(note)
      for (const order of orders) await this.#change(instance, order, this.#name('item'))
    }
    this.unpaid.push(order)
    this.#idle.push(...orders)
  }

  async #change(instance: Program, order: string, step: string): Promise<void> {
    await instance.ask('change', order, step)
    this.#expect(order, step)
  }

  #expect(order: string, step: string): void {
    const key = `${order}/${step}`
    this.keys.push(key)
    this.histories.set(order, [...(this.histories.get(order) ?? []), key])
  }

  #name(kind: string): string {
    return `${kind}-${this.#names++}`
  }
}
