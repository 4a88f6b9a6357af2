import t from 'tap'
import { Tab, withBrowser } from '../../../support/browser.js'
import { prefixingProxy } from '../../../support/http-servers.js'
import { ServerProcess } from '../../../support/server-process.js'
import { CLIENT_SECRET, IdentityProvider, REGISTRATION } from './identity-provider.js'

t.test(
  'users log in and out through the provider, behind a proxy that adds a path prefix',
  withBrowser(),
  async t => {
    const provider = await IdentityProvider.start(t)
    const proxy = await prefixingProxy(t, '/tools', () => server.url)
    const dashboard = `${proxy.replace('127.0.0.1', 'localhost')}/axon`
    provider.registerDashboard(dashboard)
    const server: ServerProcess = await ServerProcess.start({
      properties: {
        ...provider.properties(),
        'server.servlet.context-path': '/axon',
        'axoniq.axonserver.enterprise.oauth2.force-oidc-logout': 'true',
        [`${REGISTRATION}.redirect-uri`]: `${dashboard}/login/oauth2/code/oidcclient`
      }
    })
    t.teardown(() => server.remove())
    const tab = await Tab.open(t)
    const { page } = tab
    const begin = () => page.getByRole('link', { name: 'Log in with Example ID' }).click()
    const signIn = async (user: string) => {
      await page.getByLabel('Account').fill(user)
      await tab.button('Sign in').click()
    }

    await page.goto(`${dashboard}/#/contexts`)
    await tab.shows('Log in with Example ID')
    t.same(await tab.accessibilityViolations(), [])
    await begin()
    await signIn('ann')
    await tab.shows('Log out oidc:ann@example.com')
    t.equal(page.url(), `${dashboard}/#/contexts`, 'the link opens the view that it named')
    t.notOk((await page.context().cookies()).some(({ name }) => name === 'myelin-login'))

    await tab.button('Log out oidc:ann@example.com').click()
    await tab.button('Sign out').click()
    await tab.shows('You are logged out')
    await page.goto(`${dashboard}/`)
    await begin()
    await signIn('eve')
    await tab.shows('Your account has no access to this server')

    const url = tab.requests.findLast(line => line.includes('/auth?'))!.replace('GET ', '')
    await page.goto(url.replace('state=', 'state=x'))
    await tab.shows('was not started in this browser')
    await server.waitFor(/the state does not match/, 10_000)

    t.same(
      tab.errors.filter(error => !/favicon|404|401/.test(error)),
      [],
      'nothing violates the Content Security Policy'
    )
    t.match(server.output, '[oidc:ann@example.com] logged in')
    t.notMatch(server.output, CLIENT_SECRET)
  }
)
