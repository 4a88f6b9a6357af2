import t from 'tap'
import { clientNetworkKey } from '../../src/access/index.js'

t.test('groups IPv6 addresses by /64, however they are written', async t => {
  for (const [address, network] of [
    ['2001:db8:1:2:3:4:5:6', '2001:db8:1:2::/64'],
    ['2001:db8:1:2::7', '2001:db8:1:2::/64'],
    ['2001:0DB8:0001:0002::7', '2001:db8:1:2::/64'],
    ['2001:db8:1:2::10.0.0.1', '2001:db8:1:2::/64'],
    ['2001:db8::7', '2001:db8:0:0::/64'],
    ['fd00::1:a:b:c:d', 'fd00:0:0:1::/64'],
    ['fd00:0:0:1::5', 'fd00:0:0:1::/64'],
    ['fd00::2:a:b:c:d', 'fd00:0:0:2::/64'],
    ['fe80::1%eth0', 'fe80:0:0:0::/64'],
    ['fe80::1%br-lan.100', 'fe80:0:0:0::/64'],
    ['::1', '0:0:0:0::/64']
  ] as const)
    t.equal(clientNetworkKey(address), network, address)
})

t.test('treats an IPv4-mapped address as its IPv4 address', async t => {
  for (const address of ['10.0.0.1', '::ffff:10.0.0.1', '::FFFF:a00:1'])
    t.equal(clientNetworkKey(address), '10.0.0.1', address)
})

t.test('ignores a port, which changes with every connection', async t => {
  t.equal(clientNetworkKey('10.0.0.1:50123'), '10.0.0.1')
  for (const address of ['[2001:db8::7]:50123', '[2001:db8::7]'])
    t.equal(clientNetworkKey(address), '2001:db8:0:0::/64', address)
})

t.test('returns anything that is not an IP address unchanged', async t => {
  for (const text of ['proxy', '', 'a:b', '1::2::3']) t.equal(clientNetworkKey(text), text)
})
