import type { NodeFigures } from '../../../plugins/dashboard/node-figures.js'

export function figuresOf(changes: Partial<NodeFigures> = {}): NodeFigures {
  const process = { version: '1.2.3', startedAtMs: 0, isAdminNode: true, plugins: [] }
  return {
    process,
    clients: [],
    connections: [],
    handlers: [],
    stores: [],
    led: [],
    timestamps: [],
    ...changes
  }
}
