import t, { type Test } from 'tap'
import { BackupCatalog } from '../../../../plugins/add-ons/backup/backup-catalog.js'
import type { BackupRequest } from '../../../../plugins/add-ons/backup/backup-status.js'
import { restoreIntoCluster } from '../../../../plugins/add-ons/backup/restore-into-cluster.js'
import { aggregateFeature, pluginFeature } from '../../../../src/eventstore/index.js'
import { createNodes, until } from '../../../cluster/memory/memory-nodes.js'
import { CONTEXT, eventually, TieredNodes } from '../../../cluster/retention/tiered-nodes.js'
import { event } from '../../../eventstore/store-fixture.js'
import { streamOf } from '../../../eventstore/transfer-fixture.js'
import { transform } from '../../../eventstore/transformations/transformation-fixture.js'
import { openDirectory, verifyDirectory } from './directory-backups.js'
import { BackupVolume } from './memory-backups.js'

const ADDRESS = 'ann@example.com'
const KEY = 'the-wrapped-key-of-ann'
const SECRETS = [ADDRESS, KEY]

/** Creates the contexts `orders`, with 15 events, and `people`, with the `SECRETS`. The last node takes the backups. */
async function withTwoContexts(t: Test, roles: Record<string, string> = { a: 'PRIMARY' }) {
  const tiered = await TieredNodes.form(t, roles)
  const volume = new BackupVolume()
  const node = tiered.nodes.node(Object.keys(roles).at(-1)!)
  const people = () => tiered.nodes.node('a').eventStore.get('people')
  const putKey = (value: string, erasedBy?: string) =>
    people()
      .feature(pluginFeature)
      .change({ plugin: 'encryption', entries: [['ann', value]], ifAbsent: false, erasedBy })
  await tiered.fill(15)
  const members = Object.entries(roles).map(([node, role]) => ({ node, role }))
  await tiered.admin.createContext({ context: 'people', roles: members })
  await eventually(() => putKey(KEY))
  await people()
    .feature(aggregateFeature)
    .append([event('ann', 0, 1000, ADDRESS)])
  const shred = () => putKey('shredded', 'operator')
  const erase = () => transform(people(), new Map([[0, event('ann', 0, 1000, 'masked')]]))
  return {
    tiered,
    volume,
    node,
    shred,
    erase,
    forget: () => shred().then(erase),
    create: (folder: string, request: Partial<BackupRequest> = { keep: 1 }) =>
      volume.create(node, folder, request)
  }
}

function secretsOn({ fs }: BackupVolume): string[] {
  return SECRETS.filter(secret => fs.paths.some(path => fs.contentOf(path).includes(secret)))
}

async function contextsIn({ fs }: BackupVolume, name: string): Promise<string[]> {
  return (await openDirectory(fs, `/backups/${name}`)).manifest.contexts.map(({ name }) => name)
}

type Fixture = Awaited<ReturnType<typeof withTwoContexts>>

const REASONS: Record<string, (fixture: Fixture) => Promise<unknown>> = {
  'was deleted': ({ tiered }) => tiered.admin.deleteContext(CONTEXT),
  async 'was recreated'({ tiered }) {
    await tiered.admin.deleteContext(CONTEXT)
    await tiered.admin.createContext({ context: CONTEXT })
    await tiered.fill(1)
  },
  async 'has expired events'({ tiered, node }) {
    await tiered.deleteFullSegments()
    await until('events are deleted', () => node.eventStore.durableRange(tiered.group).firstToken === 10)
  },
  async 'has become unreadable'({ tiered, node }) {
    await tiered.fill(16)
    node.disk.fs.flipBit('/events/orders/00000000000000000010.events', 100, 1)
  }
}

for (const [reason, cause] of Object.entries(REASONS))
  t.test(
    `a backup that is retained for a context that ${reason} loses what was erased in another`,
    async t => {
      const fixture = await withTwoContexts(t)
      const { volume, create, forget } = fixture
      await create('1')
      t.same(secretsOn(volume), SECRETS)
      await forget()
      await cause(fixture)
      const report = await create('2')
      t.same(report.reduced, [{ folder: '/backups/1', contexts: ['people'] }])
      t.match(report.kept, [{ folder: '/backups/1', erasedContexts: { length: 0 } }])
      t.same(secretsOn(volume), [])
      t.match((await verifyDirectory('/backups/1', volume.fs)).text, /orders: events up to token 14/)
      t.same((await create('3')).reduced, [], 'a reduction happens once')
      t.same(await volume.directories, ['1', '3'])
    }
  )

