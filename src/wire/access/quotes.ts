// Who may see a quote; see src/kernel/quote.ts.

import type { QuoteSource } from '../../kernel/index.js'
import { ServerError } from '../server-error.js'
import type { CallRights } from './call-rights.js'

/** Takes the place of a quote in a list. It is not empty, because clients take an empty error for none. */
export const HIDDEN_QUOTE = '(hidden, because it may quote data; see docs/concepts/security.md#error-texts)'

/** Returns whether a caller may see a quote. One without a context may come from any, and one about a message may quote events too. */
export function mayReadQuote(rights: CallRights, context = '*', source: QuoteSource = 'events'): boolean {
  if (!rights.may(context, 'LIST_EVENTS')) return false
  return (
    source === 'events' || rights.may(context, source === 'commands' ? 'HANDLE_COMMANDS' : 'HANDLE_QUERIES')
  )
}

/** Returns a function that replaces the quotes about a context's events, unless the caller may see them. */
export function quoteFilter(rights: CallRights, context: string): (quote: string) => string {
  const mayRead = mayReadQuote(rights, context)
  return quote => (mayRead || quote === '' ? quote : HIDDEN_QUOTE)
}

/** An error that an application has explained. Its message leaves the explanation out, so it is safe to log and to pass on. */
export class QuotingError extends ServerError {
  readonly #quote: string

  constructor(code: ServerError['code'], message: string, quote: string) {
    super(code, message)
    this.#quote = quote
  }

  /** Waits for `work`. If that fails with such an error, adds as much of the quote to its message as the caller may see. */
  static async shownTo<T>(rights: CallRights, context: string, work: Promise<T>): Promise<T> {
    try {
      return await work
    } catch (error) {
      if (!(error instanceof QuotingError)) throw error
      throw new ServerError(error.code, `${error.message}: ${quoteFilter(rights, context)(error.#quote)}`)
    }
  }
}
