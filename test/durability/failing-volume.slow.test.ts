import { realpathSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { HealthReport } from '../../src/cluster/index.js'
import { segmentFileName } from '../../src/storage/index.js'
import { missingProgram } from '../support/client-checks.js'
import { EventClient } from '../support/event-client.js'
import { ServerProcess } from '../support/server-process.js'
import { KillLoad } from './kill-load.js'

const properties = {
  'axoniq.axonserver.event.storage': './events',
  'myelin.checkpoint.interval': '200ms'
}

t.test(
  'an EIO from the fsync of an event file stops only that context and loses no events',
  { skip: missingProgram('strace') ?? false, timeout: 180_000 },
  async t => {
    let server = await ServerProcess.start({ properties })
    t.teardown(() => server.remove())
    t.teardown(() => server.stop('SIGKILL'))
    await fetch(`${server.url}/v1/context`, {
      method: 'POST',
      headers: { 'Content-Type': 'application/json' },
      body: JSON.stringify({ context: 'tenant' })
    })
    await server.stop()

    const { directory } = server
    const file = join(realpathSync(directory), 'events/tenant', segmentFileName(0, '.events'))
    const prefix = [
      'strace',
      '-f',
      '-qq',
      '-P',
      file,
      '-e',
      'trace=fdatasync',
      '-e',
      'inject=fdatasync:error=EIO'
    ]
    server = await ServerProcess.start({ directory, prefix, properties, startDeadlineMs: 60_000 })
    const load = new KillLoad('tenant', 2)
    await load.run(server.address)
    t.ok(load.stored > 0, `${load.stored} events were acknowledged before the first fsync`)

    const get = async (path: string) => (await fetch(`${server.url}${path}`)).text()
    const { findings } = JSON.parse(await get('/v1/public/health-report')) as HealthReport
    t.match(findings, [{ kind: 'storageFailed', contexts: ['tenant'], meaning: `Cannot sync ${file}: EIO` }])
    t.match(await get('/actuator/health'), /"tenant.storageFailure":"Cannot sync/)
    const metrics = await get('/actuator/prometheus?diagnostic=true')
    t.match(metrics, /myelin_event_storage_failed\{[^}]*context="tenant"[^}]*\} 1/)
    t.match(metrics, /myelin_event_storage_failed\{[^}]*context="default"[^}]*\} 0/)
    t.match(metrics, /myelin_event_storage_failures_total\S* 1/)
    const other = new EventClient(server.address)
    t.teardown(() => other.close())
    await other.append('order', 0, 1)
    await server.stop('SIGKILL')

    server = await ServerProcess.start({ directory, properties })
    t.equal(await load.verify(server.address), undefined)
  }
)
