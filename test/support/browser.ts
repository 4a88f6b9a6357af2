import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import axe from 'axe-core'
import { chromium, type Locator, type Page } from 'playwright-core'
import type { Test } from 'tap'
import { findProgram, missingProgram } from './client-checks.js'
import { until } from './cluster-processes.js'

const DEADLINE_MS = 60_000
const TAB_PRESSES_MAX = 300

/** Options of a test that needs the system's Chromium, and these other programs. */
export function withBrowser(...programs: string[]) {
  return { skip: missingProgram('chromium', ...programs) ?? false, timeout: 500_000 }
}

/** A browser with one tab, used by what a person sees. */
export class Tab {
  /** Errors in the console, which include breaches of the content security policy. */
  readonly errors: string[] = []
  readonly requests: string[] = []

  private constructor(readonly page: Page) {
    page.setDefaultTimeout(DEADLINE_MS)
    page.on('pageerror', error => this.errors.push(String(error.stack)))
    page.on('console', message => message.type() === 'error' && this.errors.push(message.text()))
    page.on('request', request => this.requests.push(`${request.method()} ${request.url()}`))
  }

  static async open(t: Pick<Test, 'teardown'>, switches: readonly string[] = []): Promise<Tab> {
    const executablePath = findProgram('chromium')!
    const browser = await chromium.launch({ executablePath, args: ['--disable-gpu', ...switches] })
    t.teardown(() => browser.close())
    return new Tab(
      await browser.newPage({ viewport: { width: 1360, height: 860 }, locale: 'en-US', timezoneId: 'UTC' })
    )
  }

  /** The visible text, with one blank for any white space. */
  async text(): Promise<string> {
    return String(await this.page.evaluate('document.body.innerText').catch(() => '')).replace(/\s+/g, ' ')
  }

  /** Waits for a text. Rejects with what the page shows instead. */
  async shows(wanted: string | RegExp): Promise<void> {
    const matches = (text: string) => (typeof wanted === 'string' ? text.includes(wanted) : wanted.test(text))
    await until('a text', async () => matches(await this.text()), DEADLINE_MS).catch(async () => {
      throw new Error(
        `The page does not show ${wanted}, but: ${(await this.text()).slice(0, 3000)} ${this.errors}`
      )
    })
  }

  async go(hash: string): Promise<void> {
    await this.page.evaluate(`location.hash = ${JSON.stringify(hash)}`)
  }

  /** The last one with this name, which is that of a dialog if one is open. */
  button(name: string) {
    return this.page.getByRole('button', { name, exact: true }).last()
  }

  /** Size of all answers that the page has got to their end, as they were sent. */
  loadedBytes(): Promise<number> {
    return this.page.evaluate(
      'performance.getEntries().reduce((sum, entry) => sum + (entry.encodedBodySize ?? 0), 0)'
    )
  }

  /** Presses Tab until the control has the focus, and types there. A line break stands for Enter. */
  async typeAt(control: Locator, keys: string): Promise<void> {
    await control.waitFor()
    for (let presses = 0; !(await control.evaluate(element => element.matches(':focus'))); presses++) {
      if (presses === TAB_PRESSES_MAX) throw new Error(`The Tab key does not reach ${control}`)
      await this.page.keyboard.press('Tab')
    }
    await this.page.keyboard.type(keys)
  }

  /** A browser without a window hides no tab, so this only tells the page. */
  async setHidden(isHidden: boolean): Promise<void> {
    await this.page.evaluate(
      `Object.defineProperty(document, 'hidden', { value: ${isHidden}, configurable: true }).dispatchEvent(new Event('visibilitychange'))`
    )
  }

  /** What axe-core finds in light and dark, and whether the page is too wide for a phone or for 400 % zoom. */
  async barriers(): Promise<string[]> {
    const { page } = this
    const size = page.viewportSize()!
    const found: string[] = []
    if (!(await page.evaluate('"axe" in window'))) await page.evaluate(axe.source)
    for (const [colorScheme, width] of [
      ['dark', 320],
      ['light', size.width]
    ] as const) {
      await page.emulateMedia({ colorScheme })
      await page.setViewportSize({ ...size, width })
      const violations = await page.evaluate<axe.Result[]>(
        'axe.run({ resultTypes: ["violations"] }).then(all => all.violations)'
      )
      for (const { id, impact, nodes } of violations)
        if (impact === 'serious' || impact === 'critical')
          found.push(`${colorScheme} ${id}: ${nodes[0]?.html}`)
      if (await page.evaluate('document.documentElement.scrollWidth > innerWidth'))
        found.push(`wider than ${width}`)
    }
    return found
  }
}

/** Resolves with the URL of a new HTTP server. */
export async function listen(t: Test, listener: RequestListener): Promise<string> {
  const server = createServer(listener).listen(0, '127.0.0.1')
  t.teardown(() => server.close().closeAllConnections())
  await once(server, 'listening')
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}
