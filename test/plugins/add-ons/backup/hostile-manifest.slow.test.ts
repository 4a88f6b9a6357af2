import t, { type Test } from 'tap'
import { sha256Of } from '../../../../plugins/add-ons/backup/files.js'
import { MANIFEST_FILES } from '../../../../plugins/add-ons/backup/manifest.js'
import { restoreIntoCluster } from '../../../../plugins/add-ons/backup/restore-into-cluster.js'
import { encodeKeyValue } from '../../../../src/eventstore/core/state/key-values.js'
import { SeededRandom } from '../../../../src/storage/testing.js'
import { MemoryDisk } from '../../../cluster/memory/memory-node.js'
import { createNodes } from '../../../cluster/memory/memory-nodes.js'
import { CONTEXT, TieredNodes } from '../../../cluster/retention/tiered-nodes.js'
import { streamOf } from '../../../eventstore/transfer-fixture.js'
import { useEverything } from './all-features.js'
import { openDirectory, verifyDirectory } from './directory-backups.js'
import { BackupVolume } from './memory-backups.js'

const IS_FULL = process.env.CI_FULL === '1'
const BACKUP = '/backups/1'
/** Makes the event storage exist. */
const UNRELATED_FILE = '/events/notes.txt'
const REFUSAL =
  /^The manifest in \S+ is invalid: |^The backup in \S+ (is corrupt: |was written by Myelin)|is not a usable backup/
const HOSTILE_VALUES = [
  undefined,
  null,
  true,
  -1,
  0,
  0.5,
  7,
  2 ** 31,
  1e300,
  '',
  '..',
  '../../x',
  '/etc/x',
  'a\0b',
  'x'.repeat(5000),
  [],
  [null],
  {}
]

type Path = readonly string[]
// biome-ignore lint/suspicious/noExplicitAny: the tests put values of any type anywhere in the manifest.
type Json = any

/** Yields the path of every value in a JSON document. */
function* pathsIn(value: unknown, path: Path = []): Generator<Path> {
  if (path.length > 0) yield path
  if (typeof value === 'object' && value !== null)
    for (const [key, item] of Object.entries(value)) yield* pathsIn(item, [...path, key])
}

