import { type HealthCheck, healthOf, type Problem } from '../../src/kernel/index.js'
import type { EngineStore } from './engine-store.js'

const ANY_KEY = Buffer.from([0])
const FAILING = {
  kind: 'storageFailed',
  remedy: 'Check the volume of axoniq.axonserver.controldb-path for free space and I/O errors'
} as const
const FALLBACK: Problem = {
  kind: 'stateStoreFallback',
  severity: 'degraded',
  title: 'The state store uses LevelDB instead of RocksDB',
  meaning:
    'RocksDB was not available when the store was created. Applications are not affected, but LevelDB is tested far less',
  remedy:
    'Replace the node with one on which RocksDB runs, as docs/how-to/replace-a-node.md describes. To keep LevelDB, set myelin.storage.engine=classic-level and restart the node'
}

/** Returns the health check for the `db` component of /actuator/health. */
export function stateStoreHealth(store: EngineStore): HealthCheck {
  return {
    name: 'db',
    check: async () => {
      const details = { database: store.info.engine, validationQuery: 'get' }
      try {
        await store.get(ANY_KEY)
      } catch (error) {
        const { message } = error as Error
        const title = 'The state store cannot be read'
        const problem: Problem = { ...FAILING, severity: 'broken', isDown: true, title, meaning: message }
        return healthOf([problem], { ...details, error: message })
      }
      const { writeFailure } = store
      if (writeFailure === undefined) return healthOf(store.info.isFallback ? [FALLBACK] : [], details)
      const title = 'The state store rejects writes'
      const problem: Problem = { ...FAILING, severity: 'degraded', title, meaning: writeFailure }
      return healthOf([problem], { ...details, error: writeFailure })
    }
  }
}
