import { once } from 'node:events'
import { existsSync, readdirSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import t from 'tap'
import { portIfFree } from '../../src/cli/free-ports.js'
import { Tab, withBrowser } from '../support/browser.js'
import { runMyelin } from '../support/command-line.js'
import { DemoProcess } from '../support/demo-process.js'
import { becomes } from '../support/retry.js'
import { shippedServer } from '../support/shipped-server.js'
import { testDirectory } from '../support/test-directory.js'

t.test('the demo avoids a port on which another server listens', async t => {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  t.equal(await portIfFree(port), 0)
  await once(server.close(), 'close')
  t.equal(await portIfFree(port), port)
})

t.test('the demo', { timeout: 300_000 }, async t => {
  const cwd = testDirectory(t, { 'axonserver.properties': 'axoniq.axonserver.accesscontrol.enabled=true' })
  // The demo must not touch the user's own cluster or data.
  const env = { MYELIN_SERVER: 'http://127.0.0.1:1', AXONIQ_AXONSERVER_EVENT_STORAGE: cwd }
  const demo = await DemoProcess.start(shippedServer(), { cwd, env })
  const run = async (...args: string[]) => (await runMyelin(args, demo.directory)).output
  const get = async (path: string) => (await fetch(demo.url + path)).text()

  await t.test('listens on loopback, is healthy, and has accounts', async t => {
    t.match(demo.url, /^http:\/\/127\.0\.0\.1:\d+\/$/)
    t.notMatch(demo.output, /Warning/)
    t.equal(await run('status'), 'OK - all is well\n')
    t.match(await get('v1/public/users'), /registrar/)
    t.match(await get('v1/public/applications'), /website/)
  })

  await t.test('gives the pages of the dashboard something to show', withBrowser(), async t => {
    const tab = await Tab.open(t)
    await tab.page.goto(demo.url)
    for (const [page, text] of Object.entries({
      overview: '4 applications with 7 instances',
      'contexts?name=courses': 'DCB context',
      applications: 'enrolment-2',
      commands: 'OpenCourse',
      queries: 'Balance',
      streams: /fees billing in courses Running/,
      'events?context=default': 'FeeCharged',
      'events?context=courses': 'student=',
      'search?context=courses&query=groupby(payloadType,count())': 'StudentEnrolled',
      replicas: /courses demo Primary Leader/,
      storage: /Volumes.*demo.*%/,
      backups: /first Complete/,
      plugins: /encryption.*courses Active/,
      settings: 'myelin.plugins',
      users: 'registrar',
      tokens: 'website',
      certificates: /demo Clients \(gRPC\) No TLS/
    })) {
      await tab.go(page)
      await tab.shows(text)
      t.notMatch(await tab.text(), 'myelin demo', page)
    }
  })

  await t.test('keeps its node if an operator breaks the application', async t => {
    await run('delete-context', '-c', 'courses')
    await becomes('the failure is reported', () => demo.output, /sample application has stopped/)
    t.match(await run('contexts'), /default/)
  })

  await t.test('removes its directory on Ctrl-C, and has written nowhere else', async t => {
    t.equal(await demo.stop('SIGINT'), 0)
    t.notOk(existsSync(demo.directory))
    t.same(readdirSync(cwd), ['axonserver.properties'])
  })
})
