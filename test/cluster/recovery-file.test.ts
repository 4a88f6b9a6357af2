import t from 'tap'
import { RecoveryFile } from '../../src/cluster/index.js'

const NODES = ['a', 'b'].map((name, i) => ({
  name,
  host: name,
  internalHost: name,
  grpcPort: 8124,
  httpPort: 8024,
  internalPort: 8224,
  tags: {},
  disk: 1,
  member: i + 1
}))

t.test('each mistake in recovery.json gets a specific error', async t => {
  for (const [text, expected] of [
    ['[{', /^Cannot apply recovery.json: it is not valid JSON/],
    ['{}', /must be an array/],
    ['[{"name":"a"},null]', /entry 2 has no name/],
    ['[{"name":"a","hostname":"x"}]', /has the unknown key hostname/],
    ['[{"name":" "}]', /must have a non-empty string for name/],
    ['[{"name":"a","httpPort":70000}]', /must have a number .* for httpPort/],
    ['[{"name":"x","oldName":"y"}]', /node y does not exist in this cluster, whose nodes are a, b/],
    ['[{"name":"b","oldName":"a"}]', /a cannot be renamed to b/],
    ['[{"name":"a"},{"name":"x","oldName":"a"}]', /a is listed twice/],
    ['[{"name":"x","oldName":"a"},{"name":"x","oldName":"b"}]', /would be named x/],
    ['[{"name":"a","internalHostName":"B"}]', /would have the address B:8224/]
  ] as const)
    t.throws(() => new RecoveryFile('recovery.json', text).addressesOf(NODES), expected)
  t.throws(
    () => new RecoveryFile('', '[{"name":"a","grpcPort":1}]').checkClientAddress(NODES[0]!),
    /is 1, but the node is configured with 8124/
  )
})

t.test('a file that has already been applied is still valid', async t => {
  const addresses = new RecoveryFile('', '[{"name":"a","oldName":"former"}]').addressesOf(NODES)
  t.same([...addresses], [[1, { name: 'a', internalHost: 'a', internalPort: 8224 }]])
})
