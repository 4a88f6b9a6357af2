import t from 'tap'
import { zipf } from '../../bench/measuring/zipf.js'

t.test('every item is drawn as often as its rank says, and the popular ones are not neighbours', async t => {
  const draws = 1_000_000
  const itemOf = zipf(1000)
  const items = Array.from({ length: 1000 }, (_, item) => ({ item, count: 0 }))
  for (let i = 0; i < draws; i++) items[itemOf(i / draws)]!.count++
  items.sort((a, b) => b.count - a.count)
  t.strictSame(
    items.filter(({ count }, rank) => Math.abs(count - items[0]!.count / (rank + 1) ** 0.99) > 2),
    []
  )
  const popular = items.slice(0, 20).map(({ item }) => item)
  t.strictSame(
    popular.filter(item => popular.includes(item + 1)),
    []
  )
})
