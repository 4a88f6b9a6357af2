/** A node that clients of a context can be directed to. */
export interface ClientNode {
  readonly name: string
  /** The host name advertised to clients. */
  readonly hostName: string
  readonly grpcPort: number
  readonly httpPort: number
  /** Whether the node is reachable from this one. Always true for this node itself. */
  readonly connected: boolean
  readonly tags: Readonly<Record<string, string>>
}

/** The cluster's view of which nodes serve clients, as messaging needs it. */
export interface MessagingPeers {
  /** Returns every context of the cluster with the nodes that serve its clients, possibly including this node. */
  contexts(): ReadonlyMap<string, readonly ClientNode[]>
  /** Registers a listener that is called whenever the result of `contexts` may have changed. */
  onChange(listener: () => void): void
}
