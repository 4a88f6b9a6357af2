import t from 'tap'
import { termBytesOf } from '../../../src/eventstore/core/tags/terms.js'
import { TermBloomFilter } from '../../../src/eventstore/features/dcb/index/term-bloom-filter.js'
import { FaultyFileSystem } from '../../../src/storage/testing.js'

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
