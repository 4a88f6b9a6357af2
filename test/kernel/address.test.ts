import t from 'tap'
import { formatAddress, isSameHost, parseAddress } from '../../src/kernel/index.js'

t.test('parses host names and IP addresses, with and without a port', async t => {
  for (const host of ['node_1', 'Node.example.com.', '10.0.0.1', '::1', 'fd00::1:8224', 'fe80::1%eth0']) {
    t.strictSame(parseAddress(host), { host })
    t.strictSame(parseAddress(formatAddress(host, 8224)), { host, port: 8224 })
  }
  t.strictSame(parseAddress('[::1]'), { host: '::1' })
  for (const text of ['', 'a:', 'a:0', 'a:65536', 'a:port', 'a,b', 'a b', '[a]', '[::1', 'http://a:1'])
    t.equal(parseAddress(text), undefined, text)
})

t.test('different spellings of a host compare equal', async t => {
  t.ok(isSameHost('Node.example.', 'node.example'))
  t.ok(isSameHost('[FD00:0:0::01]', 'fd00::1'))
  t.notOk(isSameHost('node.example', 'node'))
  t.notOk(isSameHost('fd00::1', 'fd00::10'))
})
