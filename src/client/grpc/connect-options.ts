import type { SecureContextOptions } from 'node:tls'
import type { Abortable, ClientOptions } from '../types.js'

export interface ConnectOptions extends ClientOptions, Abortable {
  /** The nodes to ask which node to use, as `host` or `host:port`. Defaults to `localhost:8124`. */
  readonly servers?: readonly string[] | undefined
  /** Connects only to `servers`, and neither to the node that the cluster assigns nor through the environment's proxy. Defaults to false. */
  readonly direct?: boolean | undefined
  /** The `http://` URL of a proxy for all connections, or false for none. By default, gRPC reads `https_proxy`, `http_proxy` and `no_proxy`. */
  readonly proxy?: string | false | undefined
  /** The implementation of gRPC. The default is `own`, which is faster, or `grpc-js` if there is a proxy. */
  readonly transport?: 'own' | 'grpc-js' | undefined
  /** Defaults to `default`. */
  readonly context?: string | undefined
  /** The access token. A function is called for every call, so it should cache its token for as long as that is valid. */
  readonly token?: string | (() => string | PromiseLike<string>) | undefined
  /** Enables TLS. `true` trusts the certificate authorities that Node.js trusts. */
  readonly tls?: boolean | TlsOptions | undefined
  /** The cluster prefers nodes with the same tags for this client, and this client's handlers for messages with such metadata. */
  readonly tags?: Readonly<Record<string, string>> | undefined
  /** How long `connect` retries while no node is available. Defaults to 5,000. */
  readonly connectTimeoutMs?: number | undefined
  /** The interval between heartbeats. The client leaves a node that misses three in a row. Defaults to 2,000. */
  readonly heartbeatMs?: number | undefined
}

/** The options of `tls.createSecureContext`: `ca` to trust, and `cert` and `key`, or `pfx`, for mutual TLS. They hold contents, not paths. */
export interface TlsOptions extends SecureContextOptions {
  /** The name to expect in each node's certificate, instead of its host name. */
  readonly servername?: string | undefined
  /** Set to false to accept any certificate, which exposes the connection to a man in the middle. */
  readonly rejectUnauthorized?: boolean | undefined
}
