import assert from 'node:assert'
import { type ContextStore, dcbFeature } from '../../../src/eventstore/index.js'
import { append } from '../../eventstore/dcb/dcb-fixture.js'
import { PlainStore } from '../../eventstore/dcb/plain-store.js'
import { type PlainSelection, tagsRequest } from '../../support/dcb-messages.js'
import type { AppendOperation } from '../history/operation.js'
import { pick, randomFor } from '../world/randoms.js'

const NAMES = ['A', 'B', 'C']
const TAGS = 8

/** Turns the appends of a group into conditional ones, changes tags in between, and checks every verdict with a plain scan. */
export class TaggedLoad {
  readonly #plain = new PlainStore()
  /** Conditions of running appends that no event has broken at any moment of their call. */
  readonly #unbroken = new Set<PlainSelection>()

  /** Each value becomes the identifier of an event. */
  async append(
    store: ContextStore,
    { values }: AppendOperation,
    seed: number
  ): Promise<'stored' | 'refused' | 'wrongly refused'> {
    const random = randomFor(seed, `tags of ${values[0]}`)
    const tag = () => `tag=${random.below(TAGS)}`
    const head = store.lastToken() + 1
    const from = random.chance(0.8) ? head - random.below(4) : random.below(head + 1) - 1
    const wanted = tag()
    if (random.chance(0.5)) {
      const request = tagsRequest(head - 1 - random.below(3), [wanted])
      // Whether it succeeds does not matter: the plain store follows the log.
      store
        .feature(dcbFeature)
        .tags[random.chance(0.6) ? 'add' : 'remove'](request)
        .catch(() => {})
      await store.caughtUp()
    }
    const unless = {
      from,
      criteria: [{ tags: [wanted] }, { tags: [tag(), tag()], names: [pick(random, NAMES)] }]
    }
    const events = values.map(value => ({ id: `${value}`, name: pick(random, NAMES), tags: [tag(), tag()] }))
    this.#unbroken.add(unless)
    this.#noteBroken()
    try {
      if ((await append(store, events, unless)) !== 'conflict') return 'stored'
      return this.#unbroken.has(unless) ? 'wrongly refused' : 'refused'
    } finally {
      this.#unbroken.delete(unless)
    }
  }

  /** Called when the first member applies an entry. */
  applied(entry: Buffer, hasStored: boolean): void {
    assert.equal(
      hasStored,
      this.#plain.apply(entry),
      'the verdict of apply differs from that of a plain scan'
    )
    this.#noteBroken()
  }

  #noteBroken(): void {
    for (const unless of this.#unbroken)
      if (this.#plain.select(unless).length > 0) this.#unbroken.delete(unless)
  }
}
