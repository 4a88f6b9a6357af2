import { join } from 'node:path'
import t from 'tap'
import { Event, ScheduleEventRequest } from '../../../../src/wire/generated/event.js'
import { decodeMessage, encodeMessage } from '../../../../src/wire/index.js'
import { allSettled } from '../../../support/cluster-processes.js'
import { runInProcess, runMyelin } from '../../../support/command-line.js'
import { EventClient, testEvent } from '../../../support/event-client.js'
import { ServerProcess } from '../../../support/server-process.js'
import { testDirectory } from '../../../support/test-directory.js'

const HOUR_MS = 3_600_000

t.test('a scheduled event survives a restore and a context deletion, and is published when due', async t => {
  const root = testDirectory(t, {
    old: {},
    restored: {},
    'later.cjs': `const { now } = Date; Date.now = () => now() + ${HOUR_MS}`
  })
  const directory = join(root, 'restored')
  let server = await ServerProcess.start({ directory: join(root, 'old') })
  t.teardown(() => server.stop('SIGKILL'))
  const run = async (...args: string[]) =>
    t.equal((await runInProcess([...args, '-S', server.url])).errors, '')
  const restore = async (...args: string[]) =>
    (await runMyelin(['backup', 'restore', '../old/b', ...args], directory)).errors
  const clientOf = (context: string) => {
    const client = new EventClient(server.address, context)
    t.teardown(() => client.close())
    return client
  }
  const scheduled = { instant: Date.now() + HOUR_MS, event: decodeMessage(Event, testEvent('reminder', 0)) }
  await clientOf('default').unary(
    '/io.axoniq.axonserver.grpc.event.EventScheduler/ScheduleEvent',
    encodeMessage(ScheduleEventRequest, scheduled)
  )
  await run('backup', 'create', 'b')
  await server.stop('SIGKILL')

  t.equal(await restore(), '')
  const asCopy = ['-c', 'default', '--into', 'copy', '--into-cluster']
  t.equal(await restore(...asCopy), '')
  t.match(await restore(...asCopy), /already contains a restored context/)
  server = await ServerProcess.start({ directory })
  await run('delete-context', '-c', 'default', '--preserve-event-store')
  await server.stop('SIGKILL')

  server = await ServerProcess.start({ directory, env: { NODE_OPTIONS: '--require ../later.cjs' } })
  for (const context of ['default', 'copy']) {
    await run('register-context', '-c', context)
    await allSettled(server.url)
    if (context === 'copy') await run('arm-context', '-c', context, '--yes')
    t.same(await clientOf(context).read(1), [{ token: 0, aggregate: 'reminder', sequence: 0 }], context)
  }
})
