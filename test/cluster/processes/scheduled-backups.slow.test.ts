import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { BackupList, NodeJson } from '../../../src/api/index.js'
import { ClusterProcesses } from '../../support/cluster-processes.js'
import { testDirectory } from '../../support/test-directory.js'
import { until } from '../../support/until.js'

const ROLE = { 'myelin.autocluster.role': 'PASSIVE_BACKUP' }

t.test(
  'a backup node that has only properties joins, takes scheduled backups, and reports their failure',
  async t => {
    const location = testDirectory(t)
    const nodes = new ClusterProcesses()
    t.teardown(() => nodes.remove())
    const properties = {
      ...(await nodes.autocluster('a')),
      ...ROLE,
      'axoniq.axonserver.controldb-backup-location': location,
      'myelin.backup.schedule': '* * * * * *',
      'myelin.backup.keep': '2'
    }
    const get = async <T>(node: string, path: string) =>
      (await (await fetch(nodes.server(node).url + path)).json()) as T
    const list = () => get<BackupList>('x', '/internal/backups/list')
    const status = async () => (await nodes.run('a', 'status')).output

    await t.rejects(
      nodes.start('a', { properties }),
      /first node, which bootstraps the cluster and must be a PRIMARY/
    )
    await t.rejects(nodes.start('a', { properties: ROLE }), /autocluster.first is not set/)
    await t.rejects(
      nodes.start('a', { properties: { 'myelin.backup.schedule': 'nightly' } }),
      /"nightly", which is invalid/
    )

    await nodes.start('a', { standalone: true })
    await nodes.start('x', { properties })
    const seen = new Set<string>()
    await until('the third backup has replaced the first', async () => {
      const current = (await list()).backups
        .filter(({ state }) => state === 'current')
        .map(({ folder }) => folder)
      for (const folder of current) seen.add(folder)
      return seen.size >= 3 && current.length === 2
    })
    t.match(await get<NodeJson[]>('a', '/v1/public'), [{ role: 'PRIMARY' }, { role: 'PASSIVE_BACKUP' }])
    t.match(await nodes.contexts('a'), [
      { context: '_admin', roles: { length: 1 } },
      { roles: { length: 2 } }
    ])

    await nodes.server('x').stop()
    rmSync(join(location, 'scheduled'), { recursive: true })
    writeFileSync(join(location, 'scheduled'), 'not a directory')
    await nodes.start('x', { properties })
    await until('the cause is known', async () =>
      /not a directory|ENOTDIR/.test((await list()).schedule?.failure ?? '')
    )
    await until('the status of another node reports it', async () =>
      /A scheduled backup failed or was not taken on x.*: myelin backup list -S/.test(await status())
    )
    t.match((await nodes.run('x', 'backup', 'list')).errors, /ENOTDIR/)
    const metrics = await (await fetch(`${nodes.server('x').url}/actuator/prometheus?diagnostic=true`)).text()
    t.match(metrics, /^myelin_backup_schedule_failing\S* 1/m)
    t.match(metrics, /^myelin_status_finding\{.*kind="backupFailed".*node="x".* 1/m)
    rmSync(join(location, 'scheduled'))
    await until('a backup succeeds again', async () => (await list()).schedule?.failure === undefined)
  }
)
