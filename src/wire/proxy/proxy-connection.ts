import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import { connect, isIP, type Socket } from 'node:net'
import { unescape as percentDecode } from 'node:querystring'
import { stripIpv6Brackets } from '../../kernel/index.js'

const CONNECT_TIMEOUT_MS = 10_000

/** Returns the headers that authenticate a request to the proxy. */
export function proxyHeaders({ username, password }: URL): Record<string, string> {
  if (username + password === '') return {}
  const credentials = Buffer.from(percentDecode(`${username}:${password}`))
  return { 'proxy-authorization': `Basic ${credentials.toString('base64')}` }
}

/**
 * Connects to a proxy, for requests to `target`. For `https`, the socket is a tunnel (RFC 9110 §9.3.6), on which the caller starts TLS. For
 * `http`, each request must have the whole URL as its path (RFC 9112 §3.2.2), because proxies seldom allow a tunnel to such ports.
 */
export async function connectThrough(proxy: URL, target: URL): Promise<Socket> {
  const host = stripIpv6Brackets(proxy.hostname)
  const isSecure = proxy.protocol === 'https:'
  const address = { host, port: Number(proxy.port || (isSecure ? 443 : 80)) }
  const socket = isSecure
    ? process.getBuiltinModule('node:tls').connect({ ...address, ...(!isIP(host) && { servername: host }) })
    : connect(address)
  const timer = setTimeout(
    () => socket.destroy(new Error(`no response within ${CONNECT_TIMEOUT_MS} ms`)),
    CONNECT_TIMEOUT_MS
  )
  try {
    await once(socket, isSecure ? 'secureConnect' : 'connect')
    if (target.protocol === 'https:') await openTunnel(socket, proxy, target)
    return socket.setNoDelay()
  } catch (error) {
    socket.destroy()
    // Without a code or a cause, callers cannot mistake it for a failure of the target.
    const { code, message } = error as NodeJS.ErrnoException
    throw new Error(`the proxy ${proxy.origin} failed: ${code ?? message}`)
  } finally {
    clearTimeout(timer)
  }
}

async function openTunnel(socket: Socket, proxy: URL, { hostname, port }: URL): Promise<void> {
  const path = `${hostname}:${port || 443}`
  const request = process.getBuiltinModule('node:http').request({
    method: 'CONNECT',
    path,
    headers: { host: path, connection: 'keep-alive', ...proxyHeaders(proxy) },
    createConnection: () => socket
  })
  const [{ statusCode }] = (await once(request.end(), 'connect')) as [IncomingMessage]
  if (statusCode !== 200) throw new Error(`status ${statusCode}`)
}
