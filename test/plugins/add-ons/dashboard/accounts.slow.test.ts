import t from 'tap'
import type { ApplicationJson } from '../../../../src/api/index.js'
import { Tab, withBrowser } from '../../../support/browser.js'
import { testServer } from '../../../support/test-server.js'

const ADMIN = 'a-user-with-a-very-long-name@operations.a-large-company.example.com'

t.test('users, tokens and navigation with access control', withBrowser(), async t => {
  const tab = await Tab.open(t)
  const { page } = tab
  const server = await testServer(t, {
    plugins: ['webhook'],
    properties: {
      'axoniq.axonserver.name': 'axonserver-0.axonserver.production',
      'axoniq.axonserver.accesscontrol.enabled': true,
      'axoniq.axonserver.accesscontrol.internal-token': 'a-token-of-all-the-nodes'
    }
  })
  await server.run('register-user', '-u', ADMIN, '-p', 'a-long-password', '-r', 'ADMIN,USE_CONTEXT')
  const field = (label: string) => page.getByLabel(label, { exact: true })
  const links = () => page.getByRole('navigation').getByRole('link').allTextContents()
  const statusFor = async (headers: Record<string, string>, path = '/v1/public/user') =>
    (await fetch(server.url + path, { headers })).status
  const basic = (name: string, password: string) => ({
    Authorization: `Basic ${btoa(`${name}:${password}`)}`
  })
  const bearer = (token: string) => ({ 'AxonIQ-Access-Token': token })
  const logIn = async (name: string, password: string, view = 'users') => {
    await page.goto('about:blank')
    await page.context().clearCookies()
    await page.goto(`${server.url}/#${view}`)
    await field('User name').fill(name)
    await field('Password').fill(password)
    await page.keyboard.press('Enter')
    await tab.shows(`Log out ${name}`)
  }
  await logIn(ADMIN, 'a-long-password')

  await t.test('the header takes one row at every width, and a phone has a menu', async t => {
    for (const width of [1280, 1025, 768, 375, 320]) {
      await page.setViewportSize({ width, height: 800 })
      const { height } = (await page.getByRole('banner').boundingBox())!
      t.ok(height < 60, `at ${width} px, the header is ${height} px high`)
    }
    t.same(await links(), [])
    await tab.button('Menu').press('Enter')
    await tab.shows(`Log out ${ADMIN}`)
    t.same(await tab.accessibilityViolations(), [])
    await page.keyboard.press('Escape')
    await page.getByRole('navigation').waitFor({ state: 'hidden' })
    await tab.button('Menu').click()
    await page.getByRole('link', { name: 'Tokens' }).click()
    await tab.shows('No application has been registered')
    t.same(await links(), [])
    await page.setViewportSize({ width: 1280, height: 800 })
  })

  let token = ''
  await t.test('a new application gets a token, which is shown only once', async t => {
    await tab.button('New application').click()
    await field('Name').fill('shop/eu')
    await field('Context of role 1').selectOption('default')
    await tab.button('Create').click()
    token = await field('Token').inputValue()
    t.equal(await page.evaluate('document.activeElement.value'), token, 'the token has the focus')
    t.equal(await statusFor(bearer(token), '/v1/public/status?context=default'), 200)
    t.same(await tab.accessibilityViolations(), [])
    await page.context().grantPermissions(['clipboard-read'])
    await tab.button('Copy').click()
    t.equal(await page.evaluate('navigator.clipboard.readText()'), token)
    await tab.submit('Done')
    await tab.shows(/shop\/eu \w+… Never [^A-Z]*\d[^_]* USE_CONTEXT in default/)
    await field('Token').waitFor({ state: 'detached' })
    t.notMatch(await page.content(), token)
  })

  await t.test('an edit changes the roles, and keeps the token and the metadata', async t => {
    const path = `${server.url}/v1/applications`
    const headers = { ...basic(ADMIN, 'a-long-password'), 'Content-Type': 'application/json' }
    const read = async () =>
      (await fetch(`${path}/shop%2Feu`, { headers })).json() as Promise<ApplicationJson>
    const body = JSON.stringify({ ...(await read()), description: 'Web shop', metaData: { team: 'sales' } })
    await fetch(path, { method: 'POST', headers, body })
    await tab.shows('Web shop')
    await tab.button('Edit').click()
    await tab.button('Add role').click()
    await field('Role 2').selectOption('READ_EVENTS')
    await field('Context of role 2').selectOption('All contexts')
    await tab.button('Remove role 1').click()
    await tab.submit('Save')
    const { description, roles, metaData } = await read()
    t.same(
      [description, roles, metaData],
      ['Web shop', [{ context: '*', roles: ['READ_EVENTS'] }], { team: 'sales' }]
    )
    t.equal(await statusFor(bearer(token)), 200)
  })

  await t.test('a name that is in use is rejected, and a token is renewed and deleted', async t => {
    await tab.button('New application').click()
    await field('Name').fill('shop/eu')
    await field('Context of role 1').selectOption('default')
    await tab.button('Create').click()
    await tab.shows(/READ_EVENTS in all contexts.*The application shop\/eu already exists/)
    await tab.submit('Cancel')
    await tab.button('Renew token').click()
    await field('Type shop/eu to confirm').fill('shop/eu')
    await page.getByLabel('Expires').fill('2099-06-15T12:00:00+01:00')
    await tab.button('Renew token').click()
    const renewed = await field('Token').inputValue()
    t.same([await statusFor(bearer(token)), await statusFor(bearer(renewed))], [403, 200])
    await tab.submit('Done')
    await tab.shows(/shop\/eu .*2099/)
    await tab.button('Delete').click()
    await field('Type shop/eu to confirm').fill('shop/eu')
    await tab.submit('Delete application')
    await tab.shows('No application has been registered')
    t.equal(await statusFor(bearer(renewed)), 403)
  })

  await t.test('a user is created, and keeps the password when the roles change', async t => {
    await tab.go('users')
    await tab.shows('Only another administrator can change your account')
    await tab.button('New user').click()
    await field('Name').fill(ADMIN)
    await field('Password').fill('first')
    await field('Repeat the password').fill('frist')
    await field('Context of role 1').selectOption('default')
    await tab.button('Create').click()
    await tab.shows('already exists')
    await field('Name').fill('bob')
    await tab.button('Create').click()
    await tab.shows('The two passwords differ')
    t.same(await tab.accessibilityViolations(), [])
    await field('Repeat the password').fill('first')
    await tab.submit('Create')
    await tab.shows('bob MONITOR in default')
    t.equal(await statusFor(basic('bob', 'first'), '/v1/public/users'), 403)
    await tab.button('Edit').click()
    await field('Role 1').selectOption('VIEW_CONFIGURATION')
    t.same(
      await field('Context of role 1').getByRole('option').allTextContents(),
      ['Choose a context', 'All contexts', '_admin'],
      'a cluster role cannot be granted where it has no effect'
    )
    await field('Context of role 1').selectOption('_admin')
    await tab.submit('Save')
    t.equal(await statusFor(basic('bob', 'first'), '/v1/public/users'), 200)
    t.same(tab.errors, [])
  })

  await t.test('VIEW_CONFIGURATION shows the accounts without actions, and no node reports', async t => {
    await logIn('bob', 'first')
    await tab.shows('bob VIEW_CONFIGURATION in _admin')
    t.same(await page.getByRole('main').getByRole('button').allTextContents(), [])
    t.same((await links()).slice(-5), ['Contexts', 'Plugins', 'Settings', 'Users', 'Tokens'])
    await tab.go('storage')
    await tab.shows('ADMINISTER_NODE')
    t.equal(await statusFor(basic('bob', 'first'), '/internal/dashboard/nodes'), 403)
  })

  await t.test('the Plugins page offers only what the user may do', async t => {
    const actions = () => page.getByRole('main').getByRole('button').allTextContents()
    await server.run('configure-plugin', '-p', 'webhook', '-prop', 'url=https://shop.example')
    await tab.go('plugins')
    await tab.shows('default Inactive')
    t.same(await actions(), [], 'VIEW_CONFIGURATION')

    await server.run('register-user', '-u', 'tenant', '-p', 'a-long-password', '-r', 'CONTEXT_ADMIN@default')
    await logIn('tenant', 'a-long-password', 'plugins')
    await page.getByRole('alert').waitFor()
    t.notMatch(await page.getByRole('navigation').textContent(), 'Plugins')
    const refused = await page.request.post(`${server.url}/v1/plugins/configuration`, {
      data: { name: 'webhook', context: 'default', properties: { webhook: { url: 'http://10.0.0.1' } } }
    })
    t.match([refused.status(), await refused.text()], [403, /CONFIGURE_PLUGIN|ADMIN/])

    await logIn(ADMIN, 'a-long-password', 'plugins')
    // Delete the user after leaving its page. That page would redirect to the login form, and so interrupt the navigation in `logIn`.
    await server.run('delete-user', '-u', 'tenant')
    await tab.shows('default Inactive')
    t.same(await actions(), ['Configure', 'Activate', 'Unregister'])
  })

  await t.test('a password is changed, and a user is deleted', async t => {
    await tab.go('users')
    await tab.button('Edit').click()
    await page.getByLabel('New password').fill('second')
    await field('Repeat the password').fill('second')
    await tab.submit('Save')
    t.equal(await statusFor(basic('bob', 'second'), '/v1/public/users'), 200)
    await tab.button('Delete').click()
    await field('Type bob to confirm').fill('bob')
    await tab.submit('Delete user')
    await tab.shows('Accounts 1 ')
    await page.goto('about:blank')
  })
})
