import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { both, HELD, heal } from '../../cluster/processes/faults.js'
import type { RaftProcess } from '../../cluster/processes/raft-process.js'
import { DCB_CONTEXT } from '../../cluster/processes/raft-processes.js'
import { CLEAR } from '../../cluster/processes/tcp-proxy.js'
import { until } from '../../support/until.js'
import { type Deployment, type Instance, LATENCY } from './deployment.js'

/** A fault hits one instance, or the node to which it is connected. */
export interface Target {
  readonly deployment: Deployment
  readonly instance: Instance
  readonly node: RaftProcess
}

export interface Fault {
  /** The instance is not expected to work until the fault is repaired. */
  readonly stopsInstance?: boolean
  /** Causes the fault, and resolves with the function that repairs it. `progress` waits until commands succeed. */
  inject(target: Target, progress: () => Promise<void>): Promise<() => unknown>
}

const RESETS = 10
/** Long enough for every caller to have a call in flight. */
const LOSS_MS = 100

export const faults: Readonly<Record<string, Fault>> = {
  'kill a node': {
    async inject({ node }) {
      await node.kill()
      return () => node.start()
    }
  },
  'freeze a node': {
    async inject({ node }) {
      node.pause()
      return () => node.resume()
    }
  },
  'cut a node off from the others': {
    async inject({ deployment: { cluster: processes }, node }) {
      for (const other of processes.nodes.filter(other => other !== node))
        for (const link of both({ processes }, node, other)) link.apply(HELD)
      return () => heal({ processes })
    }
  },
  'restart a node in order': {
    async inject({ node }) {
      assert.equal(await node.stop(), 0)
      return () => node.start()
    }
  },
  'kill an instance': {
    stopsInstance: true,
    async inject({ instance }) {
      instance.process.kill()
      return () => instance.start()
    }
  },
  'freeze an instance': {
    stopsInstance: true,
    async inject(target) {
      target.instance.process.kill('SIGSTOP')
      await dropped(target)
      return () => target.instance.process.kill('SIGCONT')
    }
  },
  // The other faults interrupt too few calls to be sure of an append that is stored but not confirmed, or of a lost deadline request.
  'lose requests and responses': {
    async inject({ instance: { links } }, progress) {
      for (let i = 0; i < RESETS; i++) {
        for (const link of links) link.apply(i % 2 === 0 ? HELD : CLEAR, i % 2 === 0 ? CLEAR : HELD)
        await sleep(LOSS_MS)
        for (const link of links) {
          link.reset()
          link.apply(...LATENCY)
        }
        await progress()
      }
      return () => {}
    }
  },
  'cut an instance off': {
    stopsInstance: true,
    async inject(target) {
      const { links } = target.instance
      for (const link of links) link.apply(HELD)
      await dropped(target)
      return () => {
        for (const link of links) link.apply(...LATENCY)
      }
    }
  }
}

/** Finds the node of an instance, and moves the leadership of the context to it or away from it. */
export async function aim(deployment: Deployment, instance: Instance, isLeader: boolean): Promise<Target> {
  const { cluster } = deployment
  let node: RaftProcess | undefined
  await until(`the node of ${instance.name} is ${isLeader ? 'the leader' : 'a follower'}`, async () => {
    node = await deployment.nodeOf(instance)
    if (node === undefined) return false
    const leader = await cluster.leader(DCB_CONTEXT)
    if ((leader === node) === isLeader) return true
    const transfer = { context: DCB_CONTEXT, ...(isLeader && { node: node.name }) }
    // A transfer fails while the node is still catching up.
    await leader.probe.command('transfer', transfer).catch(() => {})
    return false
  })
  return { deployment, instance, node: node! }
}

/** A silent instance comes back only after the cluster has given it up, and its commands have been sent elsewhere. */
function dropped({ deployment, instance }: Target): Promise<void> {
  return until(`the cluster drops ${instance.name}`, async () => !(await deployment.nodeOf(instance)))
}