t.test('a backup with an altered manifest', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
  await useEverything(tiered, 'converted')
  await tiered.admin.createContext({ context: 'Orders' })
  const volume = new BackupVolume()
  await volume.create(tiered.nodes.node('a'), '1')
  const events = await streamOf(tiered.store('a'), 0)
  await tiered.nodes.remove()
  const original = JSON.stringify((await openDirectory(volume.fs, BACKUP)).manifest)

  const putManifest = (json: string) => {
    for (const name of MANIFEST_FILES)
      volume.fs.put(`${BACKUP}/${name}`, Buffer.from(`${sha256Of(json)}\n${json}`))
  }
  /** Alters the manifest, and recomputes its checksum as an attacker would. */
  const alter = (change: (manifest: Json) => unknown) => {
    const manifest = JSON.parse(original)
    change(manifest)
    putManifest(JSON.stringify(manifest))
  }
  const isUntouched = ({ fs, store }: MemoryDisk) =>
    fs.paths.every(path => path === UNRELATED_FILE) && store.storedValues.length === 0
  const rejectsEverywhere = async (t: Test, error: RegExp, name: string) => {
    const disk = new MemoryDisk()
    disk.fs.put(UNRELATED_FILE, Buffer.alloc(0))
    await t.rejects(verifyDirectory(BACKUP, volume.fs), error, `verify: ${name}`)
    await t.rejects(volume.restore('1', 'new', disk), error, `restore: ${name}`)
    await t.rejects(
      volume.restoreOptions('1', disk, { [CONTEXT]: 'copy' }).then(restoreIntoCluster),
      error,
      `into a cluster: ${name}`
    )
    t.ok(isUntouched(disk), 'nothing was written')
  }
  const named = (contexts: Json[], name = CONTEXT) => contexts.find(context => context.name === name)
  const record = (manifest: Json, name?: string) => named(manifest.admin.payload.contexts, name)

  await t.test('is rejected if its fields contradict each other', async t => {
    const cases: [RegExp, (manifest: Json) => unknown][] = [
      [
        /"..\/x" is not a valid name/,
        m => [record(m), named(m.contexts)].map(one => Object.assign(one, { name: '../x' }))
      ],
      [
        /"orders" is not a directory of context Orders/,
        m => Object.assign(record(m, 'Orders'), { directory: CONTEXT })
      ],
      [
        /two contexts have the directory orders/,
        m => Object.assign(record(m, 'Orders'), { directory: 'Orders' })
      ],
      [
        /two contexts have the directory orders/,
        m => Object.assign(record(m, 'Orders'), { directory: 'context.Orders' })
      ],
      [
        /two contexts have the id/,
        m => Object.assign(record(m, 'Orders'), { contextId: record(m).contextId })
      ],
      [
        /two contexts have the Raft group/,
        m => Object.assign(record(m, 'Orders'), { group: record(m).group })
      ],
      [/requires a feature version/, m => Object.assign(m.admin.position.membership, { rules: 99 })],
      [/two contexts have the name/, m => m.contexts.push(m.contexts[0])],
      [/two files have the path/, m => named(m.contexts).keys.push(named(m.contexts).keys[0])],
      [/are not consecutive/, m => named(m.contexts).segments.splice(1, 1)],
      [/do not contain its first event/, m => named(m.contexts).segments.shift()],
      [/do not end at its checkpoint/, m => named(m.contexts).segments.pop()],
      [/fields that are local to a node/, m => Object.assign(named(m.contexts).checkpoint, { keySpace: 2 })],
      [
        /does not contain the events/,
        m => Object.assign(named(m.contexts).segments[0].summary, { recordsCrc: 1 })
      ]
    ]
    for (const [error, change] of cases) {
      alter(change)
      await rejectsEverywhere(t, error, error.source)
    }
  })

  await t.test('is rejected if it is not a manifest at all', async t => {
    for (const [json, error] of [
      ['{', /is not valid JSON/],
      ['null', /it must be a JSON object/],
      [original.replace('{', `{"deep":${'['.repeat(100_000)}${']'.repeat(100_000)},`), /nested too deeply/]
    ] as const) {
      putManifest(json)
      await rejectsEverywhere(t, error, error.source)
    }
  })

  await t.test('is rejected if a key file is garbled, even though its checksum matches', async t => {
    const path = `${BACKUP}/contexts/orders/0.keys`
    const intact = Buffer.from(volume.fs.contentOf(path))
    const pair = (...key: number[]) => encodeKeyValue(Buffer.of(...key), Buffer.from('value'))
    for (const [content, error] of [
      [Buffer.alloc(100, 0xff), /ends in the middle/],
      [intact.subarray(0, -1), /ends in the middle/],
      [Buffer.alloc(64), /a key that no context can have/],
      [pair(0x43), /a key that no context can have/],
      [Buffer.concat([pair(0x53, 2), pair(0x53, 1)]), /out of order/]
    ] as const) {
      volume.fs.put(path, content)
      alter(m =>
        Object.assign(named(m.contexts).keys[0], { bytes: content.length, sha256: sha256Of(content) })
      )
      await rejectsEverywhere(t, error, error.source)
    }
    volume.fs.put(path, intact)
  })

  await t.test(
    'cannot restore two contexts whose names differ only in case into a cluster at once',
    async t => {
      putManifest(original)
      await t.rejects(restoreIntoCluster(await volume.restoreOptions('1', new MemoryDisk())), /only in case/)
    }
  )

  await t.test(
    'is either rejected before any write, or yields a working node, whichever value is replaced',
    async t => {
      const random = new SeededRandom(1)
      const counts = { rejected: 0, started: 0 }
      const failures: string[] = []
      const restore = async (disk: MemoryDisk) => {
        try {
          await volume.restore('1', 'new', disk)
        } catch (error) {
          if (!REFUSAL.test((error as Error).message)) throw error
          if (!isUntouched(disk)) throw new Error('the rejected restore has written something')
          counts.rejected++
          return false
        }
        const stray = disk.fs.paths.find(path => !/^\/events\/(orders|Orders\.2)\/\d{20}\.events$/.test(path))
        if (stray !== undefined) throw new Error(`the restore has written ${stray}`)
        return true
      }
      const start = async (disk: MemoryDisk) => {
        const nodes = createNodes(t)
        const { eventStore } = await nodes.start('new', disk)
        counts.started++
        // A manifest that lists no contexts is valid.
        if (eventStore.has(CONTEXT)) {
          const store = eventStore.get(CONTEXT)
          if ((await streamOf(store, 0)).length !== events.length) throw new Error('events are missing')
        }
        await nodes.remove()
        if (nodes.fatals.length > 0) throw new Error(nodes.fatals[0])
      }
      for (const path of pathsIn(JSON.parse(original)))
        for (const value of HOSTILE_VALUES.filter(() => random.chance(IS_FULL ? 0.5 : 0.1))) {
          alter(manifest => {
            path.slice(0, -1).reduce((parent, key) => parent[key], manifest)[path.at(-1)!] = value
          })
          const disk = new MemoryDisk()
          try {
            if ((await restore(disk)) && random.chance(0.15)) await start(disk)
          } catch (error) {
            failures.push(`${path.join('.')} = ${JSON.stringify(value)?.slice(0, 20)}: ${error}`)
          }
        }
      t.same(failures, [])
      t.ok(counts.rejected > 200 && counts.started > 10, JSON.stringify(counts))
    }
  )
})
