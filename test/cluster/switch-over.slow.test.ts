import { setImmediate } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { eventStoreHealth } from '../../plugins/eventstore/health.js'
import { ADMIN_GROUP } from '../../src/cluster/index.js'
import { CHANGE_SCHEMA } from '../../src/cluster/metadata/schema.js'
import {
  aggregateFeature,
  type ContextStore,
  scheduleFeature,
  switchOverFeature
} from '../../src/eventstore/index.js'
import { SeededRandom } from '../../src/storage/testing.js'
import { event } from '../eventstore/store-fixture.js'
import { BackupVolume } from '../plugins/add-ons/backup/memory-backups.js'
import { createNodes, join, rolesOf, until } from './memory/memory-nodes.js'
import { virtualTime } from './memory/virtual-time.js'

const NAMES = ['a', 'b', 'c']
const KEPT = 'default-replaced'
const REQUEST = { context: 'default', to: 'recovered' }

const append = (store: ContextStore, id: string) => store.feature(aggregateFeature).append([event(id, 0)])

/** Forms a cluster whose context `default` has five events, and whose copy `recovered` has the first three. */
async function setUp(
  t: Test,
  names = NAMES,
  prepare?: (cluster: Awaited<ReturnType<typeof form>>) => Promise<unknown>
) {
  const cluster = await form(t, names)
  await prepare?.(cluster)
  for (let i = 0; i < 5; i++) await cluster.nodes.append()
  await cluster.recover('recovered')
  await cluster.nodes.settled()
  return cluster
}

async function form(t: Test, names: readonly string[]) {
  const nodes = createNodes(t)
  nodes.balancesLeaders = false
  await nodes.form(...names)
  const volume = new BackupVolume()
  const admin = (node = 'a') => nodes.node(node).administration
  const storeOn = (node: string, context: string) => {
    const { cluster, eventStore } = nodes.node(node)
    const record = cluster.admin.metadata.find(context)
    return record && eventStore.find(record)
  }
  return {
    nodes,
    volume,
    admin,
    storeOn,
    async recover(into: string, roles: { node: string; role: string }[] = []) {
      const service = await volume.recoveriesOf(nodes.node('a'))
      service.start({ context: 'default', into, untilToken: 2 })
      await until(
        'the recovery has ended',
        () => (service.status.report ?? service.status.failure) !== undefined
      )
      await admin().createContext({ context: into, roles })
    },
    /** Waits until these nodes serve the context with that many events, and agree on whether it is armed. */
    has: (context: string, events: number, state: 'armed' | 'disarmed', on = names) =>
      until(`${context} has ${events} events and is ${state} on ${on}`, () =>
        on.every(node => {
          const store = storeOn(node, context)
          return (
            store?.lastToken() === events - 1 &&
            store.closedReason === undefined &&
            store.feature(scheduleFeature).isDisarmedCopy === (state === 'disarmed')
          )
        })
      ),
    /** Keeps the log of `_admin` from a node, whose contexts go on. Returns the function that ends this. */
    delayMetadata(node: string) {
      const { filter, streamFilter } = nodes.network
      nodes.network.filter = (from, to, message) =>
        filter(from, to, message) && !(message.group === ADMIN_GROUP && [from, to].includes(node))
      nodes.network.streamFilter = (from, to) => streamFilter(from, to) && ![from, to].includes(node)
      return () => Object.assign(nodes.network, { filter, streamFilter })
    }
  }
}

