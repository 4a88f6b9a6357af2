import t from 'tap'
import { PreservedState } from '../../src/eventstore/index.js'
import { DetachedReplicas } from '../../src/eventstore/replica/detached/detached-replicas.js'
import { ManualClock, silentLogger } from '../../src/kernel/index.js'
import { FaultyFileSystem } from '../../src/storage/testing.js'

const FILE = '00000000000000000000.events'

/** The directories without a note that a disk may hold, with their files. */
const LAYOUT: Record<string, Record<string, object | string>> = {
  '_quarantine/orders.member-4': { 'note.json': { reason: 'removed', context: 'orders', atMs: 20 } },
  '_quarantine/orders.member-5': {
    'note.unfinished.json': { reason: 'superseded', context: 'orders', atMs: 10 }
  },
  '_quarantine/orders.replaced': { 'note.json': '{"reas' },
  '_quarantine.orders.member-6.unregistered': {},
  'context.orders.superseded-7': {},
  'orders.4': {},
  'orders.4/returned': { manifest: '' },
  'orders.4/restored': {},
  'orders.3': {},
  'context.orders.2': { 'preserved/manifest': '' },
  orders: { 'preserved/manifest': '' },
  'orders.from.backup': {
    'preserved/manifest': '',
    'note.json': { reason: 'removed', context: 'old', atMs: 5 }
  },
  'orders-eu': { 'preserved/manifest': '' }
}

function open() {
  const fs = new FaultyFileSystem({ seed: 1 })
  for (const [directory, files] of Object.entries(LAYOUT))
    for (const [name, content] of Object.entries({ ...files, [FILE]: 'events' }))
      fs.put(
        `/events/${directory}/${name}`,
        Buffer.from(typeof content === 'string' ? content : JSON.stringify(content))
      )
  const storage = { fs, clock: new ManualClock(), log: silentLogger, directory: '/events', suffix: '.events' }
  return { fs, detached: new DetachedReplicas(storage, () => '/events/orders.4') }
}

t.test('every directory without a note is listed, with its reason and time', async t => {
  const { detached } = open()
  const listed = (await detached.list('orders')).map(
    ({ directory, reason, atMs, isPurgeable, isComplete }) => [
      directory.replace('/events/', ''),
      reason,
      atMs,
      isPurgeable ? 'purgeable' : 'retained',
      isComplete
    ]
  )
  t.strictSame(listed, [
    ['_quarantine/orders.member-4', 'removed', 20, 'purgeable', true],
    ['_quarantine/orders.member-5', 'superseded', 10, 'purgeable', false],
    ['_quarantine/orders.replaced', 'unclaimed', 0, 'purgeable', false],
    ['_quarantine.orders.member-6.unregistered', 'unregistered', 0, 'purgeable', true],
    ['context.orders.superseded-7', 'superseded', 0, 'purgeable', true],
    ['orders.4/returned', 'replaced', 0, 'retained', false],
    ['orders.4/restored', 'restored', 0, 'retained', false],
    ['orders.3', 'unclaimed', 0, 'retained', false],
    ['context.orders.2', 'preserved', 0, 'retained', true],
    ['orders', 'preserved', 0, 'retained', true],
    ['orders.from.backup', 'restored', 5, 'retained', true]
  ])
  t.match(await detached.find('orders', 'preserved'), { directory: '/events/context.orders.2' })
  t.match(await detached.find('orders', 'restored'), { directory: '/events/orders.from.backup' })
})

t.test('only a replica in the quarantine can be purged, whatever its note says', async t => {
  const { fs, detached } = open()
  for (const replica of await detached.list('orders')) {
    const purge = detached.purge(replica, { kind: 'ordered' })
    await (replica.isPurgeable ? purge : t.rejects(purge, /only a replica in the quarantine/))
    t.equal(await fs.exists(`${replica.directory}/${FILE}`), !replica.isPurgeable, replica.directory)
  }
  t.same(await detached.listQuarantined(), [])
})

const position = { index: 1, term: 1 }
const checkpoint = { segments: { segment: 0, length: 0, nextToken: 0 } }
const MANIFEST = { contextId: 1, dcb: false, position, logEnd: position, checkpoint, segments: [] }

for (const name of ['manifest', 'keys-0'])
  t.test(`a preserved store is rejected if its file ${name} is corrupt or missing`, async t => {
    const fs = new FaultyFileSystem({ seed: 1 })
    const state = new PreservedState({ fs, directory: '/events/orders' })
    const keys = async function* () {
      yield Buffer.alloc(100, 'k')
    }
    await state.write(MANIFEST, { keys: keys() })
    await state.verify()

    const path = `${state.path}/${name}`
    const file = await fs.open(path, 'write')
    await file.write([Buffer.of(0)], 80)
    await file.close()
    await t.rejects(state.verify(), { message: `${path} is corrupt` })
    await fs.remove(path)
    await t.rejects(state.verify(), { message: `${path} is missing` })
  })
