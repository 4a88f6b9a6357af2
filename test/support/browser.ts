import axe from 'axe-core'
import { chromium, type Locator, type Page } from 'playwright-core'
import type { Test } from 'tap'
import { findProgram, missingProgram } from './client-checks.js'
import { until } from './until.js'

const DEADLINE_MS = 60_000
const TAB_PRESSES_MAX = 300
/** The headless shell is preferred, because the full browser spends seconds of CPU time on a user interface that nobody sees. */
const BROWSER = findProgram('chromium-headless-shell') ? 'chromium-headless-shell' : 'chromium'
/** An expression for the visible text, with each run of whitespace collapsed to one space. */
const TEXT = String.raw`document.body.innerText.replace(/\s+/g, ' ')`

/** Returns the options for a test that needs the system's Chromium and the given programs. The test is skipped if one is missing. */
export function withBrowser(...programs: string[]) {
  return { skip: missingProgram(BROWSER, ...programs) ?? false, timeout: 500_000 }
}

/** A browser with a single tab, driven through what a user sees. */
export class Tab {
  /** Console errors, including Content Security Policy violations. */
  readonly errors: string[] = []
  readonly requests: string[] = []

  private constructor(readonly page: Page) {
    page.setDefaultTimeout(DEADLINE_MS)
    page.on('pageerror', error => this.errors.push(String(error.stack)))
    page.on('console', message => message.type() === 'error' && this.errors.push(message.text()))
    page.on('request', request => this.requests.push(`${request.method()} ${request.url()}`))
  }

  static async open(t: Pick<Test, 'teardown'>, switches: readonly string[] = []): Promise<Tab> {
    const executablePath = findProgram(BROWSER)!
    const browser = await chromium.launch({ executablePath, args: ['--disable-gpu', ...switches] })
    t.teardown(() => browser.close())
    return new Tab(
      await browser.newPage({ viewport: { width: 1360, height: 860 }, locale: 'en-US', timezoneId: 'UTC' })
    )
  }

  /** Returns the visible text. */
  text(): Promise<string> {
    return this.page.evaluate<string>(TEXT).catch(() => '')
  }

  /** Waits for a text to appear. On timeout, rejects with what the page shows instead. */
  async shows(expected: string | RegExp): Promise<void> {
    const isShown =
      typeof expected === 'string'
        ? `${TEXT}.includes(${JSON.stringify(expected)})`
        : `${expected}.test(${TEXT})`
    // The page polls for a second at a time, because a call into the browser costs far more than the check. A navigation rejects the call.
    const watch = `(async () => {
      for (let polls = 0; polls < 20; polls++) {
        if (${isShown}) return true
        await new Promise(resolve => setTimeout(resolve, 50))
      }
    })()`
    const poll = () => this.page.evaluate<boolean>(watch).catch(() => false)
    await until('the page shows the text', poll, DEADLINE_MS).catch(async () => {
      throw new Error(
        `The page does not show ${expected}. It shows: ${(await this.text()).slice(0, 3000)} ${this.errors}`
      )
    })
  }

  async go(hash: string): Promise<void> {
    await this.page.evaluate(`location.hash = ${JSON.stringify(hash)}`)
  }

  /** Locates the last button with this name, which is the one in the dialog if a dialog is open. */
  button(name: string) {
    return this.page.getByRole('button', { name, exact: true }).last()
  }

  /** Clicks a dialog's submit button, and waits until the dialog has closed. */
  async submit(name: string): Promise<void> {
    await this.button(name).click()
    await this.page.getByRole('dialog').waitFor({ state: 'hidden' })
  }

  /** Returns the total transfer size of all responses that the page has fully received, in bytes. */
  loadedBytes(): Promise<number> {
    return this.page.evaluate(
      'performance.getEntries().reduce((sum, entry) => sum + (entry.encodedBodySize ?? 0), 0)'
    )
  }

  /** Presses Tab until the control has focus, and then types into it. A newline presses Enter. */
  async typeAt(control: Locator, keys: string): Promise<void> {
    await control.waitFor()
    const focused = control.and(this.page.locator(':focus'))
    for (let presses = 0; (await focused.count()) === 0; presses++) {
      if (presses === TAB_PRESSES_MAX) throw new Error(`The Tab key does not reach ${control}`)
      await this.page.keyboard.press('Tab')
    }
    await this.page.keyboard.type(keys)
  }

  /** Fakes a visibility change, because a headless browser never hides a tab. */
  async setHidden(isHidden: boolean): Promise<void> {
    await this.page.evaluate(
      `Object.defineProperty(document, 'hidden', { value: ${isHidden}, configurable: true }).dispatchEvent(new Event('visibilitychange'))`
    )
  }

  /**
   * Returns the serious accessibility violations that axe-core finds in the light and dark themes, and any horizontal overflow at the width
   * of a phone or of 400% zoom.
   */
  async accessibilityViolations(): Promise<string[]> {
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
