import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { BackupCatalog } from '../../../../plugins/add-ons/backup/backup-catalog.js'
import { NodeFileSystem } from '../../../../src/storage/index.js'
import { testDirectory } from '../../../support/test-directory.js'

t.test('the catalog finds backups that cannot be restored, and bounds its search', async t => {
  const root = testDirectory(t)
  const location = join(root, 'location')
  const files = [
    'a/b/interrupted/incomplete',
    'writing/incomplete',
    'corrupt/manifest',
    'events/x/manifest',
    'node_modules/tool/manifest/index.js',
    'notes.txt',
    '../outside/manifest'
  ]
  for (const file of files) {
    mkdirSync(join(location, file, '..'), { recursive: true })
    writeFileSync(join(location, file), 'text')
  }
  symlinkSync(join(root, 'outside'), join(location, 'link'))
  const events = join(location, 'events')
  const options = {
    fs: new NodeFileSystem(),
    location,
    directories: { events, state: events, journal: events },
    running: () => join(location, 'writing')
  }
  const { backups, isTruncated } = await new BackupCatalog(options).list()
  t.strictSame(
    backups.map(({ name, state }) => `${name} ${state}`),
    ['corrupt unreadable', 'writing running', 'a/b/interrupted incomplete']
  )
  t.match(backups[0]!.problem, /does not match its checksum/)
  t.equal(isTruncated, false)
  t.match(await new BackupCatalog({ ...options, entriesMax: 3 }).list(), {
    isTruncated: true,
    backups: { length: 1 }
  })
  t.strictSame((await new BackupCatalog({ ...options, location: join(root, 'none') }).list()).backups, [])
})
