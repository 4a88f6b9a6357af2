import t from 'tap'
import {
  AccessControl,
  expiringTokens,
  hashToken,
  PasswordHasher,
  parseGrants,
  TokenUsageRecorder
} from '../../src/access/index.js'
import { type Cluster, ClusterAccess } from '../../src/cluster/index.js'
import type { MetadataChange } from '../../src/cluster/metadata/change.js'
import { ClusterMetadata } from '../../src/cluster/metadata/cluster-metadata.js'
import { ManualClock, silentLogger } from '../../src/kernel/index.js'
import type { Identity } from '../../src/wire/index.js'
import { createNodes, join } from '../cluster/memory/memory-nodes.js'
import { cheapPasswordHash } from '../support/access-control.js'

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS
const SHOP = { name: 'shop', description: '', metaData: {}, grants: parseGrants(['READ']) }

/** The accounts and the gate of one node, without consensus. `world.offsetMs` makes its wall clock wrong. */
function createNode() {
  const world = { offsetMs: 0, isDown: false, entries: 0 }
  const clock = new (class extends ManualClock {
    override now = () => super.now() + world.offsetMs
  })()
  const metadata = new ClusterMetadata()
  const send = async (change: MetadataChange) => {
    if (world.isDown) throw new Error('no leader')
    world.entries++
    const rejection = metadata.apply(JSON.parse(JSON.stringify(change)))
    if (rejection !== undefined) throw rejection
    control.changed()
  }
  const admin = { metadata, featureVersion: 5, unsupportedFieldsIn: () => [] }
  const passwords = new PasswordHasher()
  const accounts = new ClusterAccess(
    { admin, changes: { send }, options: { clock } } as unknown as Cluster,
    passwords
  )
  const control = new AccessControl({
    isClosed: true,
    state: () => accounts.state,
    passwords,
    loginTtlMs: 0,
    clock,
    audit: silentLogger
  })
  return {
    world,
    clock,
    accounts,
    control,
    usage: new TokenUsageRecorder(control.usedTokens, accounts, clock, silentLogger),
    identify: (token: string) => control.identify({ token, from: 'x' }) as Identity,
    shop: () => accounts.state.applications[0]!
  }
}

t.test('an expired token is refused, and its open calls end', async t => {
  const { accounts, control, clock, identify, world } = createNode()
  const token = await accounts.saveApplication({ ...SHOP, expires: '1h' })
  const ended: Error[] = []
  control.hold({
    identity: identify(token),
    operation: 'LIST_EVENTS',
    context: 'a',
    refuse: error => ended.push(error)
  })
  clock.advance(HOUR_MS - 1)
  control.checkExpiry()
  t.same(ended, [])
  clock.advance(1)
  const expired = { code: 'AXONIQ-1001', message: /token of shop expired at 2023-11-14T23:13:20/ }
  t.throws(() => identify(token), expired)
  t.throws(() => control.identify({ authorization: `Bearer ${token}`, from: 'x' }), expired)
  control.checkExpiry()
  t.match(ended, [expired])
  t.ok(
    control.may(control.identify({ certificate: 'shop', from: 'x' }) as Identity, 'LIST_EVENTS', 'a'),
    'a certificate has its own expiry'
  )
  world.offsetMs = -HOUR_MS
  t.ok(identify(token), 'a clock that was ahead does no lasting harm')
})

t.test('a replaced token can overlap with the new one, as the same application', async t => {
  const { accounts, control, clock, identify } = createNode()
  const first = await accounts.saveApplication({ ...SHOP, expires: '3h' })
  const ended: Error[] = []
  control.hold({
    identity: identify(first),
    operation: 'LIST_EVENTS',
    context: 'a',
    refuse: error => ended.push(error)
  })
  for (const overlap of ['1', '0s', '31d'])
    await t.rejects(accounts.renewToken('shop', undefined, overlap), { code: 'AXONIQ-2311' })
  const second = await accounts.renewToken('shop', undefined, '1h')
  await accounts.saveApplication({ ...SHOP, description: 'changed' })
  clock.advance(HOUR_MS - 1)
  control.checkExpiry()
  t.same([identify(first).id, identify(second).id, ended], ['application/shop', 'application/shop', []])
  clock.advance(1)
  control.checkExpiry()
  t.match(ended, [{ message: /expired/ }])
  t.throws(() => identify(first), /expired/)

  const third = await accounts.renewToken('shop', '1d', '1d')
  clock.advance(2 * HOUR_MS)
  t.throws(() => identify(second), /expired/, 'an overlap does not extend an expiry')
  const fourth = await accounts.renewToken('shop', undefined, '1h')
  await accounts.renewToken('shop')
  for (const token of [third, fourth])
    t.throws(() => identify(token), /not valid/, 'a renewal without one revokes both')
})