t.test(
  'the last current backup stays whole until a context that it is not needed for has an erasure',
  async t => {
    const { tiered, volume, create, shred } = await withTwoContexts(t, { a: 'PRIMARY', x: 'PASSIVE_BACKUP' })
    await create('1')
    const { group } = tiered
    tiered.nodes.network.filter = (_from, _to, message) => message.group !== group
    t.match(await create('2'), {
      current: false,
      kept: [{ reasons: ['it is the last backup that was current'] }]
    })
    t.same(await contextsIn(volume, '1'), [CONTEXT, 'people'])
    await shred()
    for (const folder of ['3', '4'])
      t.match((await create(folder)).kept, [
        { reasons: ['it is the last backup that was current for orders'] }
      ])
    t.same(await contextsIn(volume, '1'), [CONTEXT])
    t.same(secretsOn(volume), [ADDRESS])
    await tiered.admin.deleteContext(CONTEXT)
    await create('5')
    t.same(
      await volume.directories,
      ['4', '5'],
      'the stale copy has everything, and no current one can follow'
    )
  }
)

t.test(
  'erased data leaves even if no backup is current again, because a context has left the node',
  async t => {
    const { tiered, volume, create, shred } = await withTwoContexts(t, { a: 'PRIMARY', x: 'PASSIVE_BACKUP' })
    await create('1')
    await tiered.admin.removeMember(CONTEXT, 'x')
    await shred()
    t.match(await create('2'), { current: false, reduced: [{ contexts: ['people'] }] })
    t.same(secretsOn(volume), [ADDRESS])
  }
)

for (const action of ['erase', 'shred'] as const)
  t.test(`reports a backup that is retained for the very context of a later ${action}`, async t => {
    const fixture = await withTwoContexts(t)
    const { tiered, volume, node, create } = fixture
    await create('1')
    await tiered.admin.deleteContext('people', { preserveEventStore: true })
    await eventually(() => tiered.admin.createContext({ context: 'people' }))
    await until('the context is open', () => node.eventStore.has('people'))
    t.match((await create('2')).warnings, [/Later erasures do not reach it/])
    await eventually<unknown>(fixture[action])
    const { kept, warnings } = await create('3')
    t.match(kept, [{ folder: '/backups/1', erasedContexts: ['people'] }])
    t.match(warnings, [/predates an erasure in people, and MAY STILL HOLD THE ERASED DATA/])

    const backups = await volume.backupsOf(node)
    t.equal(backups.whyRetained('/backups/1'), warnings[0], 'the reason survives a restart')
    await (await backups.start({ folder: 'manual/1', keep: 1 })).done
    t.equal(backups.whyRetained('/backups/1'), warnings[0], 'and a backup to another directory')
    await (await backups.start({ folder: '4', keep: 9 })).done
    t.equal(backups.whyRetained('/backups/1'), undefined)
  })

t.test('a context that one backup loses does not count as a reason to take it from another', async t => {
  const { tiered, volume, create } = await withTwoContexts(t)
  await tiered.admin.createContext({ context: 'third' })
  await create('1', {})
  await tiered.admin.deleteContext('third')
  await create('2', {})
  await tiered.admin.deleteContext('people')
  await create('3')
  t.same([await contextsIn(volume, '1'), await contextsIn(volume, '2')], [['third'], ['people']])
})

t.test('an interrupted backup keeps only the contexts that it is retained for', async t => {
  const { tiered, volume, create, forget } = await withTwoContexts(t)
  volume.fs.injectFault((_, path) => (path.endsWith('manifest') ? new Error('I/O error') : undefined))
  await t.rejects(create('1'), /I\/O error/)
  volume.fs.injectFault(undefined)
  t.same(secretsOn(volume), SECRETS)
  await tiered.admin.deleteContext(CONTEXT)
  await forget()
  t.match(await create('2'), {
    reduced: [{ folder: '/backups/1', contexts: ['people'] }],
    kept: [{ folder: '/backups/1', reasons: [/event files of orders/] }]
  })
  t.same(await volume.fs.list('/backups/1/contexts'), [CONTEXT])
  t.same(secretsOn(volume), [])
})

