import { isIP } from 'node:net'
import type { ChannelCredentials } from '@grpc/grpc-js'

/**
 * Makes TLS credentials work with an IP address. grpc-js 1.14 sends it as the server name, which RFC 6066 §3 forbids and Node.js refuses.
 * The certificate is still checked against the address.
 */
export function allowAddresses(credentials: ChannelCredentials): ChannelCredentials {
  const createConnector = credentials._createSecureConnector.bind(credentials)
  credentials._createSecureConnector = (...args) => {
    const connector = createConnector(...args)
    const options = (connector as { connectionOptions?: { servername?: string } }).connectionOptions
    if (options?.servername !== undefined && isIP(options.servername)) delete options.servername
    return connector
  }
  return credentials
}