t.test('an expiry is never dropped unless that is asked for', async t => {
  const { accounts, clock, shop } = createNode()
  const remainingDays = () => shop().expiry && (shop().expiry!.atMs - clock.now()) / DAY_MS
  const token = await accounts.saveApplication({ ...SHOP, expires: '90d' })
  clock.advance(10 * DAY_MS)
  await accounts.saveApplication(SHOP)
  await accounts.saveApplication({ ...SHOP, token })
  t.equal(remainingDays(), 80, 'the same token keeps it')
  await accounts.renewToken('shop')
  t.equal(remainingDays(), 90, 'a new token gets the same lifetime')
  clock.advance(DAY_MS)
  await accounts.saveApplication({ ...SHOP, token })
  t.equal(remainingDays(), 90)
  await accounts.saveApplication({ ...SHOP, expires: new Date(clock.now() + DAY_MS).toISOString() })
  t.equal(remainingDays(), 1)
  for (const expires of [
    'soon',
    '90',
    '0d',
    '-1d',
    '2001-01-01T00:00:00Z',
    '2030-02-30T00:00:00Z',
    `${'9'.repeat(400)}d`
  ])
    await t.rejects(accounts.renewToken('shop', expires), { code: 'AXONIQ-2311' })
  t.equal(shop().tokenHash, hashToken(token))
  await accounts.saveApplication({ ...SHOP, expires: 'never' })
  t.equal(remainingDays(), undefined)
})

t.test('a token is a finding before it expires, and until it is renewed', async t => {
  const { accounts, clock } = createNode()
  const titlesAfter = (days: number) => {
    clock.advance(days * DAY_MS)
    return expiringTokens(accounts.state, clock.now()).map(({ title }) => title)
  }
  await accounts.saveApplication({ ...SHOP, expires: '365d' })
  await accounts.saveApplication({ ...SHOP, name: 'brief', expires: '3d' })
  t.same(titlesAfter(1), [])
  t.same(titlesAfter(1), ['The token of brief expires soon'])
  t.same(titlesAfter(332), ['The token of brief has expired'])
  t.same(titlesAfter(1), ['The token of brief has expired', 'The token of shop expires soon'])
  for (const name of ['brief', 'shop']) await accounts.renewToken(name)
  t.same(titlesAfter(0), [])
})

t.test('the use of a token is recorded at once, and then hourly', async t => {
  const { accounts, control, clock, usage, identify, shop, world } = createNode()
  const token = await accounts.saveApplication(SHOP)
  const trackedSinceMs = clock.now()
  await usage.flush()
  t.same(shop().usage, { trackedSinceMs })

  world.isDown = true
  const identity = identify(token)
  await usage.flush()
  world.isDown = false
  await usage.flush()
  t.same(shop().usage, { trackedSinceMs, lastUsedAtMs: clock.now() }, 'a report that failed is repeated')

  world.entries = 0
  const release = control.hold({ identity, operation: 'LIST_EVENTS', context: 'a', refuse() {} })
  for (let minutes = 1; minutes <= 180; minutes++) {
    clock.advance(60_000)
    world.offsetMs = minutes % 2 === 0 ? 0 : 400 * DAY_MS
    await control.recheck()
    await usage.flush()
  }
  t.equal(world.entries, 3, 'an open stream counts, and a clock that jumps causes no more entries')
  t.equal(shop().usage!.lastUsedAtMs, clock.now())
  release()
  control.usedTokens.clear()

  await accounts.saveApplication(SHOP)
  t.ok(shop().usage!.lastUsedAtMs, 'an edit keeps it')
  identify(token)
  await accounts.renewToken('shop')
  await usage.flush()
  t.same(shop().usage, { trackedSinceMs: clock.now() }, 'a new token starts afresh')
})

t.test('no user becomes an administrator with a short password, even through a lagging node', async t => {
  const nodes = createNodes(t)
  const [a] = await nodes.form('a')
  const b = await nodes.start('b')
  await join(b, a!, [])
  await nodes.settled()
  const { filter } = nodes.network
  const [early, late] = [a!, b].map(({ cluster }) => new ClusterAccess(cluster, new PasswordHasher()))
  const save = (name: string, role: string, password?: string, through = early!) =>
    through.saveUser({ name, password, grants: parseGrants([role]) })
  const short = { code: 'AXONIQ-2311', message: /at least 12 characters/ }

  await t.rejects(save('ann', 'ADMIN@_admin', '🔑'.repeat(11)), short)
  await save('ann', 'READ', 'twelve-chars')
  await save('ann', 'ADMIN')
  await t.rejects(save('ann', 'ADMIN', 'short'), short)

  const user = { name: 'veteran', password: cheapPasswordHash('1'), grants: parseGrants(['ADMIN']) }
  await a!.cluster.changes.send({ kind: 'access', change: { kind: 'saveUser', user } })
  await t.resolves(
    save('veteran', 'ADMIN@_admin'),
    'an administrator of the previous release keeps the password'
  )

  nodes.network.filter = (from, to, message) =>
    filter(from, to, message) && !(to === 'b' && message.group === 0)
  await save('bob', 'READ', 'short')
  for (const through of [early, late]) await t.rejects(save('bob', 'ADMIN', undefined, through), short)
})
