import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { createSettings } from '../../../src/kernel/config/index.js'
import { resolveJournalDirectory } from '../../../src/storage/index.js'

t.test('the journal is stored next to the state store, or in ./log if that exists', async t => {
  const directory = t.testdir({})
  const settings = createSettings({ 'axoniq.axonserver.controldb-path': 'state' }, directory)
  const [beside, earlier] = [join(directory, 'state/_journal'), join(directory, 'log')]
  t.equal(resolveJournalDirectory(settings), beside)
  mkdirSync(earlier)
  t.equal(
    resolveJournalDirectory(settings),
    earlier,
    'earlier versions required ./log, so it was created manually'
  )
  mkdirSync(beside, { recursive: true })
  writeFileSync(join(beside, 'identity'), '')
  t.equal(
    resolveJournalDirectory(settings),
    beside,
    './log was created for another purpose after the journal'
  )
  writeFileSync(join(earlier, '0000000001.journal'), '')
  t.throws(() => resolveJournalDirectory(settings), { message: /Both .* contain a journal/ })
})

t.test('a property overrides the journal directory', async t => {
  const directory = t.testdir({ log: { identity: '' } })
  for (const name of ['myelin.journal.directory', 'axoniq.axonserver.replication.log-storage-folder'])
    t.equal(resolveJournalDirectory(createSettings({ [name]: 'fast' }, directory)), join(directory, 'fast'))
})