t.test('a reduced backup', async t => {
  const { tiered, volume, node, create, forget } = await withTwoContexts(t)
  const saved = await streamOf(tiered.store('a'))
  await create('1')
  await tiered.admin.deleteContext(CONTEXT)
  await forget()

  await t.test(
    'is the old or the new one after a power loss at any step, and the next run finishes it',
    async t => {
      const outcomes = new Set<string>()
      for (let step = 1, hasEnded = false; !hasEnded; step++) {
        const copy = await volume.copy(step)
        const lastStep = copy.fs.operations + step
        copy.fs.crashAfter(step)
        await copy.create(node, '2', { keep: 1 }).catch(() => {})
        hasEnded = copy.fs.operations < lastStep
        copy.fs.crash()
        await verifyDirectory('/backups/1', copy.fs)
        outcomes.add(`${await contextsIn(copy, '1')} with ${secretsOn(copy).length > 0 ? 'secrets' : 'none'}`)

        await copy.create(node, '3', { keep: 1 })
        copy.fs.crash()
        const files = (await copy.fs.list('/backups/1')).join()
        const [manifest, second] = ['manifest', 'manifest.copy'].map(name =>
          copy.fs.contentOf(`/backups/1/${name}`)
        )
        if (
          secretsOn(copy).length > 0 ||
          files !== 'contexts,manifest,manifest.copy' ||
          !manifest!.equals(second!)
        )
          t.fail(`step ${step}: the next run leaves ${files} with [${secretsOn(copy)}]`)
      }
      t.same([...outcomes], ['orders,people with secrets', 'orders with secrets', 'orders with none'])
    }
  )

  await t.test('is reported if it cannot be written, and stays intact', async t => {
    volume.fs.injectFault((_, path) => (path.endsWith('manifest.tmp') ? new Error('disk full') : undefined))
    const { reduced, warnings } = await create('2')
    volume.fs.injectFault(undefined)
    t.same(
      [reduced, warnings.at(-1)],
      [[], 'Failed to remove people from the older backup /backups/1: disk full']
    )
    t.equal((await verifyDirectory('/backups/1', volume.fs)).exitCode, 0)
  })

  await t.test('does not pass for a whole one', async t => {
    await create('3')
    t.match(await verifyDirectory('/backups/1', volume.fs), {
      exitCode: 3,
      text: /^REDUCED backup of a.*\n {2}orders: events up to token 14\nPruning removed people .*\nAll files are intact/
    })
    const directories = { events: '/events', state: '/state', journal: '/log' }
    const catalog = new BackupCatalog({
      fs: volume.fs,
      location: '/backups',
      directories,
      running: () => undefined
    })
    t.match((await catalog.list()).backups, [
      { name: '3', state: 'current' },
      {
        name: '1',
        state: 'reduced',
        removedContexts: ['people'],
        contexts: [{ name: CONTEXT }],
        problem: undefined
      }
    ])
  })

  await t.test('is restored to a new node, which has no record of the removed context', async t => {
    const restored = await createNodes(t).start('new', await volume.restore('1', 'new'))
    t.same(await streamOf(restored.eventStore.get(CONTEXT)), saved)
    const { contexts, deletions = [] } = restored.cluster.admin.metadata.snapshot()
    t.same([contexts.map(({ name }) => name), deletions], [[CONTEXT], []])
  })

  await t.test('is restored into the cluster, beside the context that it has lost', async t => {
    await restoreIntoCluster(await volume.restoreOptions('1', node.disk))
    await eventually(() => tiered.admin.createContext({ context: CONTEXT }))
    await until('the context is open', () => tiered.has('a'))
    t.same(await streamOf(tiered.store('a')), saved)
    t.equal(node.eventStore.get('people').lastToken(), 0)
  })
})
