import { once } from 'node:events'
import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { chromium } from 'playwright-core'
import t from 'tap'
import { findProgram, missingProgram } from '../../support/client-checks.js'
import { until } from '../../support/cluster-processes.js'
import { ServerProcess } from '../../support/server-process.js'

t.test(
  'Swagger UI creates a context under a context path, behind a proxy that adds its own prefix',
  { skip: missingProgram('chromium') ?? false, timeout: 400_000 },
  async t => {
    const server = await ServerProcess.start({ properties: { 'server.servlet.context-path': '/store' } })
    const proxy = createServer((asked, response) => {
      const { url = '', method, headers } = asked
      const passed = request(server.url + url.replace('/outer', ''), { method, headers }, got =>
        got.pipe(response.writeHead(got.statusCode!, got.headers))
      )
      asked.pipe(passed.on('error', () => response.destroy()))
    }).listen(0, '127.0.0.1')
    t.teardown(async () => {
      proxy.close().closeAllConnections()
      await server.stop()
      await server.remove()
    })
    await once(proxy, 'listening')
    const root = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}/outer/store/`
    const executablePath = findProgram('chromium')!
    const browser = await chromium.launch({ executablePath, args: ['--disable-gpu'] })
    t.teardown(() => browser.close())
    const page = await browser.newPage()
    page.setDefaultTimeout(120_000)
    const problems: string[] = []
    page.on('pageerror', error => problems.push(String(error)))
    page.on('console', message => message.type() === 'error' && problems.push(message.text()))
    page.on('request', sent => sent.url().startsWith(root) || problems.push(sent.url()))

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
    t.same(problems, [], 'no policy violations, errors or external requests')
  }
)
