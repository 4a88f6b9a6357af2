import type { Client } from '../../../client/index.js'
import { proxyFor } from '../../../wire/index.js'
import type { OptionDefinition } from '../../options.js'
import type { ClientTls } from './tls-options.js'

/** For commands that call `AdminClient.connect`. */
export const GRPC_OPTION: OptionDefinition = {
  flags: '--grpc <host:port>',
  variable: 'MYELIN_GRPC',
  description:
    "the server's gRPC address, required if it is not on the host of -S, or if a proxy or a port mapping changes a port"
}

export interface GrpcEndpoint {
  /** The nodes to try, as `host` or `host:port`. */
  readonly servers: readonly string[]
  /** Whether to connect only to `servers`. */
  readonly direct?: boolean
  /** The proxy for all nodes of the cluster. */
  readonly proxy: URL | undefined
  readonly token: string | undefined
  readonly tls: ClientTls | false
}

/** Connects `myelin/client` to a context. It is loaded on demand, because grpc-js would slow down the start of every other command. */
export async function connectGrpc(endpoint: GrpcEndpoint, context: string): Promise<Client> {
  const { connect } = await import('../../../client/entry.js')
  const proxy = endpoint.proxy?.href ?? false
  return connect({ ...endpoint, proxy, context, name: 'myelin-cli', tracing: false, onError: () => {} })
}

/** Returns the proxy for a gRPC address, from the variable for this protocol. An invalid address is left for the client to report. */
export function grpcProxyFor(protocol: string, address: string): URL | undefined {
  const url = URL.parse(`${protocol}//${address}`)
  return url === null ? undefined : proxyFor(url)
}

/** Loads the codecs of all rpcs on demand, for `Client.call`. */
export async function loadRpcs() {
  return (await import('../../../client/entry.js')).rpcs
}

/** Waits for the end of a call, and returns all its responses. */
export async function responsesOf<Response>(call: AsyncIterable<Response>): Promise<Response[]> {
  const responses: Response[] = []
  for await (const response of call) responses.push(response)
  return responses
}
