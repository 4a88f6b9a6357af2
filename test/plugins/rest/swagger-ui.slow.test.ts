import t from 'tap'
import { Tab, withBrowser } from '../../support/browser.js'
import { prefixingProxy } from '../../support/http-servers.js'
import { ServerProcess } from '../../support/server-process.js'
import { until } from '../../support/until.js'

t.test(
  'Swagger UI creates a context under a context path, behind a proxy that adds its own prefix',
  withBrowser(),
  async t => {
    const server = await ServerProcess.start({ properties: { 'server.servlet.context-path': '/store' } })
    t.teardown(() => server.remove())
    const root = `${await prefixingProxy(t, '/outer', () => server.url)}/store/`
    const tab = await Tab.open(t)
    const { page } = tab

    // From 150 rows on, Swagger UI renders only those near the viewport.
    const scrollTo = async (selector: string) => {
      const target = page.locator(selector)
      await until(`${selector} is rendered`, async () => {
        if ((await target.count()) > 0) return true
        await page.mouse.wheel(0, 300)
        return false
      })
      return target
    }

    await page.goto(`${root}swagger-ui.html`)
    await page.locator('h3[data-tag]').first().waitFor()
    await (await scrollTo('[data-path="/v1/context"]')).click()
    await page.locator('.try-out__btn').click()
    await page.locator('.execute').click()
    t.match(await page.locator('.live-responses-table').textContent(), /202.*Context orders created/s)
    t.match(await (await scrollTo('h3[data-tag="Internal"]')).textContent(), /Not a public API/)
    t.same(tab.errors, [], 'no policy violations or errors')
    t.same(
      tab.requests.filter(request => !request.includes(` ${root}`)),
      [],
      'no external requests'
    )
  }
)
