import { token } from '../../kernel/index.js'

/**
 * What browsers get at `/` and `/login`. The plugin `rest` owns these two paths, because it also answers load balancers there and checks
 * passwords. Scripts, styles and data are ordinary `HttpRoutes`, which the pages address by relative URLs.
 */
export interface BrowserPages {
  /** The value of the header Content-Security-Policy for both pages. */
  readonly policy: string
  /** The HTML of `/`. */
  start(): string
  /** HTML with a form that posts `username` and `password` to `login`. `message` is plain text about the last attempt, or empty. */
  login(message: string): string
}

export const BrowserPages = token<BrowserPages>('wire/BrowserPages@1')
