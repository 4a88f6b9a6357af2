import t from 'tap'
import {
  type DeletionEvidence,
  isDeletionJustified,
  protectEventFiles,
  replaceEventFile,
  truncateEventFile,
  unlinkEventFile
} from '../../src/storage/event-file-guard.js'
import { segmentFileName } from '../../src/storage/index.js'
import { FaultyFileSystem } from '../../src/storage/testing.js'

const pathOf = (token: number, directory = '/events/orders') =>
  `${directory}/${segmentFileName(token, '.events')}`
const unlink = (path = pathOf(10)) => ({ kind: 'unlink' as const, path })
const truncate = (length: number, path = pathOf(10)) => ({ kind: 'truncate' as const, path, length })
const replace = { kind: 'replace' as const, path: pathOf(10) }
const journaled = (length: number): DeletionEvidence => ({
  kind: 'journaled',
  checkpoint: { segment: 10, length, nextToken: 12 }
})
const attested = (required: number, ...nodes: string[]): DeletionEvidence => ({
  kind: 'attested',
  nodes,
  required
})
const expired = (nextToken: number): DeletionEvidence => ({ kind: 'expired', nextToken, deletedBefore: 20 })

t.test('evidence permits only the operations that it justifies', async t => {
  const cases: [string, DeletionEvidence, Parameters<typeof isDeletionJustified>[1], boolean][] = [
    ['a staged file', { kind: 'staging' }, unlink(pathOf(10, '/events/orders/incoming-3')), true],
    ['a file of the replica is not staged', { kind: 'staging' }, unlink(), false],
    ['the tail beyond the checkpoint', journaled(500), truncate(500), true],
    ['a byte below the checkpoint', journaled(500), truncate(499), false],
    ['a segment above the checkpoint', journaled(500), unlink(pathOf(12)), true],
    ['the checkpointed segment', journaled(500), unlink(), false],
    ['a segment with no checkpointed bytes', journaled(0), unlink(), true],
    ['a sealed segment', journaled(0), unlink(pathOf(0)), false],
    ['replacement by a successor', { kind: 'successor' }, replace, true],
    ['a successor does not justify truncation', { kind: 'successor' }, truncate(0), false],
    ['enough attestations', attested(2, 'a', 'b'), unlink(), true],
    ['too few attestations', attested(2, 'a'), unlink(), false],
    ['a duplicate node counts once', attested(2, 'a', 'a'), unlink(), false],
    ['zero attestations are never enough', attested(0), replace, false],
    ['a segment of deleted events', expired(20), unlink(), true],
    ['a segment with a remaining event', expired(21), unlink(), false],
    ['a deletion by an operator', { kind: 'ordered' }, unlink(), true],
    ['a deletion by an operator does not justify a replacement', { kind: 'ordered' }, replace, false]
  ]
  for (const [name, evidence, operation, expected] of cases)
    t.equal(isDeletionJustified(evidence, operation), expected, name)
})

t.test('a protected file system lets event files be destroyed only with evidence', async t => {
  const fs = protectEventFiles(new FaultyFileSystem({ seed: 1 }), '.events')
  await fs.createDirectory('/events/orders')
  const create = async (path: string) => {
    const file = await fs.open(path, 'create')
    await file.write([Buffer.alloc(600)], 0)
    return file
  }
  const file = await create(pathOf(10))
  await create('/events/orders/other')

  await t.rejects(fs.remove(pathOf(10)), /Refusing to unlink/)
  await t.rejects(fs.rename('/events/orders/other', pathOf(10)), /Refusing to replace/)
  await t.rejects(fs.rename(pathOf(10), '/events/orders/hidden'), /Refusing to hide/)
  await t.rejects(file.truncate(0), /Refusing to truncate/)
  t.throws(() => unlinkEventFile(fs, pathOf(10), { kind: 'staging' }), /does not cover this operation/)
  t.equal(await file.size(), 600)

  await truncateEventFile(file, 500, journaled(500))
  t.equal(await file.size(), 500)
  await replaceEventFile(fs, { from: '/events/orders/other', path: pathOf(10) }, { kind: 'successor' })
  await fs.rename(pathOf(10), pathOf(20))
  await unlinkEventFile(fs, pathOf(20), { kind: 'ordered' })
  t.strictSame(await fs.list('/events/orders'), [])
})

t.test('a protected file allows synchronous writes, fsyncs and reads', async t => {
  const disk = new FaultyFileSystem({ seed: 1 })
  const file = await protectEventFiles(disk, '.events').open(pathOf(0), 'create')
  file.writeNow([Buffer.from('events')], 0)
  file.syncNow()
  t.equal(String(disk.files.get(pathOf(0))!.syncedContent), 'events')
  const target = Buffer.alloc(4)
  t.same([await file.read(target, 2), String(target)], [4, 'ents'])
})
