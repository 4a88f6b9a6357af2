import { cpSync, mkdirSync, readdirSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import t from 'tap'
import { TransformationState } from '../../../src/wire/generated/event.js'
import { wrapMessage } from '../../../src/wire/index.js'
import { event } from '../../eventstore/store-fixture.js'
import { runMyelin } from '../../support/command-line.js'
import { EventClient } from '../../support/event-client.js'
import { ServerProcess } from '../../support/server-process.js'
import { testDirectory } from '../../support/test-directory.js'
import { TransformationClient } from '../../support/transformation-client.js'
import { until } from '../../support/until.js'

t.test(
  'a script that copies only new files makes a complete backup, both during and after a transformation',
  { timeout: 300_000 },
  async t => {
    const root = testDirectory(t, { node: {}, restored: {} })
    const start = async (name: string) => {
      const server = await ServerProcess.start({ directory: join(root, name) })
      const [client, events] = [new TransformationClient(server.address), new EventClient(server.address)]
      t.teardown(() => server.stop('SIGKILL').then(() => [client.close(), events.close()]))
      return { server, client, events }
    }
    const copy = join(root, 'copy')
    const { server, client, events } = await start('node')
    await events.appendEncoded([event('jane', 0, 1000, 'personal')])
    const anonymous = event('jane', 0, 1000, 'anonymous')
    const id = await client.start('')
    await client.replace(id, [{ sequence: 0, token: 0, event: anonymous }])
    // Stall the transformation by creating a directory with the name of the new file.
    const segment = readdirSync(server.directory, { recursive: true, encoding: 'utf8' }).find(path =>
      path.endsWith('.events')
    )!
    mkdirSync(join(server.directory, dirname(segment), 'rewritten.unfinished/blocked'), { recursive: true })
    await client.apply(id, 0)
    const lastClosed = await copyBackup(server.url, copy, -1)
    t.equal(lastClosed, 0)
    t.equal((await client.newest())!.state, TransformationState.APPLYING)
    await server.stop('SIGKILL')

    t.equal((await runMyelin(['backup', 'restore', copy], join(root, 'restored'))).errors, '')
    const restored = await start('restored')
    await until(
      'the restored node has applied the transformation',
      async () =>
        (await restored.client.newest().catch(() => undefined))?.state === TransformationState.APPLIED
    )
    t.same(
      await restored.client.call('ListAggregateEvents', [wrapMessage(1, Buffer.from('jane'))], 'EventStore'),
      [anonymous]
    )
    await copyBackup(restored.server.url, copy, lastClosed)
    t.equal((await runMyelin(['backup', 'verify', copy])).errors, '')
  }
)

/** Imitates a backup script for Axon Server. Returns the last closed segment, which the next run passes as `after`. */
async function copyBackup(url: string, target: string, after: number): Promise<number> {
  const get = async <T>(path: string) => (await (await fetch(`${url}/v1/backup/${path}`)).json()) as T
  const directory = await (await fetch(`${url}/v1/backup/createControlDbBackup`, { method: 'POST' })).text()
  const events = await get<{ filenames: string[]; lastClosedSegment: number }>(
    `eventstore?lastClosedSegmentBackedUp=${after}`
  )
  const others = await Promise.all(['filenames?type=SNAPSHOT', 'log/filenames'].map(get<string[]>))
  for (const file of events.filenames.concat(...others)) cpSync(file, join(target, relative(directory, file)))
  return events.lastClosedSegment
}
