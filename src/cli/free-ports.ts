import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'

const CONNECT_TIMEOUT_MS = 1_000

/** Returns the port if nothing listens there, and otherwise 0. It connects, because on macOS, binding succeeds beside a wildcard socket. */
export async function portIfFree(port: number): Promise<number> {
  return (await isListening('127.0.0.1', port)) || (await isListening('::1', port)) ? 0 : port
}

/** Replaces each 0 with a different free port. A node that is given port 0 would show that number in its dashboard. */
export async function replaceZeroPorts(ports: readonly number[]): Promise<number[]> {
  const servers = ports.map(port => (port === 0 ? createServer().listen(0, '127.0.0.1') : undefined))
  await Promise.all(servers.map(server => server && once(server, 'listening')))
  const result = ports.map((port, i) => (servers[i]?.address() as AddressInfo | undefined)?.port ?? port)
  await Promise.all(servers.map(server => server && once(server.close(), 'close')))
  return result
}

function isListening(host: string, port: number): Promise<boolean> {
  return new Promise(resolve => {
    const socket = connect({ host, port, timeout: CONNECT_TIMEOUT_MS })
    const end = (result: boolean) => () => {
      socket.destroy()
      resolve(result)
    }
    socket.once('connect', end(true)).once('timeout', end(true)).once('error', end(false))
  })
}
