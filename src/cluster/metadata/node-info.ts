/** A node of the cluster, as operators and clients see it. */
export interface NodeInfo {
  readonly name: string
  /** Address for clients. */
  readonly hostName: string
  readonly grpcPort: number
  readonly httpPort: number
  /** Address for other nodes. */
  readonly internalHostName: string
  readonly grpcInternalPort: number
  /** True for this node, and for the nodes that it is connected to. False for a node that has lost its data and has not joined again. */
  readonly connected: boolean
  readonly tags: Readonly<Record<string, string>>
}
