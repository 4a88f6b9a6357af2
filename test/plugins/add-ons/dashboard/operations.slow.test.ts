import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { Tab, withBrowser } from '../../../support/browser.js'
import { TestAuthority } from '../../../support/certificates.js'
import { ClusterProcesses } from '../../../support/cluster-processes.js'
import { EventClient } from '../../../support/event-client.js'
import { appendOnce } from '../../../support/retry.js'
import { until } from '../../../support/until.js'

const DAY_MS = 24 * 60 * 60_000

t.test('an operator maintains the storage of a cluster', withBrowser(), async t => {
  const cluster = new ClusterProcesses({ 'axoniq.axonserver.event.segment-size': '1MB' })
  t.teardown(() => cluster.remove())
  const { certificate, key } = new TestAuthority(t.testdir()).write('node-3', {
    nowMs: Date.now() - 90 * DAY_MS
  })
  const [tab, first, second] = await Promise.all([
    Tab.open(t),
    cluster.start('node-1'),
    cluster.start('node-2'),
    cluster.start('node-3')
  ])
  const { page } = tab
  const run = async (node: string, line: string) => {
    const { exitCode, errors } = await cluster.run(node, ...line.split(' '))
    if (exitCode !== 0) throw new Error(`${line}: ${errors}`)
  }
  await run('node-1', 'init-cluster')
  await run('node-1', 'register-context -c orders')
  await run('node-1', 'register-context -c solo')
  const { internal, http } = await cluster.ports('node-1')
  for (const node of ['node-2', 'node-3']) {
    await run(node, `register-node -h localhost -p ${internal} --no-contexts`)
    for (const context of ['default', 'orders'])
      await run('node-1', `add-node-to-context -c ${context} -n ${node} -r PASSIVE_BACKUP`)
    await cluster.settled('node-1')
  }
  await run('node-1', 'add-node-to-context -c solo -n node-3 -r MESSAGING_ONLY')
  await cluster.settled('node-1')
  await cluster.kill('node-3')
  await cluster.start('node-3', {
    properties: {
      'management.health.diskspace.threshold': '1000TB',
      'server.ssl.enabled': 'true',
      'server.ssl.certificate': certificate,
      'server.ssl.certificate-private-key': key
    }
  })
  for (const context of ['default', 'orders', 'solo']) {
    const client = new EventClient(first.address, context)
    t.teardown(() => client.close())
    for (const sequence of [0, 1, 2])
      await appendOnce(client, 'a', sequence, 1, context === 'solo' ? 600_000 : 10)
  }

  await t.test('one node shows the replicas, volumes and certificates of all nodes', async t => {
    await page.goto(`${first.url}/#replicas`)
    await tab.shows(
      /default node-1 Primary Leader .* default node-3 Passive backup Follower \d+ \d+ 0 2 [\d.]+ \w*B/
    )
    await tab.shows('solo node-3 Messaging only Stores no events')
    t.same(await tab.accessibilityViolations(), [])
    await tab.go('certificates')
    await tab.shows(
      /expires soon.*node-1 HTTP No TLS.*node-3 HTTP Expires soon localhost, 127\.0\.0\.1 \S*Authority ca \S+ 9 days left/
    )
    t.same(await tab.accessibilityViolations(), [])
    await tab.go('storage')
    await tab.shows(
      /Disk space is low.*node-2 \S+ Events, State store, Journal \d+% .*node-3 .*%, low on space/
    )
    await tab.shows('The quarantine of node-1 is empty')
  })

  await t.test('a backup is started and listed, and is not overwritten', async t => {
    await tab.go('backups')
    await tab.shows(/node-1 has no backups.*solo Never/)
    const start = async () => {
      await tab.button('Back up now').click()
      await page.getByRole('textbox', { name: 'Directory' }).fill('daily/monday')
      await tab.button('Start backup').click()
    }
    await start()
    await tab.shows(/daily\/monday Complete .* node-1 .*solo.* MiB .*solo [\d.]+ s ago/)
    t.same(await tab.accessibilityViolations(), [])
    await start()
    await page.getByRole('dialog').getByRole('alert').waitFor()
    await tab.submit('Cancel')
  })

  await t.test('a scrub finds a corrupt file, which is repaired from the backup', async t => {
    const directory = join(first.directory, 'data', 'solo')
    const file = join(
      directory,
      readdirSync(directory)
        .filter(name => name.endsWith('.events'))
        .sort()[0]!
    )
    const intact = readFileSync(file)
    writeFileSync(file, Buffer.from(intact).fill(0x55, 1000, 1016), { flag: 'r+' })
    await tab.go('storage')
    await tab.button('Scrub now').click()
    await page.getByRole('dialog').getByLabel('Context').selectOption('solo')
    await tab.submit('Start scrub')
    await tab.shows(/Corrupt files 1 Node .* node-1 solo /)
    t.same(await tab.accessibilityViolations(), [])
    await tab.button('Repair').click()
    await page.getByLabel('Backup directory').fill('daily/monday')
    await tab.submit('Repair')
    await tab.shows('Repaired tokens 0 of solo. No corrupt file remains.')
    t.ok(readFileSync(file).equals(intact))
  })

  await t.test('an erasure is listed with its progress and the backup that predates it', async t => {
    const client = new EventClient(first.address, 'solo')
    t.teardown(() => client.close())
    await appendOnce(client, 'b', 0, 1, 10)
    await run('node-1', 'erase -c solo -a b --yes')
    await tab.go('erasures')
    await tab.shows('No erasure is recorded in default')
    await page.getByLabel('Context').selectOption('solo')
    await tab.shows(
      /Erase <anonymous> 1 event Complete 1 copy .*Backup \S+daily\/monday solo node-1 .*Erasure 1 and later/
    )
    t.same(await tab.accessibilityViolations(), [])
    await cluster.kill('node-3')
    await tab.shows(/replicas of node-3 are unknown: it does not respond.*1 copy, possibly more/)
    await tab.go('storage')
  })

  await t.test('quarantine entries are restored and purged', async t => {
    // An automatic purge would need the confirmation of node-3, which is down.
    for (const context of ['default', 'orders'])
      await run('node-1', `delete-node-from-context -c ${context} -n node-2`)
    await tab.shows(/No report from node-3.*Quarantine of other nodes 1 .* node-2 2 .*Open the dashboard at/)
    await page.goto(`${second.url}/#storage`)
    await tab.shows(/Quarantine 2 .*default 0 to 2 .*too few members.*orders 0 to 2 .*too few members/)
    t.same(await tab.accessibilityViolations(), [])
    const listed = await fetch(`${second.url}/internal/quarantine`)
    const [, { id, directory }] = (await listed.json()) as [unknown, { id: string; directory: string }]
    await tab.button('Purge').click()
    await tab.shows(/the members have all of its events.*This destroys no event that the members lack/)
    t.ok(await tab.button('Purge entry').isDisabled())
    await page.getByLabel('to confirm').fill(id)
    await tab.submit('Purge entry')
    await tab.shows('Quarantine 1 ')
    t.notOk(existsSync(directory))
    await tab.button('Restore').click()
    await tab.button('Restore').click()
    await tab.shows(
      new RegExp(`Restored 3 events.*create the context default-restored with node-2 as a member.*:${http}`)
    )
    await run('node-1', 'register-context -c default-restored -n node-2')
    const client = new EventClient(second.address, 'default-restored')
    t.teardown(() => client.close())
    await until('the context has the events', async () => (await client.lastToken().catch(() => -1)) === 2)
  })
})
