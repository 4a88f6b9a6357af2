import { join } from 'node:path'
import t from 'tap'
import { runMyelin } from '../../../support/command-line.js'
import { EventClient } from '../../../support/event-client.js'
import { ServerProcess } from '../../../support/server-process.js'
import { testDirectory } from '../../../support/test-directory.js'

t.test('a backup is created, verified and restored, and the new node serves its events', async t => {
  const root = testDirectory(t, { old: {}, restored: {} })
  const start = async (name: string) => {
    const server = await ServerProcess.start({ directory: join(root, name) })
    const client = new EventClient(server.address)
    t.teardown(() => server.stop('SIGKILL').then(() => client.close()))
    return client
  }
  const backup = (name: string, ...args: string[]) => runMyelin(['backup', ...args], join(root, name))

  const old = await start('old')
  await old.append('order', 0, 3)
  t.match(await backup('old', 'create', 'b'), { exitCode: 0, output: /is complete/ })
  await old.append('order', 3, 1)
  t.match(await backup('old', 'verify', 'b'), { exitCode: 0, output: /All files are intact/ })
  t.match(await backup('restored', 'restore', '../old/b'), { exitCode: 0, errors: /^$/ })

  const restored = await start('restored')
  t.same(await restored.read(3), await old.read(3))
  t.equal(await restored.lastToken(), 2)
})
