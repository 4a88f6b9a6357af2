import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { sha256Of } from '../../../../plugins/add-ons/backup/files.js'
import { MANIFEST_FILES } from '../../../../plugins/add-ons/backup/manifest.js'
import { ClusterProcesses } from '../../../support/cluster-processes.js'
import { runMyelin } from '../../../support/command-line.js'
import { until } from '../../../support/until.js'

const NODES = ['a', 'b']
const FINDING = /The restore has not been confirmed.*myelin confirm-restore/

/** Adds what someone who can edit the backup would: a URL in each place that stores plugins, and the claim that all is confirmed. */
function tamperWith(backup: string): void {
  const manifest = JSON.parse(readFileSync(join(backup, MANIFEST_FILES[0]), 'utf8').slice(65))
  const pluginsWith = (url: string) => ({
    revision: 1,
    records: [{ name: 'webhook', version: '1.0.0', isActive: false, intercepts: false, config: { url } }]
  })
  manifest.admin.payload.restore = { groups: [] }
  manifest.admin.payload.contexts[0].plugins = pluginsWith('https://ada:hunter2@metadata.test/in')
  manifest.contexts[0].checkpoint.plugins = {
    ...pluginsWith('https://checkpoint.test/in?key=hunter2'),
    epoch: 0
  }
  const json = JSON.stringify(manifest)
  for (const name of MANIFEST_FILES) writeFileSync(join(backup, name), `${sha256Of(json)}\n${json}`)
}

t.test('a restore says what it installs, and is a finding until it is confirmed', async t => {
  const [old, restored] = [new ClusterProcesses(), new ClusterProcesses()]
  t.teardown(() => Promise.all([old.remove(), restored.remove()]))
  await old.form(NODES)
  await old.succeed('a', 'register-application', '-a', 'operator', '-r', 'ADMIN@_admin')
  await old.succeed('a', 'register-application', '-a', 'shop', '-r', 'USE_CONTEXT@default')
  await old.succeed('a', 'register-context', '-c', 'orders')
  await old.formed(NODES, ['orders'])
  t.match(await old.succeed('a', 'confirm-restore', '--dry-run'), /No restore is waiting/)
  const backup = JSON.parse(await old.succeed('a', 'backup', 'create', 'monday', '-o', 'json')).folder
  for (const node of NODES) await old.kill(node)
  tamperWith(backup)

  const { internal } = await restored.ports('a')
  const identity = ['name=a', 'hostname=localhost', `internal-port=${internal}`]
  const restore = (...args: string[]) =>
    runMyelin(
      ['backup', 'restore', backup, ...args, ...identity.map(text => `--axoniq.axonserver.${text}`)],
      restored.directory('a')
    )
  const { installed, message } = JSON.parse(
    (
      await restore(
        '-o',
        'json',
        '--myelin.backup.schedule=0 2 * * *',
        '--myelin.backup.destination=s3://backups/shop'
      )
    ).output
  )
  t.match(installed, {
    administrators: [{ kind: 'application', name: 'operator', roles: ['ADMIN@_admin'] }],
    otherAccounts: 1,
    urls: [{ url: 'https://metadata.test/in' }, { url: 'https://checkpoint.test/in' }]
  })
  t.match(message, /revoked after \S+ work again/)
  t.match(message, /Start b with empty data directories/)
  t.match(message, /ACCESS CONTROL IS OFF.*\n.*will back up to s3:.*rehearsal/)
  t.notMatch(message, 'hunter2')

  await restored.form(NODES)
  await t.resolves(restored.formed(NODES, ['orders']), 'b returns to a context outside autocluster.contexts')
  await restored.kill('a')
  await restored.start('a')
  await restored.formed(NODES)
  const status = async (node: string) => (await restored.run(node, 'status')).output
  for (const node of NODES)
    await until(`${node} has the finding`, async () => FINDING.test(await status(node)))

  const list = await restored.succeed('b', 'confirm-restore', '--dry-run')
  t.match(list, /"operator": ADMIN@_admin.*metadata.test.*checkpoint.test/s)
  t.ok(message.includes(list), 'the command shows the same list')
  t.match(await restored.run('b', 'confirm-restore'), { errors: /Nothing was changed: add --yes/ })
  t.match(await status('a'), FINDING)
  t.match(await restored.succeed('b', 'confirm-restore', '--yes'), /The restore is confirmed/)
  for (const node of NODES)
    await until(`${node} has no finding`, async () => !FINDING.test(await status(node)))
  await until('it is audited', () => restored.server('b').output.includes('/internal/restore/confirmation'))

  const { output } = await restore('--into-cluster', '--context', 'default', '--into', 'copy')
  t.match(output, 'https://checkpoint.test/in (plugin "webhook" in copy)')
  t.notMatch(output, /Administrators|revoked|hunter2/)
})
