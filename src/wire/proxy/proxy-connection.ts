/** What the connections of `fetch` and of `node:http` through a proxy have in common. */
import { unescape as percentDecode } from 'node:querystring'

/** How long a proxy may take to accept a connection, or to open a tunnel. */
export const CONNECT_TIMEOUT_MS = 10_000

/** Returns the headers that authenticate a request to the proxy. The libraries get these instead of its URL, which they might log. */
export function proxyHeaders({ username, password }: URL): Record<string, string> {
  if (username + password === '') return {}
  const credentials = Buffer.from(percentDecode(`${username}:${password}`))
  return { 'proxy-authorization': `Basic ${credentials.toString('base64')}` }
}

/** Creates the error for a failed connection. It has no code or cause, so that callers cannot mistake it for a failure of the target. */
export function proxyError({ origin }: URL, reason: string | undefined): Error {
  return new Error(`no connection through the proxy ${origin}: ${reason}`)
}
