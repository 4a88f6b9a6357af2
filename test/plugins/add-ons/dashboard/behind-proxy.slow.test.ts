import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { Event } from '../../../../src/wire/generated/event.js'
import { decodeMessage, encodeMessage } from '../../../../src/wire/index.js'
import { Tab, withBrowser } from '../../../support/browser.js'
import { EventClient, testEvent } from '../../../support/event-client.js'
import { listen, prefixingProxy } from '../../../support/http-servers.js'
import { becomes } from '../../../support/retry.js'
import { ServerProcess } from '../../../support/server-process.js'

const AGGREGATE = 'a/b c&d#é 注文'
/** Pairs of a payload and the text that the dashboard shows for it. */
const PAYLOADS = [
  ['{"id":9007199254740993,"text":"a,\\"b:{"}', '{ "id": 9007199254740993, "text": "a,\\"b:{" }'],
  ['<a><script>alert(1)</script></a>', '<a> <script>alert(1)</script> </a>'],
  [Buffer.from([0, 1, 254]), '000000 00 01 fe'],
  [Buffer.from([0x61, 0xc3, 0x28]), '61 c3 28 a.('],
  [`${'long text '.repeat(104_857)}ending`, 'first 32 KiB of 1 MiB']
] as const

t.test(
  'the dashboard works with access control and a context path, behind a proxy that adds its own prefix',
  withBrowser(),
  async t => {
    const server = await ServerProcess.start({
      properties: {
        'server.servlet.context-path': '/axon',
        'axoniq.axonserver.accesscontrol.enabled': 'true',
        'axoniq.axonserver.accesscontrol.internal-token': 'a-token-of-all-the-nodes'
      }
    })
    t.teardown(() => server.remove())
    const base = `${await prefixingProxy(t, '/outer', () => server.url)}/axon`
    const headers = {
      'AxonIQ-Access-Token': readFileSync(join(server.directory, 'security', '.token'), 'utf8').trim(),
      'Content-Type': 'application/json'
    }
    const post = (path: string, json: object) =>
      fetch(base + path, { method: 'POST', headers, body: JSON.stringify(json) })
    await post('/v1/users', {
      userName: 'ann',
      password: 'a-long-password',
      roles: ['ADMIN', 'USE_CONTEXT@default']
    })
    await post('/v1/users', { userName: 'bob', password: 'a-long-password', roles: ['MONITOR@default'] })
    const token = await post('/v1/applications', {
      name: 'shop',
      roles: [{ context: 'default', roles: ['USE_CONTEXT'] }]
    })
    const client = new EventClient(server.address, 'default', await token.text())
    t.teardown(() => client.close())
    await client.appendEncoded(PAYLOADS.map(([payload], sequence) => eventOf(sequence, Buffer.from(payload))))
    await client.append('other', 0, 30)
    const tab = await Tab.open(t)
    const { page } = tab
    const logIn = async (name: string) => {
      await page.getByLabel('User name').fill(name)
      await page.keyboard.press('Tab')
      await page.keyboard.type('a-long-password\n')
      await tab.shows(`Log out ${name}`)
    }

    await t.test('a deep link opens its view after login', async t => {
      await page.goto(`${base}#events?at=0`)
      await tab.shows('myelin register-user')
      t.same(await tab.accessibilityViolations(), [])
      await logIn('ann')
      await tab.shows('Event 0')
    })

    await t.test('payloads are shown exactly, and Next moves to the following event', async t => {
      await tab.shows('large 9007199254740993')
      const position = await tab.button('Next').boundingBox()
      for (const [token, [, shown]] of PAYLOADS.entries()) {
        if (token > 0) await tab.button('Next').press('Enter')
        await tab.shows(shown)
        t.same(await tab.button('Next').boundingBox(), position)
      }
      await tab.button('Show 1 MiB').click()
      await tab.shows('text ending')
    })

    await t.test('events are browsed by aggregate, token and time', async () => {
      await page.getByRole('link', { name: AGGREGATE }).click()
      await page.getByRole('link', { name: '0', exact: true }).click()
      await tab.shows(/Event 0 Aggregate a\/b.*"id": 9007199254740993/)
      await tab.go('events')
      await tab.shows('Size 10 ')
      await tab.button('Previous').click()
      await tab.shows('Size 0 ')
      await page.getByLabel('Show times as').selectOption('UTC')
      await page.getByLabel('From token').fill('')
      await page.getByLabel('Since').fill('2020-01-03T00:00')
      await tab.button('Show').click()
      await tab.shows('Size 2 2020-01-03 00:00:00 UTC')
      await tab.go('events?aggregate=unknown')
      await tab.shows('No matching events')
    })

    await t.test('a log level is changed with the keyboard', async t => {
      await tab.go('settings?log-levels=ROOT&properties=context-path')
      await tab.shows('server.servlet.context-path /axon')
      await tab.button('Change').press('Enter')
      await tab.shows('Log level of ROOT')
      t.same(await tab.accessibilityViolations(), [])
      for (const key of ['D', 'Tab', 'Enter']) await page.keyboard.press(key)
      await tab.shows('ROOT DEBUG')
      await becomes('the focus returns', () => page.evaluate('document.activeElement.textContent'), 'Change')
    })

    await t.test('no view has accessibility violations, errors or external requests', async t => {
      const views = {
        overview: 'The cluster is healthy',
        contexts: 'Replication groups',
        'contexts?name=default': 'Size per replica',
        'events?token=32': 'Oldest',
        'events?at=0': 'Metadata',
        query: 'Events by type',
        'settings?log-levels=ROOT&properties=context-path': 'ROOT DEBUG'
      }
      for (const [hash, text] of Object.entries(views)) {
        await tab.go(hash)
        await tab.shows(text)
        t.same(await tab.accessibilityViolations(), [], hash)
      }
      t.same(tab.errors, [])
      t.same(
        tab.requests.filter(request => !request.includes(` ${base}`)),
        []
      )
    })

    await t.test('a cross-origin page can neither read nor change anything', async t => {
      await page.goto(
        await listen(t, (_incoming, outgoing) => outgoing.setHeader('Content-Type', 'text/html').end())
      )
      await t.rejects(page.evaluate(`fetch('${base}/internal/dashboard/state', { credentials: 'include' })`))
      await page.evaluate(
        `fetch('${base}/v1/context', { method: 'POST', mode: 'no-cors', credentials: 'include', body: new Blob(['{"context":"evil"}']) }).catch(() => {})`
      )
      await server.waitFor(/POST \S*\/v1\/context.*403/, 60_000)
      t.notMatch(await (await fetch(`${base}/v1/public/context`, { headers })).text(), 'evil')
    })

    await t.test(
      'an expired session redirects to the login page, and the MONITOR role gets a read-only view',
      async t => {
        await page.goto(`${base}/`)
        await tab.shows('The cluster is healthy')
        await page.context().clearCookies()
        await tab.go('applications')
        await logIn('bob')
        await tab.go('contexts')
        await tab.shows('Contexts 1')
        t.notMatch(await tab.text(), /_admin|New context|Search/)
        t.equal((await page.request.get(`${base}/internal/dashboard/events`)).status(), 403)
        await tab.button('Log out bob').click()
        await tab.shows('You are logged out')
      }
    )
  }
)

function eventOf(sequence: number, data: Buffer): Buffer {
  return encodeMessage(Event, {
    ...decodeMessage(Event, testEvent(AGGREGATE, sequence)),
    timestamp: Date.UTC(2020, 0, 1 + sequence),
    payload: { type: 'Unusual', revision: '', data },
    // The encoder also accepts a bigint, although its type says number.
    metaData: { large: { data: { $case: 'numberValue', value: 9007199254740993n as never } } }
  })
}
