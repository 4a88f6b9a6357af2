import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { Tab, withBrowser } from '../../../support/browser.js'
import { ClusterProcesses } from '../../../support/cluster-processes.js'
import { testDirectory } from '../../../support/test-directory.js'

const MASK = `export default {
  name: 'mask', version: '1.2.0', kernel: '*',
  perContext: {
    config: [
      { name: 'key', type: 'string', default: null, required: true, sensitive: true, doc: 'The key.' },
      { name: 'fields', type: 'list', default: null, doc: 'The fields to mask.' },
      { name: 'digits', type: 'int', default: 4, doc: 'How many digits stay visible.' },
      { name: 'strict', type: 'boolean', default: false, doc: 'Whether to reject other payloads.' }
    ],
    intercept: () => ({ append() {} })
  }
}`

t.test('a plugin is configured, activated, paused and unregistered in a cluster', withBrowser(), async t => {
  const tab = await Tab.open(t)
  const { page } = tab
  const dialog = page.getByRole('dialog')
  const actions = () => page.getByRole('main').getByRole('button').allTextContents()

  const directory = testDirectory(t)
  writeFileSync(join(directory, 'mask.mjs'), MASK)
  const cluster = new ClusterProcesses({ 'myelin.secrets.directory': directory })
  t.teardown(() => cluster.remove())
  const withMask = { properties: { 'myelin.plugins': `+${join(directory, 'mask.mjs')}` } }
  await Promise.all([
    cluster.start('node-1', withMask),
    cluster.start('node-2', withMask),
    cluster.start('node-3')
  ])
  await cluster.run('node-1', 'init-cluster')
  const { internal } = await cluster.ports('node-1')
  for (const name of ['node-2', 'node-3'])
    await cluster.run(name, 'register-node', '-h', 'localhost', '-p', `${internal}`)
  await cluster.settled('node-1')
  await page.goto(`${cluster.server('node-1').url}/#plugins`)
  await tab.shows(/mask 1\.2\.0 Per context node-1 ?node-2 ?Missing on node-3.*No plugin has been added/)

  await tab.button('Add to a context').click()
  await tab.shows('enter secret:NAME')
  t.same(await dialog.getByLabel('Context').locator('option').allTextContents(), ['default'])
  const field = (name: string) => dialog.getByLabel(new RegExp(`^${name}`))
  await field('key').fill('hunter2')
  t.equal(
    await field('key').evaluate(input => input.matches(':invalid')),
    true,
    'a literal secret is not sent'
  )
  await field('key').fill('secret:mask')
  await field('fields').fill('card,iban')
  await field('strict').selectOption('true')
  await field('digits').fill('many')
  await tab.button('Add').click()
  await tab.shows(/configuration of plugin mask is invalid.*digits/)
  t.same(await tab.accessibilityViolations(), [])
  await field('digits').fill('')
  await tab.submit('Add')
  await tab.shows('default Inactive Has interceptors')

  await tab.button('Activate').click()
  await tab.button('Activate plugin').click()
  await tab.shows(/Nothing was changed.*the secret mask cannot be read/)
  writeFileSync(join(directory, 'mask'), 'hunter2')
  await tab.submit('Activate plugin')
  await tab.shows(/default Active, with failures Has interceptors node-3: it is not in myelin\.plugins/)
  t.match(
    await page.locator('.notice .degraded').textContent(),
    /mask is active.*not working in context default on node-3/
  )
  await tab.shows('Degraded')
  t.same(await tab.accessibilityViolations(), [])

  await tab.button('Configure').click()
  const shown = () => Promise.all(['key', 'fields', 'digits', 'strict'].map(name => field(name).inputValue()))
  t.same(await shown(), ['secret:mask', 'card,iban', '', 'true'])
  await field('fields').fill('')
  await field('digits').fill('2')
  await field('Versions').fill('^1.2.0')
  await tab.submit('Save')
  await tab.shows('mask ^1.2.0')
  await tab.button('Configure').click()
  t.same(await shown(), ['secret:mask', '', '2', 'true'])

  // The two nodes come back without the plugin.
  await page.goto(`${cluster.server('node-3').url}/#plugins`)
  await Promise.all([cluster.kill('node-1'), cluster.kill('node-2')])
  await Promise.all([cluster.start('node-1'), cluster.start('node-2')])
  await cluster.settled('node-3')
  await tab.shows('No connected node has this version')
  t.same(await actions(), ['Pause', 'Unregister'])
  await tab.button('Pause').click()
  await tab.shows('whatever mask encrypts, masks or rejects passes through')
  t.ok(await tab.button('Pause plugin').isDisabled())
  await page.getByLabel('Type default').fill('default')
  await tab.submit('Pause plugin')
  await tab.shows('default Inactive')
  await tab.button('Unregister').click()
  await page.getByLabel('Type default').fill('default')
  await tab.submit('Unregister plugin')
  await tab.shows(/No plugins have been added.*cannot be uploaded.*myelin\.plugins=\+webhook/)
  t.same(await tab.accessibilityViolations(), [])
  t.same(
    tab.errors.filter(error => !error.startsWith('Failed to load resource')),
    []
  )
})