t.test('a copy inherits members and properties, takes the name, and gives it back', async t => {
  const properties = {
    'storage.quota': '1GB',
    'event.retention-time': '30d',
    'idempotency.orders.commands': 'PlaceOrder'
  }
  const deleting = { ...properties, 'event.retention-deletes-last-copy': 'true' }
  const { nodes, admin, has } = await setUp(t, NAMES, async ({ nodes, admin }) => {
    await join(await nodes.start('m'), nodes.node('a'), [])
    await admin().setMember('default', { node: 'm', role: 'MESSAGING_ONLY' })
    await admin().setMember('default', { node: 'c', role: 'PASSIVE_BACKUP' })
    await admin().updateContext('default', deleting)
    await nodes.settled()
  })
  const propertiesOf = (name: string) =>
    admin()
      .contexts()
      .find(({ context }) => context === name)?.metaData
  const roles = rolesOf(admin(), 'default')
  t.strictSame([propertiesOf('recovered'), rolesOf(admin(), 'recovered')], [properties, roles])

  t.match(await admin('b').switchContext(REQUEST), {
    cut: 3,
    excludedEvents: 2,
    keptAs: KEPT,
    deletesByAge: true
  })
  await has('default', 3, 'armed')
  await has(KEPT, 5, 'disarmed')
  t.strictSame(['default', KEPT, 'recovered'].map(propertiesOf), [deleting, properties, undefined])
  t.strictSame(rolesOf(admin(), 'default'), roles)
  t.match(
    nodes.node('m').closedContexts,
    [['default', true]],
    'the clients of a messaging-only node reconnect'
  )
  t.match(await admin().switchContext(REQUEST), { isRepeated: true, keptAs: KEPT }, 'a repeat undoes nothing')

  for (let i = 0; i < 4; i++) await nodes.append()
  t.match(await admin().switchContext({ context: 'default', to: KEPT }), { cut: 3, excludedEvents: 4 })
  for (const name of NAMES) await nodes.restart(name)
  await has('default', 5, 'armed')
  await has(`${KEPT}-2`, 7, 'disarmed')
  t.strictSame([propertiesOf('default'), nodes.fatals], [deleting, []])
})

t.test('a request that cannot work changes nothing', async t => {
  const { nodes, admin, has, recover } = await setUp(t)
  await admin().createContext({ context: 'other' })
  await recover('small', [{ node: 'a', role: 'PRIMARY' }])
  await nodes.settled()
  for (const [request, message] of [
    [{ to: 'other' }, /other is not a copy of default/],
    [{ to: 'default' }, /cannot replace itself/],
    [{ to: 'missing' }, /"missing" does not exist.*register-context/],
    [{ to: '_admin' }, /reserved/],
    [{ to: 'small' }, /lacks members.*add-node-to-context -c small -n b -r PRIMARY/],
    [{ keepAs: 'other' }, /named other already exists/],
    [{ keepAs: '../x' }, /not a valid name/],
    [{ processors: [{ name: 'orders', application: 'shop' }] }, /orders may have read beyond the cut/]
  ] as const)
    await t.rejects(admin().switchContext({ ...REQUEST, ...(request as object) }), { message })
  await admin().convertContext('default')
  await t.rejects(admin().switchContext(REQUEST), { message: /only default is a DCB context/ })
  await has('default', 5, 'armed')
  await has('recovered', 3, 'disarmed')
})

t.test('a running processor needs a confirmation even if no event is beyond the cut yet', async t => {
  const { admin, has } = await setUp(t, ['a'])
  await admin().switchContext(REQUEST)
  await has(KEPT, 5, 'disarmed')
  const undo = { context: 'default', to: KEPT, processors: [{ name: 'orders', application: 'shop' }] }
  await t.rejects(admin().switchContext(undo), { message: /orders may have read beyond the cut/ })
})

t.test('it is refused until every node is upgraded', async t => {
  const nodes = createNodes(t)
  nodes.schemas.set('b', { updateAdminContext: CHANGE_SCHEMA.updateAdminContext })
  const [, a] = await nodes.form('b', 'a')
  await a!.administration.createContext({ context: 'recovered' })
  await t.rejects(a!.administration.switchContext(REQUEST), { code: 'AXONIQ-2502', message: /upgrade b/ })
})

t.test('a switch-over between two disarmed copies arms neither', async t => {
  const { nodes, admin, has, recover } = await setUp(t)
  await recover('second')
  await nodes.settled()
  await admin().switchContext({ context: 'recovered', to: 'second' })
  await has('recovered', 3, 'disarmed')
  await has('recovered-replaced', 3, 'disarmed')
})

