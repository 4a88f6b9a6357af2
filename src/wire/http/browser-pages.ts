import { token } from '../../kernel/index.js'

/**
 * Provides the HTML pages at `/` and `/login`. The `rest` plugin owns both paths, because it also uses them for load balancer probes and
 * password checks. Scripts, styles and data are served by ordinary `HttpRoutes`, and the pages refer to them by relative URLs.
 */
export interface BrowserPages {
  /** The Content-Security-Policy header for both pages. */
  readonly policy: string
  /** Returns the HTML of `/`. */
  start(): string
  /** Returns an HTML form that posts `username` and `password` to `login`. `message` is plain text that explains a previous attempt. */
  login(message: string, links: readonly LoginLink[]): string
}

/** A link that starts a login with a `LoginProvider`. It cannot be a form, because `form-action` also restricts redirects. */
export interface LoginLink {
  readonly label: string
  /** Relative to the login page. */
  readonly href: string
}

export const BrowserPages = token<BrowserPages>('wire/BrowserPages@1')
