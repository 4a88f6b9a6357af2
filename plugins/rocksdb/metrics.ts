import type { MetricsSource } from '../../src/kernel/index.js'
import { counter, gauge } from '../../src/kernel/index.js'
import type { EngineStore } from './engine-store.js'

const DESCRIPTIONS = {
  reads: 'Keys looked up in the state store',
  iterations: 'Iterators opened on the state store',
  batches: 'Batches written to the state store',
  syncedBatches: 'Batches written to the state store with fsync',
  changes: 'Puts and deletes written to the state store',
  failedWrites: 'Batches that could not be written to the state store',
  reopenings:
    'Times the state store was reopened, either to recover from a full disk or to erase a removed replica'
} as const

export function stateStoreMetrics(store: EngineStore): MetricsSource {
  return {
    *measurements() {
      for (const [name, description] of Object.entries(DESCRIPTIONS)) {
        const value = store.stats[name as keyof typeof DESCRIPTIONS]
        yield counter(`myelin.state.${dotted(name)}`, description, value)
      }
      yield gauge(
        'myelin.state.iterations.open',
        'Iterators currently open on the state store',
        store.openIterators
      )
    }
  }
}

/** Converts camel case to dotted form: `syncedBatches` becomes `synced.batches`. */
function dotted(name: string): string {
  return name.replace(/[A-Z]/g, letter => `.${letter.toLowerCase()}`)
}
