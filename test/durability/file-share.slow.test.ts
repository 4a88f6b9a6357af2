import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { missingProgram } from '../support/client-checks.js'
import { EventClient } from '../support/event-client.js'
import { ServerProcess } from '../support/server-process.js'

/**
 * System calls that fail on SMB, exFAT and similar file systems: creating hard links, and setting the timestamps of another user's file.
 */
const CALLS = 'link,linkat,utimensat'

t.test(
  'a node runs on a file system that supports neither hard links nor setting file timestamps',
  { skip: missingProgram('strace') ?? false, timeout: 120_000 },
  async t => {
    const prefix = ['strace', '-f', '-qq', '-e', `trace=${CALLS}`, '-e', `inject=${CALLS}:error=EPERM`]
    const properties = { 'axoniq.axonserver.replication.log-storage-folder': './log' }
    const server = await ServerProcess.start({ prefix, properties, startDeadlineMs: 60_000 })
    t.teardown(() => server.remove())
    t.teardown(() => server.stop('SIGKILL'))
    const client = new EventClient(server.address)
    t.teardown(() => client.close())
    await client.append('one', 0, 1)

    const renewals = () => {
      const text = readFileSync(join(server.directory, 'log/lock'), 'utf8')
      return Number(/"renewals":"(\d+)"/.exec(text)?.[1])
    }
    for (const endMs = Date.now() + 30_000; renewals() < 2;) {
      if (Date.now() > endMs) throw new Error('the lock was not renewed')
      await new Promise(resolve => setTimeout(resolve, 50))
    }
    const second = ServerProcess.launch({ directory: server.directory, properties })
    t.equal(await second.exited, 1)
    t.match(second.output, /Process \d+ is already using /)
    await client.append('one', 1, 1)
    await server.stop()
    t.notMatch(server.output, /failed to renew the directory lock/)
  }
)
