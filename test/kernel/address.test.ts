import t from 'tap'
import { formatAddress, isSameHost, parseAddress } from '../../src/kernel/index.js'

t.test('addresses are read as people write them', async t => {
  for (const host of ['node_1', 'Node.example.com.', '10.0.0.1', '::1', 'fd00::1:8224', 'fe80::1%eth0']) {
    t.strictSame(parseAddress(host), { host })
    t.strictSame(parseAddress(formatAddress(host, 8224)), { host, port: 8224 })
  }
  t.strictSame(parseAddress('[::1]'), { host: '::1' })
  for (const text of ['', 'a:', 'a:0', 'a:65536', 'a:port', 'a,b', 'a b', '[a]', '[::1', 'http://a:1'])
    t.equal(parseAddress(text), undefined, text)
})

t.test('spellings of one host are the same host', async t => {
  t.ok(isSameHost('Node.example.', 'node.example'))
  t.ok(isSameHost('[FD00:0:0::01]', 'fd00::1'))
  t.notOk(isSameHost('node.example', 'node'))
  t.notOk(isSameHost('fd00::1', 'fd00::10'))
})
