export interface RunCounts {
  readonly elections: number
  readonly commits: number
  readonly confChanges: number
  readonly snapshots: number
  readonly crashes: number
  readonly messages: number
  readonly reads: number
  readonly appends: number
  /** Number of injected disk errors. Counted only at level `node`. */
  readonly diskErrors?: number
  /** Number of nodes that refused to run on a corrupt or wiped disk. */
  readonly losses?: number
  /** Number of nodes that restarted with a newer version. */
  readonly updates?: number
  /** Number of contexts that had to keep working in the liveness phase of level `cluster`. */
  readonly watchedContexts?: number
}

export interface RunResult {
  /** The error that failed the run, or undefined if the run passed. */
  readonly failure: unknown
  readonly atTick: number
  /** A hash of everything that happened. The same seed always produces the same hash. */
  readonly hash: string
  readonly counts: RunCounts
}
