import type { Test } from 'tap'
import { until } from '../../../../../support/until.js'
import type { Customers } from './customers.js'
import type { Deployment, HandledEvent } from './deployment.js'

const UUID = '03c5e0a2-7d1b-4a57-9c1e-2f6b8d4e9a10'

/** Compares what the application has done with what its customers were told. */
export class Checks {
  /** The processors that are stopped, and so need not catch up. */
  stopped: string[] = []
  /** The keys of the events in the dead-letter queue of `pooled`. */
  letters: string[] = []
  /** The keys of the events that `replaying` has to handle once more, as a replay. */
  replayed: string[] = []

  constructor(
    private readonly t: Test,
    private readonly deployment: Deployment,
    private readonly customers: Customers
  ) {}

  /** Waits until the running processors have caught up, and checks that they have handled every event once. */
  async catchUp(when: string): Promise<void> {
    const { t, deployment, customers } = this
    const count = async () =>
      deployment.side === 'Myelin'
        ? deployment.myelin.head()
        : (await deployment.rows(deployment.queries.events)).length
    // The sagas are still publishing as long as events are missing.
    const isIdle = async () =>
      (await count()) >= customers.keys.length &&
      (await deployment.processorsBehind()).every(name => this.stopped.includes(name))
    await until(`the processors have caught up ${when}`, isIdle).catch(error => t.error(error))
    const handled = await deployment.handled()
    t.equal(
      await count(),
      customers.keys.length,
      `${when}, the store has as many events as were acknowledged`
    )
    t.strictSame(
      this.#miscounted(handled),
      [],
      `${when}, every processor has handled every event once, and no other`
    )
    t.strictSame(
      handled.filter(event => !this.#hasItsMetadata(event)).slice(0, 5),
      [],
      `${when}, handlers have seen the metadata as it was published`
    )
    t.equal(
      new Set(handled.map(({ key, id }) => `${key} ${id}`)).size,
      customers.keys.length,
      `${when}, every event has kept its id`
    )
    t.equal(
      (await deployment.rows(deployment.queries.sagas)).length,
      customers.unpaid.length,
      `${when}, each unpaid order has one open saga`
    )
    if (!t.passing()) throw new Error(`The application went wrong ${when}`)
  }

  /** Loads every order. One whose saga has ended twice, or not at all, has the wrong history. */
  async histories(when: string): Promise<void> {
    const found = new Map<string, string[]>()
    for (const order of this.customers.histories.keys())
      found.set(order, (await this.deployment.instances[found.size % 2]!.ask('history', order)).split(' '))
    this.t.strictSame(found, this.customers.histories, `${when}, every order loads with its events in order`)
  }

  /** Checks that the dead letters have tokens of a type, and retries them. */
  async retryLetters(tokenType: string): Promise<void> {
    const { t, deployment } = this
    if (deployment.queries.letters === undefined) return
    const expected = this.letters.map(() => ({ type: `org.axonframework.eventhandling.${tokenType}` }))
    t.strictSame(
      await deployment.rows(deployment.queries.letters),
      expected,
      `the dead letters have a ${tokenType}`
    )
    t.equal(await deployment.instances[0]!.ask('retry'), 'true', `they are retried on ${deployment.side}`)
    this.letters = []
  }

  /** Describes the first events that a running processor has handled too often or too seldom. */
  #miscounted(handled: readonly HandledEvent[]): string[] {
    const all =
      this.deployment.variant.build === 'framework-5'
        ? ['pooled', 'lagging']
        : ['pooled', 'lagging', 'tracking', 'replaying']
    const surplus = new Map<string, number>()
    const add = (processor: string, key: string, isReplay: boolean, count: number) => {
      const name = `${processor} ${isReplay ? 'replays' : 'handles'} ${key}`
      if (!this.stopped.includes(processor)) surplus.set(name, (surplus.get(name) ?? 0) + count)
    }
    for (const { processor, key, replay } of handled) add(processor, key, replay, 1)
    for (const key of this.letters) add('pooled', key, false, 1)
    for (const processor of all) for (const key of this.customers.keys) add(processor, key, false, -1)
    for (const key of this.replayed) add('replaying', key, true, -1)
    return [...surplus]
      .filter(([, count]) => count !== 0)
      .map(([name, count]) => `${name} too ${count > 0 ? 'often' : 'seldom'}`)
      .slice(0, 20)
  }

  #hasItsMetadata({ key, metadata }: HandledEvent): boolean {
    const { build, serializer } = this.deployment.variant
    const typed = `String:<${key}&"> Long:5000000000 Boolean:true Double:0.25 UUID:${UUID}`
    if (build === 'framework-5') return metadata === typed.replace(/\w+:/g, 'String:')
    // In PostgreSQL, plain JSON does not say that a text was a UUID.
    return metadata === typed || (serializer === 'jackson' && metadata === typed.replace('UUID:', 'String:'))
  }
}
