import t, { type Test } from 'tap'
import { RECORD_HEADER_BYTES } from '../../../src/storage/index.js'
import { streamOf } from '../../eventstore/transfer-fixture.js'
import { checkpointed, until } from '../memory/memory-nodes.js'
import { CONTEXT, range, TieredNodes } from '../retention/tiered-nodes.js'
import { fileOf, flip, recordOf, scrub, untilFinding, whileDown, write } from './corruption.js'

const COUNT = 38

/** Forms a cluster in which the backup directory /monday on node a has the first five events of a segment. */
async function withBackup(t: Test, segment: number, others: Record<string, string> = {}) {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', ...others })
  await tiered.fill(COUNT)
  for (const name of Object.keys(others)) await tiered.untilEvent(COUNT - 1, name)
  await checkpointed(tiered.nodes.node('a'), tiered.group)
  const { fs } = tiered.nodes.node('a').disk
  const backup = fileOf(segment).replace('/events/', '/monday/contexts/')
  await write(fs, backup, fs.contentOf(fileOf(segment)).subarray(0, recordOf(fs, segment + 5).position))
  const before = await streamOf(tiered.store('a'))
  const changed = async (name = 'a') => {
    const now = await streamOf(tiered.store(name))
    return range(0, COUNT).filter(token => now[token] !== before[token])
  }
  return { tiered, fs, backup, changed, repair: (name = 'a') => tiered.nodes.node(name).cluster.repair }
}

function loseFile(tiered: TieredNodes, ...names: string[]): Promise<void> {
  return whileDown(tiered, names, async fs => {
    await fs.remove(fileOf(10))
    await fs.syncDirectory(`/events/${CONTEXT}`)
  })
}

for (const [kind, segment] of [
  ['a sealed segment', 10],
  ['the active segment', 30],
  ['a closed context', 30]
] as const)
  t.test(
    `${kind} keeps an event repaired from a backup, even if the backup lacks another corrupt event`,
    async t => {
      const { tiered, fs, backup, changed, repair } = await withBackup(t, segment)
      const [saved, lost] = [segment + 2, segment + 6]
      if (kind === 'a closed context') {
        await whileDown(tiered, ['a'], () => flip(fs, saved, lost))
        await untilFinding(tiered, /no replica is intact/)
      } else {
        flip(fs, saved, lost)
        await scrub(tiered, 'a')
      }
      t.same(await repair().repair(CONTEXT, '/monday'), [[saved, saved + 1]])
      await untilFinding(tiered, new RegExp(`^Event ${lost} of`))
      await fs.remove(backup)
      await tiered.nodes.start('a', tiered.nodes.crash('a'))
      await untilFinding(tiered, new RegExp(`^Event ${lost} of`))
      t.same(await repair().acceptLoss(CONTEXT), [[lost, lost + 1]])
      t.same(await changed(), [lost])
    }
  )

t.test('a partial repair rejects an event that does not match its record header', async t => {
  const { tiered, fs, backup, repair } = await withBackup(t, 10)
  // A valid frame of the same length, but from a different event.
  const [from, to, end] = [11, 12, 13].map(token => recordOf(fs, token).position) as [number, number, number]
  const content = Buffer.from(fs.contentOf(backup))
  t.equal(to - from, end - to)
  content.copy(content, to + RECORD_HEADER_BYTES, from + RECORD_HEADER_BYTES, to)
  await write(fs, backup, content)
  flip(fs, 12, 16)
  await scrub(tiered, 'a')
  const corrupt = Buffer.from(fs.contentOf(fileOf(10)))
  t.same(await repair().repair(CONTEXT, '/monday'), [])
  t.ok(fs.contentOf(fileOf(10)).equals(corrupt))
})

t.test(
  'events of a missing file that a backup has are not accepted as lost, even after a restart',
  async t => {
    const { tiered, changed, repair } = await withBackup(t, 10)
    await loseFile(tiered, 'a')
    await scrub(tiered, 'a')
    t.match(await untilFinding(tiered, /^Events 10-19/), { meaning: /^Event files on a are missing\./ })
    t.same(await repair().repair(CONTEXT, '/monday'), [])
    t.match(repair().status.corrupt, [
      { supplied: { folders: ['/monday'], tokens: '10-14', lacking: '15-19' } }
    ])
    await tiered.nodes.start('a', tiered.nodes.crash('a'))
    await until('the status names the backup directory', () =>
      tiered.admin
        .health()
        .findings.some(({ meaning }) => /10-14 are available in \/monday on a; 15-19 are not/.test(meaning))
    )
    t.same(await repair().acceptLoss(CONTEXT), [[15, 20]])
    t.same(await changed(), range(15, 20))
  }
)

t.test(
  'a loss cannot be accepted while the backup is missing, unless the operator forgets that backup',
  async t => {
    const { tiered, fs, backup, repair } = await withBackup(t, 10)
    await loseFile(tiered, 'a')
    await scrub(tiered, 'a')
    await repair().repair(CONTEXT, '/monday')
    await fs.remove(backup)
    await t.rejects(repair().acceptLoss(CONTEXT), /found tokens 10-14 in \/monday on a.*--forget-directories/)
    await repair().forgetDirectories(CONTEXT)
    t.same(await repair().acceptLoss(CONTEXT), [[10, 20]])
  }
)

t.test('no member accepts the loss of events that are in a backup on another member', async t => {
  const { tiered, changed, repair } = await withBackup(t, 10, { b: 'PASSIVE_BACKUP' })
  await loseFile(tiered, 'a', 'b')
  for (const name of ['a', 'b']) await scrub(tiered, name)
  await repair().repair(CONTEXT, '/monday')
  await t.rejects(repair('b').acceptLoss(CONTEXT), /found tokens 10-14 in \/monday on a/)
  t.same(await repair().acceptLoss(CONTEXT), [[15, 20]])
  t.same(await changed('b'), range(15, 20))
})

t.test('a read and a scrub report the same byte offset', async t => {
  const { tiered, fs, repair } = await withBackup(t, 10)
  await whileDown(tiered, ['a'], () => flip(fs, 12))
  await scrub(tiered, 'a')
  const [position] = /\d+/.exec(repair().status.corrupt[0]!.reason)!
  await t.rejects(streamOf(tiered.store('a')), new RegExp(`corrupt at byte ${position}:`))
})
