import { execFileSync } from 'node:child_process'
import t from 'tap'
import { InFlightMap } from '../../src/kernel/index.js'

t.test('keeps its entries in order while many others come and go, even during an iteration', async t => {
  const map = new InFlightMap<number, string>()
  for (const key of [3, 1, 2, 0]) map.set(key, `call ${key}`)
  const seen: string[] = []
  for (const value of map.values()) {
    seen.push(value)
    for (let key = 10; key < 2000; key++) {
      map.set(key, 'brief')
      map.delete(key)
    }
    map.delete(2)
  }
  t.same(seen, ['call 3', 'call 1', 'call 0'])
  t.same([...map.values()], seen)
  t.same([map.size, map.get(1), map.has(1), map.has(2)], [3, 'call 1', true, false])
})

t.test('deleted values do not reach the old generation, unlike those of a Map', async t => {
  const promotedBytes = (type: string) => {
    const program = `
      import { getHeapSpaceStatistics } from 'node:v8'
      import { InFlightMap } from ${JSON.stringify(new URL('../../src/kernel/in-flight-map.js', import.meta.url))}
      const oldBytes = () => getHeapSpaceStatistics().find(space => space.space_name === 'old_space').space_used_size
      const map = new ${type}()
      gc()
      gc()
      const before = oldBytes()
      for (let key = 0; key < 10_000; key++) {
        map.set(key, new Array(64).fill(key))
        map.delete(key - 16)
        if (key % 500 === 0) gc({ type: 'minor' })
      }
      process.stdout.write(String(oldBytes() - before))`
    const flags = ['--expose-gc', '--no-incremental-marking', '--input-type=module']
    return Number(execFileSync(process.execPath, [...flags, '--eval', program]))
  }
  const [ours, plain] = [promotedBytes('InFlightMap'), promotedBytes('Map')]
  t.ok(ours < plain / 3, `${ours} and ${plain} bytes`)
})
