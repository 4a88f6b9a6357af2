import { ClusterProcesses } from '../../test/support/cluster-processes.js'

export const INITIAL_NODES = ['node-1', 'node-2', 'node-3'] as const

/** Starts three servers with default settings that share the context `default`. */
export async function threeNodes(): Promise<ClusterProcesses> {
  const nodes = new ClusterProcesses()
  try {
    await Promise.all(INITIAL_NODES.map(name => startInitialNode(nodes, name)))
    for (const name of INITIAL_NODES) await nodes.settled(name)
    return nodes
  } catch (error) {
    await nodes.remove()
    throw error
  }
}

/** Starts or restarts one of the initial nodes. */
export async function startInitialNode(nodes: ClusterProcesses, name: string): Promise<void> {
  const { internal } = await nodes.ports(INITIAL_NODES[0])
  const properties = {
    'axoniq.axonserver.autocluster.first': `localhost:${internal}`,
    'axoniq.axonserver.autocluster.contexts': '_admin,default'
  }
  await nodes.start(name, { properties })
}
