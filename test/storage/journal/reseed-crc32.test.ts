import { crc32 } from 'node:zlib'
import t from 'tap'
import { reseedCrc32 } from '../../../src/storage/journal/reseed-crc32.js'
import { SeededRandom } from '../../../src/storage/testing.js'

t.test('a reseeded checksum equals the checksum with that seed', async t => {
  const random = new SeededRandom(1)
  const bytes = Buffer.from(Array.from({ length: 70_000 }, () => random.below(256)))
  const lengths = [
    1,
    2,
    255,
    256,
    32_761,
    65_536,
    ...Array.from({ length: 200 }, () => 1 + random.below(70_000))
  ]
  const wrong = lengths.filter(length => {
    const [oldSeed, newSeed] = [random.below(2 ** 32), random.below(2 ** 32)]
    const slice = bytes.subarray(0, length)
    return reseedCrc32(crc32(slice, oldSeed), length, oldSeed, newSeed) !== crc32(slice, newSeed)
  })
  t.same(wrong, [])
})
