import type { GroupRole } from '../../../src/consensus/index.js'
import { CheckpointingRecorder } from './checkpointing-recorder.js'
import type { HeldLog } from './held-log.js'
import { type ClusterOptions, GROUP, outcome, TestCluster, type TestNode } from './test-cluster.js'

/** A copy of everything on a node's disk. */
export interface DiskCopy {
  readonly log: HeldLog
  readonly checkpoint: CheckpointingRecorder['checkpoint']
}

export interface RollbackOptions extends Pick<ClusterOptions, 'options'> {
  readonly recentDigestsMax?: number
}

/** A test cluster whose nodes can be restored from older copies of their disks. */
export class RollbackCluster {
  private constructor(readonly cluster: TestCluster) {
    for (const node of cluster.nodes) recorderOf(node).connect(node.consensus, GROUP)
  }

  static async start(roles: readonly GroupRole[], { recentDigestsMax, ...more }: RollbackOptions = {}) {
    const machine = () => {
      const recorder = Object.assign(new CheckpointingRecorder(), { needsDurableCommit: true })
      Object.assign(recorder.transfer, { recentDigestsMax })
      return recorder
    }
    return new RollbackCluster(await TestCluster.start({ roles, machine, ...more }))
  }

  copyOf(node: TestNode): DiskCopy {
    return { log: node.log.reopened(), checkpoint: recorderOf(node).checkpoint }
  }

  /** Crashes the node if it is running, and starts it from its own disk or from a copy. */
  async restart(node: TestNode, disk = this.copyOf(node)): Promise<void> {
    const { cluster } = this
    if (node.isUp) cluster.crash(node)
    node.log = disk.log.reopened()
    if (disk.checkpoint === undefined) await cluster.restart(node)
    else await cluster.restartAt(node, disk.checkpoint)
    recorderOf(node).checkpoint = disk.checkpoint
    recorderOf(node).connect(node.consensus, GROUP)
  }

  /** Proposes the texts on the leader without awaiting their results, and lets all members learn the commit index. */
  async write(texts: readonly string[]): Promise<void> {
    const { cluster } = this
    await cluster.until(() => cluster.leader !== undefined)
    for (const text of texts) void outcome(cluster.propose(cluster.leader!, text))
    await cluster.advance(300)
  }

  /** Takes a checkpoint, which leaves the node's log empty. */
  async compact(node: TestNode): Promise<void> {
    recorderOf(node).takeCheckpoint!()
    await this.cluster.advance(1100)
  }
}

export function recorderOf(node: TestNode): CheckpointingRecorder {
  return node.machine as CheckpointingRecorder
}

export function texts(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, i) => `${prefix}${i}`)
}
