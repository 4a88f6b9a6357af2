import t from 'tap'
import { createSettings, type NodeIdentity, nodeIdentity } from '../../../src/kernel/config/index.js'

interface Case {
  readonly claim: string
  readonly os: string
  readonly set?: Readonly<Record<string, string | boolean>>
  /** The node name, the address for clients, and the address for other nodes. */
  readonly expected: readonly [name: string, advertised: string, internal: string]
  readonly warnings?: readonly RegExp[]
}

const cases: readonly Case[] = [
  { claim: 'the system host name is used by default', os: 'n1', expected: ['n1', 'n1', 'n1'] },
  {
    claim: 'the system host name may contain a domain',
    os: 'n1.a.b',
    expected: ['n1', 'n1.a.b', 'n1.a.b']
  },
  {
    claim: 'the configured domain is stripped from the system host name',
    os: 'n.1.a.b',
    set: { domain: 'a.b' },
    expected: ['n', 'n.1.a.b', 'n.1.a.b']
  },
  {
    claim: 'a configured domain replaces the system domain',
    os: 'n1.a.b',
    set: { domain: 'c' },
    expected: ['n1', 'n1.c', 'n1.c']
  },
  {
    claim: 'a configured host name never gets the system domain',
    os: 'n1.a.b',
    set: { hostname: 'h' },
    expected: ['n1', 'h', 'h']
  },
  {
    claim: 'a configured internal host name never gets the system domain',
    os: 'n1.a.b',
    set: { 'internal-hostname': 'i' },
    expected: ['i', 'n1.a.b', 'i']
  },
  {
    claim: 'a configured host name gets the configured domain',
    os: 'n1.a.b',
    set: { hostname: 'localhost', domain: 'c' },
    expected: ['n1', 'localhost.c', 'localhost.c']
  },
  {
    claim: 'a host name with dots contains its domain',
    os: 'n1',
    set: { hostname: 'h.c.d' },
    expected: ['n1', 'h.c.d', 'h.c.d']
  },
  {
    claim: 'a configured domain replaces the one in the host name',
    os: 'n1',
    set: { hostname: 'h.c.d', domain: 'e' },
    expected: ['n1', 'h.e', 'h.e'],
    warnings: [/hostname is h\.c\.d; \.c\.d is ignored/]
  },
  {
    claim: 'the same domain in both settings causes no warning',
    os: 'n1',
    set: { hostname: 'h.c', domain: 'c' },
    expected: ['n1', 'h.c', 'h.c']
  },
  {
    claim: 'an IPv4 address is never split and gets no domain',
    os: 'n1.a.b',
    set: { hostname: '10.0.0.1', domain: 'c' },
    expected: ['n1', '10.0.0.1', '10.0.0.1'],
    warnings: [/treated as an IP address/]
  },
  {
    claim: 'an IPv6 address is never split and gets no domain',
    os: 'n1.a.b',
    set: { hostname: 'fe80::1' },
    expected: ['n1', 'fe80::1', 'fe80::1'],
    warnings: [/treated as an IP address/]
  },
  {
    claim: 'a host name that starts with a digit is not split',
    os: 'n1',
    set: { hostname: '1st.c', domain: 'd' },
    expected: ['n1', '1st.c.d', '1st.c.d'],
    warnings: [/treated as an IP address/]
  },
  {
    claim: 'the host name may be a container id',
    os: '3f2a9c1b',
    expected: ['3f2a9c1b', '3f2a9c1b', '3f2a9c1b']
  },
  {
    claim: 'the internal names are derived from the external ones',
    os: 'n1',
    set: { hostname: 'h', domain: 'c', 'internal-domain': 'local' },
    expected: ['n1', 'h.c', 'h.local']
  },
  {
    claim: 'a configured internal host name is also the node name',
    os: 'n1',
    set: { hostname: 'localhost', 'internal-hostname': 'i1' },
    expected: ['i1', 'localhost', 'i1']
  },
  {
    claim: 'an internal host name with dots contains its domain',
    os: 'n1',
    set: { hostname: 'h', domain: 'c', 'internal-hostname': 'i1.x.y' },
    expected: ['i1', 'h.c', 'i1.x.y']
  },
  {
    claim: 'a configured node name is used unchanged',
    os: 'n1',
    set: { name: 'me', 'internal-hostname': 'i' },
    expected: ['me', 'n1', 'i']
  },
  {
    claim: 'an empty internal domain is treated as unset',
    os: 'n1',
    set: { domain: 'c', 'internal-domain': '' },
    expected: ['n1', 'n1.c', 'n1.c']
  },
  {
    claim: 'an empty internal domain is used if allow-empty-domain is enabled',
    os: 'n1',
    set: { domain: 'c', 'internal-domain': '', 'experimental.allow-empty-domain': true },
    expected: ['n1', 'n1.c', 'n1']
  },
  {
    claim: 'a domain that looks like a placeholder is used, with one warning',
    os: 'n1',
    set: { domain: '__PUBLIC_DOMAIN__' },
    expected: ['n1', 'n1.__PUBLIC_DOMAIN__', 'n1.__PUBLIC_DOMAIN__'],
    warnings: [/looks like an unresolved placeholder/]
  }
]

for (const { claim, os, set = {}, expected, warnings = [] } of cases) {
  t.test(claim, async t => {
    const values = Object.fromEntries(
      Object.entries(set).map(([name, value]) => [`axoniq.axonserver.${name}`, value])
    )
    const identity: NodeIdentity = nodeIdentity(createSettings(values), os)
    t.same([identity.name, identity.advertisedHost, identity.internalAdvertisedHost], expected)
    t.equal(identity.warnings.length, warnings.length)
    t.match(identity.warnings, warnings)
  })
}
