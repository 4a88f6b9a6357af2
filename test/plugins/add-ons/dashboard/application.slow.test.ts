import t from 'tap'
import { javaApplication } from '../../../compat/support/cluster-application.js'
import { Tab, withBrowser } from '../../../support/browser.js'
import { ClientProgram } from '../../../support/client-program.js'
import { javaProject } from '../../../support/java-project.js'
import { ServerProcess } from '../../../support/server-process.js'

t.test(
  'an Axon Framework application can be monitored and controlled',
  withBrowser('java', 'mvn'),
  async t => {
    const classPath = await javaProject('framework')
    const server = await ServerProcess.start()
    t.teardown(() => server.remove())
    const application = new ClientProgram(javaApplication(classPath, [server.address], 'SteeredMain'))
    t.teardown(() => application.kill())
    const tab = await Tab.open(t)
    const { page } = tab
    await application.printed('[0] []', 1, 200_000)

    await t.test('its handlers show rates, errors and durations', async t => {
      application.send('fail')
      await page.goto(`${server.url}/#commands`)
      await tab.shows(/Ledger\$Write \S+ accounting in default 1 [1-9][\d.]* \d+ 1 [\d.]+ m?s/)
      await tab.go('queries')
      await tab.shows(/FindInvoice \S+ reporting in default 2 [\d.]+ (\d) \1 [\d.]+ m?s/)
      await tab.go('applications?name=reporting')
      await tab.shows(/ledgers.*Echo \S+ reporting in default 2 [1-9].*reporting-1 .*reporting-2 /)
      t.same(await tab.accessibilityViolations(), [])
    })

    await t.test('its processor is moved, split, merged, paused and started', async t => {
      await page.getByRole('link', { name: 'ledgers' }).click()
      await tab.shows(/Events behind \d+ Time behind [\d.]+ m?s/)
      await tab.button('Move').click()
      await page.getByRole('dialog').getByRole('button', { name: 'Move' }).click()
      await application.printed('[] [0]', 1, 60_000)
      await tab.shows('0 1/1 reporting-2')
      await tab.button('Split').dblclick()
      await tab.shows(/0 1\/2 .* 1 1\/2/)
      t.equal(tab.requests.filter(request => request.includes('/split')).length, 1)
      await tab.button('Merge').click()
      await tab.shows('0 1/1')
      await tab.button('Pause').click()
      await application.printed('paused paused', 1, 60_000)
      await tab.shows(/State Paused.*Start the processor/)
      await tab.button('Start').click()
      await tab.shows('State Running')
    })

    await t.test('its segments are balanced, once and then automatically', async () => {
      await tab.button('Split').click()
      await tab.shows(/0 1\/2 .* 1 1\/2/)
      // Either instance may claim a segment that the split has released, so it may be balanced already.
      await Promise.all([
        page.waitForResponse(response => response.url().includes('/loadbalance') && response.ok()),
        tab.button('Balance').press('Enter')
      ])
      await tab.button('Auto-balance').press('Enter')
      await tab.shows(/Balancing Automatic.*0 1\/2 (reporting-\d) .* 1 1\/2 (?!\1)/)
      await tab.button('Auto-balance').click()
      await tab.shows('Balancing Manual')
    })

    await t.test('its events are found by type, by a pasted identifier and live', async t => {
      const input = page.getByLabel('Identifier or query')
      const search = async (text: string) => {
        await tab.go('search')
        await tab.shows('Events by type')
        await input.fill(text)
        await input.press('Enter')
      }
      await tab.go('events')
      await page.getByLabel('Type contains').fill('Opened')
      await page.getByRole('textbox', { name: 'Aggregate' }).fill('ledger-3')
      await tab.button('Show').click()
      await tab.shows(/1 row\. Done.*Ledger\$Opened/)
      await page.getByRole('link', { name: '0', exact: true }).click()
      await tab.shows('"ledgerId": "ledger-3"')
      await search(/Identifier (\S+)/.exec(await tab.text())![1]!)
      await tab.shows(/1 row\. Done.* Payload 3 .* ledger-3 0/)
      await input.fill('select(payloadT')
      t.equal(await page.locator('datalist option').getAttribute('value'), 'select(payloadType')
      await search('token >')
      await page.getByRole('alert').waitFor()
      await tab.go('search?query=count()&live=on')
      await tab.shows(/Following new events Stop count \d+/)
      const counted = await page.locator('td').textContent()
      await tab.shows(new RegExp(`Stop count (?!${counted}\\b)\\d+`))
    })

    await t.test(
      'an instance is asked to reconnect, and a disconnected application stays listed',
      async t => {
        await tab.go('applications')
        await tab.button('Reconnect').click()
        await tab.shows('web-shop-1: requested reconnect')
        application.kill()
        await tab.shows('accounting Disconnected, last seen')
        t.same(tab.errors, [])
      }
    )
  }
)
