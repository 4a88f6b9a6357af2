import { createHash } from 'node:crypto'
import * as fc from 'fast-check'
import t from 'tap'
import { LocalRoundRobinSelector } from '../../../src/messaging/query/handler-selector.js'
import type { QueryRegistration } from '../../../src/messaging/query/query-handler.js'
import { HashRing, WEIGHT_MAX } from '../../../src/messaging/routing/consistent-hash.js'
import { selectBestTagMatches } from '../../../src/messaging/routing/tag-preference.js'

const md5 = (text: string) => createHash('md5').update(text, 'utf8').digest('hex')

/** A naive reference implementation of the hash ring. */
function ownerByRule(weights: ReadonlyMap<string, number>, key: string): string | undefined {
  const nodes = [...weights].flatMap(([id, weight]) =>
    Array.from({ length: Math.max(0, weight) }, (_, number) => ({ hash: md5(`${id} #${number}`), id }))
  )
  nodes.sort((one, other) => (one.hash < other.hash ? -1 : 1))
  return (nodes.find(({ hash }) => hash >= md5(key)) ?? nodes[0])?.id
}

function ringOf(weights: ReadonlyMap<string, number>): HashRing<string> {
  const ring = new HashRing<string>()
  for (const [id, weight] of weights) ring.set(id, id, weight)
  return ring
}

t.test('a key belongs to the first virtual node at or after its hash', async () => {
  const change = fc.record({
    id: fc.constantFrom('a.1', 'b.2', 'c.3', 'ü.4'),
    weight: fc.integer({ min: -1, max: 12 })
  })
  fc.assert(
    fc.property(
      fc.array(change, { maxLength: 12 }),
      fc.array(fc.string(), { maxLength: 5 }),
      (changes, keys) => {
        const weights = new Map<string, number>()
        const ring = new HashRing<string>()
        for (const { id, weight } of changes) {
          if (weight < 0) {
            weights.delete(id)
            ring.delete(id)
          } else {
            weights.set(id, weight)
            ring.set(id, id, weight)
          }
          for (const key of keys) if (ring.find(key) !== ownerByRule(weights, key)) return false
        }
        return true
      }
    )
  )
})

t.test("a member's share of the keys is proportional to its weight", async t => {
  const ring = ringOf(
    new Map([
      ['light.1', 100],
      ['heavy.2', 300]
    ])
  )
  let heavy = 0
  for (let key = 0; key < 20_000; key++) if (ring.find(`key ${key}`) === 'heavy.2') heavy++
  t.ok(heavy > 13_500 && heavy < 16_500, `about 3 of 4 keys: ${heavy} of 20000`)
})

t.test('when a member leaves, only its own keys move', async t => {
  const ring = ringOf(new Map(['a.1', 'b.2', 'c.3'].map(id => [id, 100])))
  const keys = Array.from({ length: 2000 }, (_, key) => `key ${key}`)
  const before = keys.map(key => ring.find(key))
  ring.delete('b.2')
  for (const [index, key] of keys.entries()) {
    const owner = ring.find(key)
    if (before[index] === 'b.2') t.not(owner, 'b.2') || t.bailout()
    else t.equal(owner, before[index]) || t.bailout()
  }
})

t.test('when restricted to candidates, a key belongs to the next virtual node of a candidate', async t => {
  const ring = ringOf(new Map(['a.1', 'b.2', 'c.3'].map(id => [id, 50])))
  for (let key = 0; key < 200; key++) {
    const owner = ring.find(`key ${key}`, new Set(['a.1', 'c.3']))
    t.equal(owner, ownerWithout('b.2', `key ${key}`)) || t.bailout()
  }
  t.equal(ring.find('key', new Set(['nobody'])), undefined)

  function ownerWithout(id: string, key: string) {
    const rest = ['a.1', 'b.2', 'c.3'].filter(other => other !== id)
    return ownerByRule(new Map(rest.map(other => [other, 50])), key)
  }
})

t.test('the number of virtual nodes is bounded, regardless of the weight', async t => {
  const ring = new HashRing<string>()
  ring.set('greedy', 'greedy', 2_000_000_000)
  ring.set('modest', 'modest', WEIGHT_MAX)
  let greedy = 0
  for (let key = 0; key < 2000; key++) if (ring.find(`key ${key}`) === 'greedy') greedy++
  t.ok(greedy > 850 && greedy < 1150, `no more than the maximum weight allows: ${greedy}`)
})

t.test('an empty ring has no owner for any key', async t => {
  t.equal(new HashRing<string>().find('key'), undefined)
})

t.test(
  'a tag scores +1 for an equal value, -1 for a different one, and 0 if the message lacks its key',
  async t => {
    const tags = new Map([
      [
        'both',
        new Map([
          ['region', 'eu'],
          ['tier', 'gold']
        ])
      ],
      [
        'one',
        new Map([
          ['region', 'eu'],
          ['colour', 'red']
        ])
      ],
      ['none', new Map<string, string>()],
      ['wrong', new Map([['region', 'us']])],
      [
        'mixed',
        new Map([
          ['region', 'eu'],
          ['tier', 'silver']
        ])
      ]
    ])
    const preferred = (candidates: string[], metaData: [string, string | undefined][]) =>
      selectBestTagMatches(candidates, new Map(metaData), candidate => tags.get(candidate)!)
    const metaData: [string, string | undefined][] = [
      ['region', 'eu'],
      ['tier', 'gold']
    ]
    t.same(preferred(['both', 'one', 'none', 'wrong'], metaData), ['both'])
    t.same(preferred(['one', 'none', 'wrong'], metaData), ['one'])
    t.same(preferred(['none', 'wrong', 'mixed'], metaData), ['none', 'mixed'])
    t.same(preferred(['wrong'], metaData), ['wrong'], 'a single candidate is used without a score')
    t.same(preferred(['wrong', 'wrong'], metaData), ['wrong', 'wrong'], 'the best score may be negative')
    t.same(
      preferred(['both', 'none'], [['region', undefined]]),
      ['none'],
      'a tag without a text value never matches'
    )
    t.same(preferred(['both', 'none'], []), ['both', 'none'])
  }
)

t.test('round-robin keeps rotating when candidates come and go', async t => {
  const selected = new LocalRoundRobinSelector()
  const candidates = ['a', 'b', 'c'].map(clientId => ({ stream: { clientId } }) as QueryRegistration)
  const counts = new Map<QueryRegistration, number>()
  for (let index = 0; index < 9; index++) {
    const chosen = selected.next(candidates)!
    counts.set(chosen, (counts.get(chosen) ?? 0) + 1)
  }
  t.same([...counts.values()], [3, 3, 3])
  t.equal(selected.next([]), undefined)
  t.equal(selected.next(candidates.slice(0, 1)), candidates[0])
})
