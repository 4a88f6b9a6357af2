import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { z } from 'zod'
import { connect, defineEvent, defineSubscription } from '../../../../src/client/entry.js'
import { Tab, withBrowser } from '../../../support/browser.js'
import { ClusterProcesses } from '../../../support/cluster-processes.js'
import { repository } from '../../../support/repository.js'

const { version } = JSON.parse(readFileSync(join(repository, 'package.json'), 'utf8'))
const event = (type: string) =>
  defineEvent(type, { schema: z.object({ patient: z.string() }), tags: ({ patient }) => ({ patient }) })
const [Booked, Paid, ReminderDue] = [event('Booked'), event('Paid'), event('ReminderDue')]

t.test('the dashboard explains a TypeScript application whose handlers fail', withBrowser(), async t => {
  const cluster = new ClusterProcesses({ 'axoniq.axonserver.cluster.auto-balancing': 'false' })
  t.teardown(() => cluster.remove())
  const [tab] = await Promise.all([Tab.open(t), cluster.form(['store', 'relay'], ['_admin'])])
  const { page } = tab
  const follow = (name: string) => page.getByRole('link', { name, exact: true }).first().click()
  let isMailboxFull = true
  for (const context of ['north', 'south']) {
    const single = ['-n', 'store', '-prop', 'replication.failure-tolerance=0']
    await cluster.succeed('store', 'register-context', '-c', context, '--dcb', ...single)
    await cluster.settled('store')
    await cluster.succeed(
      'store',
      'add-node-to-context',
      '-c',
      context,
      '-n',
      'relay',
      '-r',
      'MESSAGING_ONLY'
    )
    await cluster.settled('relay')
    // The streams are on one node, and the application's connections on the other.
    const servers = [cluster.server('relay').address]
    const client = await connect({ servers, direct: true, name: 'clinic', context, onError: () => {} })
    t.teardown(() => client.close())
    const { events } = client
    for (const patient of ['ada', 'bob']) {
      await events.append([Booked({ patient }), Paid({ patient })])
      await events.schedule(ReminderDue({ patient }), { key: `remind/${patient}`, after: '90m' })
    }
    const send = ({ patient }: { patient: string }) => {
      if (isMailboxFull && context === 'north' && patient === 'bob') throw new Error('The mailbox is full')
    }
    const policy = { tag: 'patient' } as const
    await events.start(
      defineSubscription('mails', { policy, retry: { delay: '30m' } })
        .on(Booked, send)
        .on(Paid, send)
    )
    await events.start(defineSubscription('invoices', { policy, retry: { attempts: 1 } }).on(Paid, send))
  }

  await t.test('the overview blames the application, counts its errors, and leads to the stream', async t => {
    await page.goto(cluster.server('store').url)
    await tab.shows(/The cluster is healthy, but clinic needs attention\..*Failed events in streams 2 /)
    // A rate needs two readings, and then a failure.
    await tab.shows('Handler errors per second 0 ')
    await cluster.succeed('store', 'streams', 'retry', 'mails', '-c', 'north', '--event', '2')
    await tab.shows(/Handler errors per second (0\.\d|[1-9])/)
    await tab.shows(/clinic Failing 2 failed events north, south relay /)
    t.notMatch(await page.getByLabel('Topology').textContent(), /degraded/)
    await follow('Show mails')
    await tab.shows(
      /Persistent stream mails in north.*Application clinic.* 2 Booked 0 2 Retry in \d+ min, attempt 3 .*mailbox is full.* 3 Paid 0 – Waits behind 2 – Discard/
    )
  })

  await t.test(
    "the application's page has its streams, their failures and its version, and no empty table",
    async t => {
      await follow('clinic')
      await tab.shows(
        /Unhandled events 3 .* 3 Paid invoices in north 1 Parked .* 2 Booked mails in north 2 Retry in /
      )
      await tab.shows(/Streams 4 .*mails clinic in north Retrying .*mails clinic in south Running /)
      await tab.shows(`myelin-client ${version}`)
      t.equal(await page.locator('.empty').count(), 0)
      t.same(await tab.accessibilityViolations(), [])
    }
  )

  await t.test("an entity's page has only its own story, also on a node without the events", async t => {
    await page.goto(`${cluster.server('relay').url}/#events?context=north&tag=patient=ada`)
    await tab.shows(/Pending deadlines .* remind\/ada .*Timeline .* 0 Booked .* 1 Paid /)
    t.notMatch(await tab.text(), /Unhandled|bob/)
    await tab.go('events?context=north&tag=patient=bob')
    await tab.shows(
      /Unhandled events 3 .*mailbox is full.*In 8\d min .* remind\/bob .*mails: Retry in .*invoices: Parked mails: Waits behind 2/
    )
    t.same(await tab.accessibilityViolations(), [])
    isMailboxFull = false
    for (const row of [/Booked mails/, /Paid invoices/]) {
      await page.getByRole('row', { name: row }).getByRole('button', { name: 'Retry' }).click()
      await tab.submit('Retry event')
    }
    await tab.shows(/Find other events Pending deadlines/)
  })

  await t.test('the chosen context stays across pages, and after a reload', async t => {
    await follow('Schedules')
    await tab.shows('Scheduled events of north')
    await page.getByLabel('Context').selectOption('south')
    await tab.shows('Scheduled events of south')
    await follow('Overview')
    await page.reload()
    await follow('Events')
    await tab.shows('Events of south')
    t.same(tab.errors, [])
  })
})