t.test(
  'a node with outdated metadata holds up nothing as a leader, and serves neither former name',
  async t => {
    const { nodes, admin, has, storeOn, delayMetadata } = await setUp(t)
    await admin().transferLeadership('_admin', 'a')
    for (const context of ['default', 'recovered']) await admin().transferLeadership(context, 'c')
    const catchUp = delayMetadata('c')
    await admin().switchContext(REQUEST)
    await has(KEPT, 5, 'disarmed', ['a', 'b'])
    for (const name of ['default', 'recovered']) {
      await until(`c has closed ${name}`, () => storeOn('c', name)?.closedReason !== undefined)
      await t.rejects(append(storeOn('c', name)!, 'late'), {
        code: 'AXONIQ-6000',
        message: /being switched over/
      })
      await t.rejects(storeOn('c', name)!.currentLastToken(), { code: 'AXONIQ-6000' })
      t.throws(() => nodes.node('c').eventStore.get(name), { code: 'AXONIQ-6000' })
    }
    t.equal(await nodes.append(), 3)
    await nodes.restart('c')
    await until('c has closed default again', () => storeOn('c', 'default')?.closedReason !== undefined)
    catchUp()
    await has('default', 4, 'armed')
    await has(KEPT, 5, 'disarmed')
    t.strictSame(nodes.fatals, [])
  }
)

t.test('what a leader proposes before it has applied the retirement is not stored', async t => {
  const { storeOn } = await setUp(t, ['a'])
  const store = storeOn('a', 'default')!
  const token = await store.feature(scheduleFeature).schedule(2 ** 46, event('due', 0))
  const { sequencer, group } = store.options
  // Hold the proposals back, so that all are made in the present state, and enter the log in this order.
  const held: (() => void)[] = []
  const propose = sequencer.propose.bind(sequencer)
  sequencer.propose = (to, entry) =>
    to === group ? new Promise(resolve => held.push(() => resolve(propose(to, entry)))) : propose(to, entry)
  const outcomes: Promise<unknown>[] = []
  for (const write of [
    () => store.feature(switchOverFeature).retire(),
    () => append(store, 'late'),
    () => store.feature(scheduleFeature).fire([token])
  ]) {
    outcomes.push(write().catch(error => error.code))
    await until('it is proposed', () => held.length === outcomes.length)
  }
  for (const release of held) release()
  t.equal((await Promise.all(outcomes))[1], 'AXONIQ-1400')
  t.strictSame([store.lastToken(), store.feature(scheduleFeature).count], [4, 1])
})

t.test('a node that was down for several switch-overs and a deletion catches up', async t => {
  const { nodes, admin, has } = await setUp(t)
  const disk = nodes.crash('c')
  const retried = (request: typeof REQUEST & { keepAs: string }) =>
    until('it has switched', () =>
      admin()
        .switchContext(request)
        .then(Boolean, () => false)
    )
  await retried({ ...REQUEST, keepAs: 'first' })
  await retried({ context: 'default', to: 'first', keepAs: 'second' })
  await retried({ context: 'default', to: 'second', keepAs: 'recovered' })
  await nodes.start('c', disk)
  await has('default', 3, 'armed')
  await has('recovered', 5, 'disarmed')

  nodes.crash('c')
  await retried({ ...REQUEST, keepAs: 'third' })
  await admin().deleteContext('third')
  await nodes.start('c', disk)
  await has('default', 5, 'armed')
  for (const name of NAMES) {
    const { fs } = nodes.node(name).disk
    await until(`${name} has erased it`, () => !fs.paths.some(path => path.includes('recovered')))
  }
  t.strictSame(nodes.fatals, [])
})

t.test('the source resumes if its copy is deleted during the switch-over', async t => {
  const { nodes, has } = await setUp(t, ['a'])
  const { changes, admin } = nodes.node('a').cluster
  const [contextId, copyId] = ['default', 'recovered'].map(name => admin.metadata.find(name)!.contextId)
  const order = { contextId: contextId!, copyId: copyId!, nameRevision: 0, keepAs: KEPT, arms: true }
  await Promise.all([
    changes.send({ kind: 'beginSwitchOver', ...order }),
    changes.send({ kind: 'deleteContext', name: 'recovered' })
  ])
  await until('it has ended', () =>
    admin.metadata.contexts.every(one => one.nameRevision === 1 && !one.switchOver)
  )
  await has('default', 5, 'armed')
  t.equal(await nodes.append(), 5)
})

