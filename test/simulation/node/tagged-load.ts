import assert from 'node:assert'
import { type ContextStore, dcbFeature } from '../../../src/eventstore/index.js'
import { append } from '../../eventstore/dcb/dcb-fixture.js'
import { ReferenceStore } from '../../eventstore/dcb/reference-store.js'
import { type PlainSelection, tagsRequest } from '../../support/dcb-messages.js'
import type { AppendOperation } from '../history/operation.js'
import { pick, randomFor } from '../world/randoms.js'

const NAMES = ['A', 'B', 'C']
const TAGS = 8

/** Makes a group's appends conditional, changes tags in between, and checks every result against a full scan. */
export class TaggedLoad {
  readonly #plain = new ReferenceStore()
  /** The conditions of pending appends that no event has violated at any time since the call started. */
  readonly #unbroken = new Set<PlainSelection>()

  /** Appends one event per value, with the value as its identifier, under a random condition. */
  async append(
    store: ContextStore,
    { values }: AppendOperation,
    seed: number
  ): Promise<'stored' | 'rejected' | 'wrongly rejected'> {
    const random = randomFor(seed, `tags of ${values[0]}`)
    const tag = () => `tag=${random.below(TAGS)}`
    const head = store.lastToken() + 1
    const from = random.chance(0.8) ? head - random.below(4) : random.below(head + 1) - 1
    const conditionTag = tag()
    if (random.chance(0.5)) {
      const request = tagsRequest(head - 1 - random.below(3), [conditionTag])
      // The result does not matter, because the reference store follows the log.
      store
        .feature(dcbFeature)
        .tags[random.chance(0.6) ? 'add' : 'remove'](request)
        .catch(() => {})
      await store.caughtUp()
    }
    const unless = {
      from,
      criteria: [{ tags: [conditionTag] }, { tags: [tag(), tag()], names: [pick(random, NAMES)] }]
    }
    const events = values.map(value => ({ id: `${value}`, name: pick(random, NAMES), tags: [tag(), tag()] }))
    this.#unbroken.add(unless)
    this.#noteBroken()
    try {
      if ((await append(store, events, unless)) !== 'conflict') return 'stored'
      return this.#unbroken.has(unless) ? 'wrongly rejected' : 'rejected'
    } finally {
      this.#unbroken.delete(unless)
    }
  }

  /** Checks the result of an entry when the first member applies it. */
  applied(entry: Buffer, hasStored: boolean): void {
    assert.equal(hasStored, this.#plain.apply(entry), 'the result of apply differs from that of a full scan')
    this.#noteBroken()
  }

  #noteBroken(): void {
    for (const unless of this.#unbroken)
      if (this.#plain.select(unless).length > 0) this.#unbroken.delete(unless)
  }
}
