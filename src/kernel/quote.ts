// A *quote* is text that an application or a plugin has written about data, such as the message of its error. It may contain that data, so
// it travels in a field of its own, is shown only to those who may read its source, and is never logged: a log has other readers, and
// outlasts an erasure (ADR 38).

/** What a quote may have been taken from. */
export type QuoteSource = 'events' | 'commands' | 'queries'

/** The shapes of the error codes of Myelin and of Node.js. An application's own code could be data. */
const KNOWN_CODE = /^(AXONIQ-\d{4,5}|E[A-Z]{2,14}|ERR_[A-Z\d_]+)$/
const CLASS_NAME = /^\w{0,60}(Error|Exception|Rejection)$/
const STACK_FRAME = /^\s+at .*:\d+:\d+\)?$/

/** Returns what may be logged of an error whose message is a quote: its class, its code and its stack frames. */
export function withoutMessage(error: unknown): Error {
  const { name, code, message, stack } =
    error instanceof Error ? (error as NodeJS.ErrnoException) : ({} as never)
  // The stack starts with the message, whose lines may look like frames.
  const lines = String(stack).replace(String(message), '').split('\n').slice(1)
  const copy = Object.assign(new Error('(its message is not logged, because it may quote data)'), {
    name: CLASS_NAME.test(String(name)) ? name : 'Error',
    ...(KNOWN_CODE.test(String(code)) && { code })
  })
  copy.stack = [copy.name, ...lines.filter(line => STACK_FRAME.test(line))].join('\n')
  return copy
}
