import t from 'tap'
import { Tab, withBrowser } from '../../../support/browser.js'
import { appendRequest } from '../../../support/dcb-messages.js'
import { EventClient } from '../../../support/event-client.js'
import { listen } from '../../../support/http-servers.js'
import { becomes } from '../../../support/retry.js'
import { ServerProcess } from '../../../support/server-process.js'
import { until } from '../../../support/until.js'
import { call } from '../../rest/http-client.js'

t.test('one node without access control', withBrowser(), async t => {
  const server = await ServerProcess.start({
    standalone: false,
    properties: { 'myelin.http.allowed-hosts': 'axon.example' }
  })
  t.teardown(() => server.remove())
  const tab = await Tab.open(t, ['--host-resolver-rules=MAP *.example 127.0.0.1', '--no-proxy-server'])
  const { page } = tab
  const { grpcInternalPort: internalPort } = (await call(`${server.url}/v1/public/me`)).body as Record<
    string,
    number
  >
  const base = `http://axon.example:${server.httpPort}`
  const follow = (name: string) => tab.typeAt(page.getByRole('link', { name, exact: true }).first(), '\n')
  const press = (name: string) => tab.typeAt(tab.button(name), '\n')
  const client = new EventClient(server.address, 'school')
  t.teardown(() => client.close())
  const append = (id: string) =>
    client.unary(
      '/io.axoniq.axonserver.grpc.event.dcb.DcbEventStore/Append',
      appendRequest([{ id, name: 'Joined', tags: ['course=17'], payloadBytes: 3 }])
    )

  await t.test(
    'the node is initialised, and a DCB context is created, browsed and searched, using only the keyboard',
    async () => {
      await page.goto(base)
      await follow('Storage')
      await tab.shows(/State store, Journal \d+%.*Quarantine 0/)
      await follow('Overview')
      await press('Initialise')
      await tab.shows('The cluster is healthy. 1 node, 2 contexts')
      await follow('Contexts')
      await press('New context')
      await tab.typeAt(page.getByLabel('Name'), 'school')
      await tab.typeAt(page.getByLabel('DCB'), ' ')
      await press('Create')
      await page.getByRole('dialog').waitFor({ state: 'hidden' })
      await tab.shows('school ')
      await follow('school')
      await tab.shows('DCB context in the replication group school')
      await until('the context accepts an event', () =>
        append('first').then(
          () => true,
          () => false
        )
      )
      await follow('Browse events')
      await follow('0')
      await press('Hex')
      await tab.shows(/Identifier first.*000000 /)
      await follow('course=17')
      await tab.shows(/course=17 Tag in school.*Timeline.* 0 Joined/)
      await tab.typeAt(page.getByText('Find other events'), '\n')
      await tab.typeAt(page.getByLabel('Type contains'), 'Joined\n')
      await tab.shows(/1 row\. Done.* Token Time Type Tags Payload 0 .* Joined course=17/)
      await tab.typeAt(page.getByLabel('Live'), ' ')
      await press('Search')
      await tab.shows('1 row. Following')
    }
  )

  await t.test('a hidden tab holds no search and no stream, and catches up when it is shown', async () => {
    await tab.setHidden(true)
    for (const metric of ['search.active', 'dashboard.streams'])
      await until(`${metric} is 0`, async () =>
        /"value":0\b/.test(
          (await call(`${server.url}/actuator/metrics/myelin.${metric}?diagnostic=true`)).text
        )
      )
    await append('second')
    await tab.setHidden(false)
    await tab.shows('2 rows. Following')
  })

  await t.test('the keyboard opens each view, and Escape closes a dialog', async t => {
    for (const name of await page.getByRole('navigation').getByRole('link').allTextContents()) {
      await page.getByRole('link', { name: 'Myelin' }).focus()
      await follow(name)
      await until(`${name} is shown`, async () => (await page.title()).startsWith(name))
      await becomes(`the focus is in ${name}`, () => page.evaluate('document.activeElement.tagName'), 'MAIN')
    }
    await tab.go('contexts')
    await press('New group')
    await tab.shows('New replication group')
    await page.keyboard.press('Escape')
    await page.getByRole('dialog').waitFor({ state: 'hidden' })
    t.same(tab.errors, [])
  })

  const creation = `method: 'POST', body: new Blob(['{"context":"evil"}'])`
  await t.test('a cross-origin page can neither read nor change anything', async t => {
    const other = await listen(t, (_incoming, outgoing) =>
      outgoing.setHeader('Content-Type', 'text/html').end()
    )
    await page.goto(other)
    // A browser sends Sec-Fetch-Site to localhost, and only Origin to the other name.
    for (const url of [base, server.url]) {
      await t.rejects(page.evaluate(`fetch('${url}/v1/public/context')`))
      await page.evaluate(
        `fetch('${url}/v1/context', { ${creation}, mode: 'no-cors', referrerPolicy: 'no-referrer' }).catch(() => {})`
      )
    }
    await server.waitFor(/(POST \/v1\/context.*403[\s\S]*){2}/, 60_000)

    const hidden = (url: string, init: string) =>
      page.evaluate(
        `fetch('${url}', { ${init}, mode: 'no-cors', referrerPolicy: 'no-referrer' }).then(() => 'loaded', () => 'blocked')`
      )
    t.equal(
      await hidden(`${base}/v1/public/context`, `method: 'GET'`),
      'blocked',
      'not even as an opaque response'
    )
    for (const port of [server.grpcPort, internalPort])
      t.equal(
        await hidden(`http://127.0.0.1:${port}`, creation),
        'blocked',
        `port ${port} does not speak HTTP/1.1`
      )
    const response = page.waitForResponse(/stepdown/)
    await page.evaluate(
      `Object.assign(document.createElement('a'), { href: '${base}/internal/context/_admin/stepdown', rel: 'noreferrer' }).click()`
    )
    t.equal((await response).status(), 403, 'a link that hides its origin')
    await page.waitForURL(/stepdown/)
  })

  await t.test('a DNS rebinding page is rejected, even if it poses as a script or a proxy', async t => {
    await page.goto(`http://evil.example:${server.httpPort}`)
    await tab.shows('add it to myelin.http.allowed-hosts')
    const headers = {
      'Accept-Language': '',
      'User-Agent': 'curl',
      'Sec-Fetch-Mode': 'cors',
      'X-Forwarded-Host': 'localhost'
    }
    const disguise = `referrerPolicy: 'no-referrer', headers: ${JSON.stringify(headers)}`
    for (const request of [
      `'/v1/public/context', { ${disguise} }`,
      `'/v1/context', { ${disguise}, ${creation} }`
    ])
      t.equal(await page.evaluate(`fetch(${request}).then(response => response.status)`), 403)
    t.notMatch((await call(`${server.url}/v1/public/context`)).text, 'evil')
  })
})