t.test('the status never advises deleting the context that has the name', async t => {
  const { nodes, admin, has } = await setUp(t, ['a'])
  const health = eventStoreHealth(nodes.node('a').eventStore)
  const toDelete = new Set<string | undefined>()
  let isFinished = false
  void admin()
    .switchContext(REQUEST)
    .finally(() => (isFinished = true))
  while (!isFinished) {
    for (const { context, remedy } of (await health.check()).problems ?? [])
      if (/Delete/.test(remedy)) toDelete.add(context)
    await setImmediate()
  }
  await has(KEPT, 5, 'disarmed')
  t.notOk(toDelete.has('default'))
  t.match((await health.check()).problems, [{ context: KEPT, remedy: /Delete it/ }])
})

t.test('pruning keeps both histories', async t => {
  const { nodes, admin, has, volume } = await setUp(t, ['a'])
  const backUp = (name: string) => volume.create(nodes.node('a'), name, { keep: 1 })
  await backUp('before')
  await admin().switchContext(REQUEST)
  await has(KEPT, 5, 'disarmed')
  t.match(await backUp('both'), { removed: [/before$/], kept: { length: 0 } })
  await admin().deleteContext(KEPT, { preserveEventStore: false })
  t.match(await backUp('later'), {
    kept: [{ folder: /both$/, reasons: [/last backup of default-replaced/] }]
  })
})

t.test('backups and preserved stores follow the names', async t => {
  const { nodes, admin, has, volume, recover } = await setUp(t)
  await admin().switchContext(REQUEST)
  await has('default', 3, 'armed')
  await has(KEPT, 5, 'disarmed')
  t.strictSame(await nodes.node('a').eventStore.detached.listAll(['default', KEPT, 'recovered']), [])
  await volume.create(nodes.node('a'), 'after')
  await nodes.start('restored', await volume.restore('after', 'restored'))
  await has('default', 3, 'armed', ['restored'])
  await has(KEPT, 5, 'disarmed', ['restored'])
  nodes.crash('restored')

  await recover('recovered')
  await has('recovered', 3, 'disarmed')
  await nodes.append()
  for (const context of ['default', KEPT]) await admin().deleteContext(context, { preserveEventStore: true })
  for (const context of ['default', KEPT]) await admin().createContext({ context })
  await has('default', 4, 'armed')
  await has(KEPT, 5, 'disarmed')
})

for (let seed = 1; seed <= 25; seed++)
  t.test(
    `under appends and crashes, no event is lost, and the source takes none once the copy has (seed ${seed})`,
    async t => {
      const { nodes, admin, has, storeOn } = await setUp(t)
      const random = new SeededRandom(seed)
      const sourceId = storeOn('a', 'default')!.options.contextId
      const acknowledged: { id: string; isInSource: boolean; isLate: boolean }[] = []
      const faults: string[] = []
      let phase: 'switching' | 'returned' | 'ended' = 'switching'
      const load = async (node: string) => {
        for (let i = 0; phase !== 'ended'; i++) {
          await virtualTime.sleep(5)
          const store = storeOn(node, 'default')
          if (store === undefined || nodes.node(node).process.hasEnded) continue
          const isInSource = store.options.contextId === sourceId
          const isLate = phase === 'returned' || acknowledged.some(one => !one.isInSource)
          const id = `${node}-${i}`
          append(store, id).then(
            () => acknowledged.push({ id, isInSource, isLate }),
            () => {}
          )
        }
      }
      const loads = NAMES.map(load)
      const start = () => admin(NAMES[random.below(3)]).switchContext(REQUEST)
      start().catch(() => {})
      for (let i = 0; i < 3; i++) {
        await virtualTime.sleep(random.below(i === 0 ? 150 : 500))
        for (const name of random.below(4) === 0 ? NAMES : [NAMES[random.below(3)]!])
          await nodes.restart(name)
      }
      await until('the command has succeeded', () => start().then(Boolean, () => false))
      phase = 'returned'
      await until('the copy takes appends', () => acknowledged.some(({ isInSource }) => !isInSource))
      phase = 'ended'
      await Promise.all(loads)

      await has('default', (await nodes.append()) + 1, 'armed')
      await has(KEPT, (await nodes.append(KEPT)) + 1, 'disarmed')
      for (const { id, isInSource, isLate } of acknowledged) {
        const highest = await storeOn('a', isInSource ? KEPT : 'default')!
          .feature(aggregateFeature)
          .highestSequence(id)
        if (highest !== 0 || (isInSource && isLate)) faults.push(id)
      }
      t.strictSame([faults, nodes.fatals], [[], []])
    }
  )
