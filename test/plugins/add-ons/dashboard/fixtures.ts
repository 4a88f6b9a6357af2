import type { NodeStats } from '../../../../plugins/add-ons/dashboard/node-stats.js'

export function nodeStats(changes: Partial<NodeStats> = {}): NodeStats {
  const process = { version: '1.2.3', startedAtMs: 0, isAdminNode: true, plugins: [] }
  return {
    process,
    clients: [],
    connections: [],
    handlers: [],
    stores: [],
    led: [],
    ...changes
  }
}
