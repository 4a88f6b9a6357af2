import { token } from '../../kernel/index.js'

/**
 * The pages that browsers get at `/` and `/login`. The `rest` plugin owns both paths, because it also serves load balancers and checks
 * passwords there. Scripts, styles and data are ordinary `HttpRoutes`, which the pages reference by relative URLs.
 */
export interface BrowserPages {
  /** The Content-Security-Policy header for both pages. */
  readonly policy: string
  /** Returns the HTML of `/`. */
  start(): string
  /** Returns HTML with a form that posts `username` and `password` to `login`. `message` is plain text about the last attempt, or empty. */
  login(message: string): string
}

export const BrowserPages = token<BrowserPages>('wire/BrowserPages@1')
