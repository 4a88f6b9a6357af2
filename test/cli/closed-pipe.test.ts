import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import t from 'tap'
import { inheritedEnvironment } from '../support/server-process.js'
import { shippedServer } from '../support/shipped-server.js'

t.test('a command ends normally if the reader of its output has closed the pipe', async t => {
  const child = spawn(process.execPath, [shippedServer(), 'config', 'check'], {
    cwd: t.testdir(),
    env: inheritedEnvironment
  })
  child.stdout.destroy()
  const [stderr, [exitCode]] = await Promise.all([text(child.stderr), once(child, 'close')])
  t.same({ stderr, exitCode }, { stderr: '', exitCode: 0 })
})
