import { randomInt } from 'node:crypto'
import { closeSync, openSync, readdirSync, readFileSync, readSync, statSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import t from 'tap'
import { GetAggregateEventsRequest } from '../../../src/wire/generated/event.js'
import { encodeMessage } from '../../../src/wire/index.js'
import { ClusterProcesses } from '../../support/cluster-processes.js'
import { EventClient, testEvent } from '../../support/event-client.js'
import { until } from '../../support/until.js'

const IS_FULL = process.env.CI_FULL === '1'
const FLIPS = IS_FULL ? 100 : 30
const FLIP_EVERY_MS = IS_FULL ? 6000 : 150
const NAMES = ['n1', 'n2', 'n3']
const EVENTS_PER_AGGREGATE = 5
const PAYLOAD_BYTES = 500
/** No transaction is longer than this, so flips that are farther apart hit different events. */
const TRANSACTION_BYTES_MAX = 4096

t.setTimeout(FLIPS * FLIP_EVERY_MS + 300_000)

interface Flip {
  readonly node: string
  readonly file: string
  readonly position: number
}

t.test(
  'three nodes under load return no wrong data and heal, whichever bits flip in their files',
  async t => {
    const cluster = new ClusterProcesses({
      'axoniq.axonserver.event.segment-size': '256KB',
      // Appends fill the cache, but most reads must go to the files.
      'myelin.event.read-cache-size': '300KB',
      'myelin.event.tail-cache-size': '64KB'
    })
    t.teardown(() => cluster.remove())
    await Promise.all(NAMES.map(name => cluster.start(name)))
    await cluster.run('n1', 'init-cluster')
    const { internal } = await cluster.ports('n1')
    for (const name of ['n2', 'n3'])
      await cluster.run(name, 'register-node', '-h', 'localhost', '-p', `${internal}`)
    await cluster.settled('n1')
    const clients = NAMES.map(name => new EventClient(cluster.server(name).address))
    t.teardown(() => {
      for (const client of clients) client.close()
    })
    const directoryOf = (node: string) => join(cluster.server(node).directory, 'data', 'default')
    const filesOf = (node: string) => readdirSync(directoryOf(node)).filter(name => name.endsWith('.events'))

    const confirmed: { readonly id: string; readonly events: Buffer[] }[] = []
    const faults: string[] = []
    let reads = 0
    let isOver = false
    const check = async (client: EventClient, { id, events }: (typeof confirmed)[number]) => {
      const request = encodeMessage(GetAggregateEventsRequest, {
        aggregateId: id,
        initialSequence: 0,
        allowSnapshots: false,
        maxSequence: 0,
        minToken: 0
      })
      const found = await client.serverStream('ListAggregateEvents', request)
      if (!Buffer.concat(found).equals(Buffer.concat(events))) faults.push(`${id} has different events`)
      reads++
    }
    // A call may fail because of an election on a busy machine, but never because of corruption.
    const tolerate = (error: Error) =>
      void (/damaged|corrupt/.test(error.message) && faults.push(error.message))
    const load = clients.flatMap((client, writer) => [
      (async () => {
        for (let n = 0; !isOver; n++) {
          const id = `${writer}-${n}`
          const events = Array.from({ length: EVENTS_PER_AGGREGATE }, (_, i) =>
            testEvent(id, i, PAYLOAD_BYTES)
          )
          await client.appendEncoded(events).then(() => confirmed.push({ id, events }), tolerate)
          await delay(IS_FULL ? 100 : 20)
        }
      })(),
      (async () => {
        for (; !isOver; await delay(5))
          if (confirmed.length > 0)
            await check(client, confirmed[randomInt(confirmed.length)]!).catch(tolerate)
      })()
    ])

    await until('each node has a full segment', () => NAMES.every(name => filesOf(name).length > 1))
    const beforeBackup: Flip = { node: 'n3', file: filesOf('n3')[0]!, position: 100 }
    const flips = [beforeBackup]
    while (flips.length <= FLIPS) {
      const node = NAMES[randomInt(NAMES.length)]!
      const files = filesOf(node)
      const file = files[randomInt(files.length)]!
      const { size } = statSync(join(directoryOf(node), file))
      // One flip in four hits the last bytes, where a sealed segment has its footer.
      const position = Math.max(0, size - 1 - randomInt(randomInt(4) === 0 ? 64 : size + 1))
      const near = flips.filter(
        flip => flip.file === file && Math.abs(flip.position - position) < TRANSACTION_BYTES_MAX
      )
      if (size === 0 || new Set([node, ...near.map(flip => flip.node)]).size === NAMES.length) continue
      flipBit(join(directoryOf(node), file), position)
      flips.push({ node, file, position })
      await delay(FLIP_EVERY_MS)
    }
    isOver = true
    await Promise.all(load)
    t.comment(`${confirmed.length} transactions, ${reads} reads, flips: ${JSON.stringify(flips)}`)

    flipBit(join(directoryOf('n3'), beforeBackup.file), beforeBackup.position)
    t.match(
      await cluster.run('n3', 'backup', 'create', 'monday'),
      { exitCode: 0 },
      'a backup waits for repairs'
    )
    for (const name of NAMES)
      t.match(await cluster.run(name, 'scrub'), { exitCode: 0, output: /still corrupt: 0/ })
    for (const client of clients) for (const aggregate of confirmed) await check(client, aggregate)
    t.same(faults, [])
    const contentOf = (node: string) =>
      Buffer.concat(filesOf(node).map(file => readFileSync(join(directoryOf(node), file))))
    await until('all nodes have identical files', () =>
      NAMES.every(name => contentOf(name).equals(contentOf('n1')))
    )
    await until('the status is healthy', async () => (await cluster.run('n1', 'status')).exitCode === 0)
    for (const name of new Set(flips.map(({ node }) => node)))
      t.match(
        await (await fetch(`${cluster.server(name).url}/actuator/prometheus?diagnostic=true`)).text(),
        /^myelin_repair_repaired\S* [1-9]/m
      )
  }
)

t.test(
  'a single node reports lost events, and recovers by repairing from a backup or accepting the loss',
  async t => {
    const cluster = new ClusterProcesses({
      'axoniq.axonserver.event.segment-size': '64KB',
      'axoniq.axonserver.controldb-backup-location': 'backups'
    })
    t.teardown(() => cluster.remove())
    const server = await cluster.start('n1', { standalone: true })
    const client = new EventClient(server.address)
    t.teardown(() => client.close())
    const file = (token: number) =>
      join(server.directory, 'data', 'default', `${String(token).padStart(20, '0')}.events`)
    for (let n = 0; n < 15; n++) await client.append(`a${n}`, 0, 10, 1000)
    t.equal((await cluster.run('n1', 'backup', 'create', 'monday')).exitCode, 0)
    for (let n = 15; n < 30; n++) await client.append(`a${n}`, 0, 10, 1000)
    const starts = readdirSync(join(server.directory, 'data', 'default')).map(name =>
      Number.parseInt(name, 10)
    )
    const late = starts.find(token => token >= 150)!
    for (const token of [0, late]) flipBit(file(token), 500)

    t.match(await cluster.run('n1', 'scrub'), {
      exitCode: 1,
      output: new RegExp(`tokens 0 in .*\n.*tokens ${late} in`)
    })
    t.match(await cluster.run('n1', 'status'), {
      exitCode: 2,
      output: `Events 0, ${late} of default: no replica is intact`
    })
    t.not((await cluster.run('n1', 'backup', 'create', 'tuesday')).exitCode, 0)
    t.match(await cluster.run('n1', 'repair', '-c', 'default', '--from', 'sunday'), {
      errors: `${join(server.directory, 'backups', 'sunday')}. Specify a backup`
    })
    t.match(await cluster.run('n1', 'repair', '-c', 'default', '--from', 'monday'), {
      exitCode: 1,
      output: new RegExp(`^Repaired tokens 0\ndefault: tokens ${late} in`)
    })
    t.match(await cluster.run('n1', 'repair', '-c', 'default', '--accept-loss', '--yes'), {
      exitCode: 0,
      output: `Replaced tokens ${late} with empty placeholder events`
    })
    const status = await cluster.run('n1', 'status')
    t.match(status, { exitCode: 1, output: /backup/i }, 'only the failed backup is still reported')
    t.same(
      (await client.read(300)).map(({ sequence }) => sequence),
      Array.from({ length: 300 }, (_, n) => n % 10)
    )
    t.equal((await cluster.run('n1', 'backup', 'create', 'wednesday')).exitCode, 0)
    t.match(await cluster.run('n1', 'status'), { exitCode: 0 })
  }
)

function flipBit(path: string, position: number): void {
  const descriptor = openSync(path, 'r+')
  const byte = Buffer.alloc(1)
  readSync(descriptor, byte, 0, 1, position)
  writeSync(descriptor, Buffer.of(byte[0]! ^ (1 << randomInt(8))), 0, 1, position)
  closeSync(descriptor)
}
