import { connect as connectTcp, isIP, type Socket } from 'node:net'
import { checkServerIdentity, connect as connectTls } from 'node:tls'
import type { Endpoint, TransportOptions } from '../transport.js'

/** Shared by all sockets, because each read is processed before the next one starts. */
let readBuffer: Buffer | undefined

/** Connects to an endpoint. The bytes that `onRead` receives are valid only until it returns. */
export function openSocket(
  { address, ip }: Endpoint,
  { tls }: TransportOptions,
  onRead: (bytes: Buffer) => void
): Socket {
  readBuffer ??= Buffer.allocUnsafeSlow(256 * 1024)
  const buffer = readBuffer
  const callback = (length: number) => {
    onRead(buffer.subarray(0, length))
    return true
  }
  const colon = address.lastIndexOf(':')
  const name = withoutBrackets(address.slice(0, colon))
  const port = Number(address.slice(colon + 1))
  const target = { host: withoutBrackets(ip ?? name), port, onread: { buffer, callback } }
  if (tls === undefined) return connectTcp(target).setNoDelay()
  const expected = tls.servername || name
  return connectTls({
    ...target,
    ...tls,
    // RFC 6066 §3 forbids an IP address as the server name.
    servername: isIP(expected) ? '' : expected,
    checkServerIdentity: (_host, certificate) => checkServerIdentity(expected, certificate),
    ALPNProtocols: ['h2']
  }).setNoDelay()
}

function withoutBrackets(host: string): string {
  return host.replace(/^\[|\]$/g, '')
}
