import assert from 'node:assert/strict'
import { cp, rm } from 'node:fs/promises'
import { join } from 'node:path'
import t from 'tap'
import { type Client, connect, rpcs } from '../../../src/client/entry.js'
import { collect, unique } from '../../client/support/helpers.js'
import { ClusterProcesses } from '../../support/cluster-processes.js'
import { runMyelin } from '../../support/command-line.js'
import { taggedEvent } from '../../support/dcb-messages.js'
import { testDirectory } from '../../support/test-directory.js'
import { until } from '../../support/until.js'
import { withSecret } from '../add-ons/encryption/fixtures.js'

const ENDED = { code: 'AXONIQ-2021' }
const PROPERTIES = { 'myelin.plugins': '+encryption', 'axoniq.axonserver.devmode.enabled': 'true' }
const { DcbEventStore, Receipts } = rpcs
const OTHER = taggedEvent({ id: 'id', name: 'Other', tags: [] })
const TAG = { sequence: 0, tag: [{ key: Buffer.from('vip'), value: Buffer.from('yes') }] }

/** Returns the calls of a caching client. Each has a connection of its own, so that it works across restarts. */
function clientOf(cluster: ClusterProcesses, node: string, context: string) {
  const using = async <T>(use: (client: Client) => Promise<T>): Promise<T> => {
    const client = await connect({ servers: [cluster.server(node).address], direct: true, context })
    return use(client).finally(() => client.close())
  }
  // The marker is beyond the head, so only the generation can fail.
  const conditionOf = (generation: string) => ({ consistencyMarker: 1000, criterion: [], generation })
  const source = (generation: string) =>
    using(async client => {
      const responses = await collect(client.call(DcbEventStore.Source, [{ generation }]))
      return responses.at(-1)!.generation ?? ''
    })
  const append = (generation: string) =>
    using(client =>
      collect(client.call(DcbEventStore.Append, [{ condition: conditionOf(generation), event: [OTHER] }]))
    )
  const appendOnce = (generation: string, key = unique('key')) =>
    using(async client => {
      const request = { key, condition: conditionOf(generation), taggedEvent: OTHER }
      return (await collect(client.call(Receipts.Append, [request])))[0]!
    })
  const join = () =>
    using(({ events }) =>
      events.append([{ type: 'Joined', tags: { person: '7' }, data: { id: '7', name: 'Ada', email: 'a@b' } }])
    )
  /** A new context issues no generation until it has agreed on its feature version. */
  async function issue(): Promise<string> {
    await until('a generation is issued', async () => (await source('')) !== '')
    return source('')
  }
  async function hasEnded(generation: string): Promise<void> {
    for (const call of [source, append, appendOnce]) await assert.rejects(call(generation), ENDED)
  }
  return { using, source, append, appendOnce, join, issue, hasEnded }
}

t.test('generations hold and end on every node, also across a failover', { timeout: 300_000 }, async t => {
  const root = testDirectory(t)
  const cluster = new ClusterProcesses(PROPERTIES)
  t.teardown(() => cluster.remove())
  const nodes = ['a', 'b', 'c', 'd']
  const properties = await cluster.autocluster('a', ['_admin'])
  await Promise.all(
    nodes.map(node => cluster.start(node, { properties, directory: withSecret(join(root, node)) }))
  )
  await cluster.formed(nodes, ['_admin'])
  const run = (command: string) => cluster.succeed('d', ...command.split(' '))
  for (const context of ['clubs', 'shops']) await run(`register-context -c ${context} --dcb -n a,b,c -m d`)
  await cluster.settled('a')
  const gateway = clientOf(cluster, 'd', 'clubs')
  const tenant = clientOf(cluster, 'd', 'shops')
  const untouched = await tenant.issue()
  await t.resolves(gateway.hasEnded(untouched), 'a generation belongs to one context')

  const changes: Record<string, () => Promise<unknown>> = {
    async 'activating a plugin'() {
      await run('configure-plugin -c clubs -p encryption -prop key=secret:master fields=Joined:$.id:$.email')
      await run('activate-plugin -c clubs -p encryption')
      await gateway.join()
    },
    shred: () => run('shred -c clubs --yes 7'),
    erase: () => run('erase -c clubs --tag person=7 --field $.name --yes'),
    AddTags: () => gateway.using(client => collect(client.call(DcbEventStore.AddTags, [TAG]))),
    RemoveTags: () => gateway.using(client => collect(client.call(DcbEventStore.RemoveTags, [TAG])))
  }
  for (const [name, change] of Object.entries(changes)) {
    let generation = await gateway.issue()
    for (const node of nodes) {
      const { source, append, appendOnce } = clientOf(cluster, node, 'clubs')
      await append(generation)
      generation = await source((await appendOnce(generation)).generation)
      t.match(generation, /^[!-~]{1,256}$/)
    }
    await change()
    for (const node of nodes) await t.resolves(clientOf(cluster, node, 'clubs').hasEnded(generation), name)
  }

  const ended = await gateway.issue()
  const receipt = await gateway.appendOnce(ended, 'key')
  await changes.AddTags!()
  const current = await gateway.issue()
  const { leader } = (await cluster.contexts('d')).find(({ context }) => context === 'clubs')!
  await cluster.kill(leader!)
  await until('there is a new leader', async () =>
    (await cluster.contexts('d')).every(listed => listed.leader !== null && listed.leader !== leader)
  )
  await t.resolves(gateway.hasEnded(ended))
  await t.resolves(gateway.append(current))
  t.strictSame(await gateway.appendOnce(ended, 'key'), { ...receipt, isRepeat: true, generation: '' })
  await t.resolves(tenant.append(untouched), 'another context is not affected')
})

t.test('a generation survives a restart, but not a rollback, a restore, retention or a purge', async t => {
  const cluster = new ClusterProcesses(PROPERTIES)
  t.teardown(() => cluster.remove())
  await cluster.start('a')
  const run = (command: string) => cluster.succeed('a', ...command.split(' '))
  await run('init-cluster --dcb')
  const restart = async (meanwhile: () => Promise<unknown>) => {
    await cluster.server('a').stop()
    await meanwhile()
    await cluster.start('a')
    await cluster.settled('a')
  }
  const [directory, copy] = [cluster.directory('a'), cluster.directory('spare')]
  const client = clientOf(cluster, 'a', 'default')
  await client.join()
  const early = await client.issue()
  await run('backup create backup')

  await restart(() => cp(directory, copy, { recursive: true }))
  const { generation: lost } = await client.appendOnce(early)
  await restart(() => rm(directory, { recursive: true }).then(() => cp(copy, directory, { recursive: true })))
  await client.append(early)
  await t.resolves(client.hasEnded(lost), 'rollback')

  await restart(async () => {
    await rm(join(directory, 'data'), { recursive: true })
    const { exitCode, errors } = await runMyelin(['backup', 'restore', 'backup'], directory)
    assert.equal(exitCode, 0, errors)
  })
  const restored = await client.issue()
  await t.resolves(client.hasEnded(early), 'restore')

  await run('purge-events --yes')
  await client.join()
  const purged = await client.issue()
  await t.resolves(client.hasEnded(restored), 'purge')

  await run('update-context -c default -prop event.retention-time=1ms event.retention-deletes-last-copy=true')
  await until('the events are deleted', () =>
    client.source('').then(
      () => false,
      () => true
    )
  )
  await t.resolves(client.hasEnded(purged), 'retention')
})
