// This file has no imports, so that the dashboard page can use the type without pulling in Node.js types.

/** The default of `axoniq.axonserver.internal-port`. */
export const DEFAULT_INTERNAL_PORT = 8224

/** A cluster node, as reported to operators and clients. */
export interface NodeInfo {
  readonly name: string
  /** The host name that clients connect to. */
  readonly hostName: string
  readonly grpcPort: number
  readonly httpPort: number
  /** The host name that other nodes connect to. */
  readonly internalHostName: string
  readonly grpcInternalPort: number
  /** True for the local node and its connected peers. A node that has lost its data is reported as disconnected until it rejoins. */
  readonly connected: boolean
  /** The role that the node gets in every new replication group. Absent for PRIMARY. */
  readonly role?: string
  readonly tags: Readonly<Record<string, string>>
}
