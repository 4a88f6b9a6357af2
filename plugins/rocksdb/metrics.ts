import { counter, gauge, type MetricsSource } from '../../src/kernel/index.js'
import type { EngineStore } from './engine-store.js'

const COUNTERS = [
  ['reads', 'reads', 'Keys looked up in the state store'],
  ['iterations', 'iterations', 'Iterators opened on the state store'],
  ['batches', 'batches', 'Batches written to the state store'],
  ['syncedBatches', 'synced.batches', 'Batches written to the state store with fsync'],
  ['changes', 'changes', 'Puts and deletes written to the state store'],
  ['failedWrites', 'failed.writes', 'Batches that could not be written to the state store'],
  [
    'reopenings',
    'reopenings',
    'Times the state store was reopened, either to recover from a full disk or to erase a removed replica'
  ]
] as const

export function stateStoreMetrics(store: EngineStore): MetricsSource {
  return {
    *measurements() {
      for (const [field, name, description] of COUNTERS)
        yield counter(`myelin.state.${name}`, description, store.stats[field])
      yield gauge(
        'myelin.state.iterations.open',
        'Iterators currently open on the state store',
        store.openIterators
      )
    }
  }
}
