import { Transition } from '../../../src/consensus/core/conf-change.js'
import { ProgressState } from '../../../src/consensus/core/progress.js'
import { demand } from '../world/violation.js'
import type { CoreNode } from './core-node.js'
import type { CoreWorld } from './core-world.js'

/** Time within which a fault-free cluster must converge, as a multiple of the maximum election timeout. */
const BOUND_ELECTIONS = 45
const MARKER = Buffer.alloc(0)

/**
 * The liveness phase of a run: all faults stop and all nodes are started. Within a bounded time there must be a leader, a marker entry must
 * be committed, every member must have applied everything, no change may be pending, and every client operation must have completed.
 */
export class CoreLiveness {
  #markerAfter = 0

  constructor(private readonly world: CoreWorld) {}

  begin(): void {
    this.world.stopFaults()
    this.world.clients.stop()
    for (const node of this.world.nodes.values()) if (!node.isUp) node.start()
    this.#markerAfter = this.world.observer.known.committedIndex
  }

  get boundTicks(): number {
    const { electionTicksMax = 25 } = this.world.config.raft
    return Math.max(400, electionTicksMax * BOUND_ELECTIONS)
  }

  /** Acts as operator and client: leaves an explicit joint configuration, and proposes the marker entry. */
  nudge(): void {
    const leader = this.world.leader()
    if (leader === undefined || leader.isPaused) return
    const raw = leader.raw!
    const { isJoint, autoLeave } = raw.raft.tracker.config
    if (isJoint && !autoLeave)
      raw.proposeConfChange({ transition: Transition.auto, changes: [], context: MARKER })
    if (this.world.observer.known.committedIndex <= this.#markerAfter + 1) raw.propose([MARKER])
    leader.drain()
  }

  /** Describes why the cluster has not converged yet, or returns undefined if it has. */
  missing(): string | undefined {
    const leader = this.world.leader()
    if (leader === undefined) return 'there is no leader'
    const { raft } = leader.raw!
    if (this.world.observer.known.committedIndex <= this.#markerAfter) return 'no marker was committed'
    if (raft.leadTransferee !== 0) return `the leadership transfer to ${raft.leadTransferee} is stuck`
    if (raft.tracker.config.isJoint) return 'the configuration is still joint'
    if (this.world.checker.open > 0) return `${this.world.checker.open} operations have not completed`
    for (const id of raft.tracker.ids) {
      const problem = this.#missingAt(leader, id)
      if (problem !== undefined) return problem
    }
    return undefined
  }

  finish(): void {
    const missing = this.missing()
    demand(
      missing === undefined,
      'liveness',
      () => `after ${this.boundTicks} ticks without a fault: ${missing}`
    )
    this.world.checker.finish()
    const { raft } = this.world.leader()!.raw!
    for (const id of raft.tracker.ids) {
      const { register } = this.world.nodes.get(id)!
      demand(
        register!.values.length === this.world.checker.logLength,
        'liveness',
        () => `node ${id} is missing values`
      )
    }
  }

  #missingAt(leader: CoreNode, id: number): string | undefined {
    const { raft } = leader.raw!
    const { lastIndex } = raft.log
    const progress = raft.tracker.progress.get(id)!
    if (progress.match !== lastIndex) return `member ${id} is at ${progress} of ${lastIndex}`
    if (progress.state === ProgressState.snapshot) return `member ${id} is waiting for a snapshot`
    const applied = this.world.nodes.get(id)!.raw?.raft.log.applied
    return applied === lastIndex ? undefined : `member ${id} has applied ${applied} of ${lastIndex}`
  }
}
