import t from 'tap'
import { encodeTaggedEvent } from '../../../src/eventstore/core/append/stored-event.js'
import { TimeSlicer } from '../../../src/eventstore/core/pacing/time-slicer.js'
import { eventTerms, termBytesOf, termOf } from '../../../src/eventstore/core/tags/terms.js'
import { Memtable } from '../../../src/eventstore/features/dcb/index/memtable.js'
import {
  decodeFileOffset,
  EncodedPostingList,
  POSTING_BYTES,
  type PostingList,
  writePosting
} from '../../../src/eventstore/features/dcb/index/posting-list.js'
import { TermBloomFilter } from '../../../src/eventstore/features/dcb/index/term-bloom-filter.js'
import { systemClock } from '../../../src/kernel/index.js'
import { FaultyFileSystem, SeededRandom } from '../../../src/storage/testing.js'
import { TaggedEvent } from '../../../src/wire/generated/dcb.js'
import { encodeMessage } from '../../../src/wire/index.js'
import { taggedEvent } from '../../support/dcb-messages.js'

const FIRST_TOKEN = 2 ** 40
const tokensOf = (list: PostingList) => Array.from({ length: list.length }, (_, i) => list.token(i))

t.test('a memtable has the same posting lists as a map, and sorts its terms like strings', async t => {
  const random = new SeededRandom(1)
  const memtable = new Memtable(FIRST_TOKEN)
  const model = new Map<string, number[]>()
  const tag = () =>
    `k${random.below(3)}=${'é'.repeat(random.below(3) * 60)}${random.below(2 ** random.below(13))}`
  let early: { list: PostingList; tokens: number[] } | undefined
  for (let i = 0; i < 5000; i++) {
    const plain = { id: '', name: 'N'.repeat(i % 3), tags: Array.from({ length: random.below(5) }, tag) }
    const event = encodeTaggedEvent(encodeMessage(TaggedEvent, taggedEvent(plain)))
    memtable.add(Buffer.concat([Buffer.of(1), event, Buffer.of(2)]), 1, event.length + 1, 7 * i)
    for (const term of new Set(eventTerms(event)))
      model.set(term, [...(model.get(term) ?? []), FIRST_TOKEN + i])
    if (i === 20) early = { list: memtable.postings('\x01N', 0)!, tokens: model.get('\x01N')! }
  }
  t.same(tokensOf(early!.list), early!.tokens, 'a list stays valid while the memtable grows')
  const differs = ([term, tokens]: [string, number[]]) => {
    const list = memtable.postings(term, tokens.at(-1)!)!
    return (
      tokensOf(list).join() !== tokens.join() ||
      decodeFileOffset(list.location(0)) !== 7 * (tokens[0]! - FIRST_TOKEN) ||
      memtable.has(term, tokens.at(-1)! + 1) ||
      memtable.mayContain(`${term}x`)
    )
  }
  t.equal([...model].find(differs), undefined)
  const ids = await memtable.sortedIds(new TimeSlicer({ cancelled: false }, systemClock, undefined, 100))
  t.equal(Array.from(ids, id => termOf(memtable.termOf(id))).join(), [...model.keys()].sort().join())
})

t.test('a posting is a big-endian u48 token and u40 location', async t => {
  const bytes = Buffer.alloc(POSTING_BYTES)
  const [token, location] = [0xfedc_ba98_7654, 0xf1_e2d3_c4b5]
  writePosting(bytes, 0, token, location)
  t.equal(bytes.toString('hex'), 'fedcba987654f1e2d3c4b5')
  const list = new EncodedPostingList(bytes, 0, POSTING_BYTES)
  t.same([list.token(0), list.location(0)], [token, location])
})

const SEED = 7
const termsFrom = (first: number, count: number) =>
  Array.from({ length: count }, (_, i) => `course-${first + i}`)

function encoded(termsMax: number, terms: readonly string[]): Buffer {
  const filter = TermBloomFilter.forTerms(termsMax)
  for (const term of terms) filter.add(termBytesOf(term))
  return Buffer.concat(filter.encode(SEED))
}

async function read(bytes: Buffer): Promise<TermBloomFilter> {
  const file = await new FaultyFileSystem({ seed: 1 }).attach().open('/table', 'create')
  await file.write([bytes], 0)
  return TermBloomFilter.read(file, 0, SEED)
}

t.test('a stored filter contains every term of its table and rules out nearly all others', async t => {
  const filter = await read(encoded(1000, termsFrom(0, 1000)))
  t.ok(termsFrom(0, 1000).every(term => filter.mayContain(term)))
  t.ok(termsFrom(1000, 1000).filter(term => filter.mayContain(term)).length < 10)
})

t.test('the filter has bounded memory, and rules out nothing if there are too many terms', async t => {
  t.equal(TermBloomFilter.forTerms(1e9).bytes, 1024 * 1024)
  const filter = await read(encoded(10, termsFrom(0, 21)))
  t.equal(filter.bytes, 0)
  t.ok(filter.mayContain('any'))
})

t.test('detects corruption in any byte', async t => {
  const whole = encoded(4, termsFrom(0, 4))
  for (let at = 0; at < whole.length; at++) {
    const bytes = Buffer.from(whole)
    bytes[at]! ^= 8
    await t.rejects(read(bytes), /checksum mismatch/)
  }
})

t.test('the encoding is stable, because tables outlive a release', async t => {
  t.equal(encoded(4, termsFrom(0, 4)).toString('hex'), '86f64e1f0000000880da3f882ba0a80c')
})
