import { join } from 'node:path'
import {
  contribute,
  definePlugin,
  HealthCheck,
  Logger,
  MetricsSource,
  provide,
  Settings
} from '../../src/kernel/index.js'
import { FileSystem, KeyValueStore } from '../../src/storage/index.js'
import { EngineStore } from './engine-store.js'
import { stateStoreHealth } from './health.js'
import { stateStoreMetrics } from './metrics.js'
import { createStateStore } from './open-state-store.js'

const VERSION = '1.0.0'

/** Provides the state store on RocksDB or LevelDB, using a binding that works on this machine. The event store opens it. */
export default definePlugin({
  name: 'rocksdb',
  version: VERSION,
  kernel: '*',
  services: [
    provide(EngineStore, { settings: Settings, fs: FileSystem, log: Logger }, ({ settings, fs, log }) =>
      createStateStore({
        directory: join(settings.string('axoniq.axonserver.controldb-path')!, 'state'),
        engine: settings.string('myelin.storage.engine') ?? 'auto',
        createdBy: `myelin, plugin rocksdb ${VERSION}`,
        fs,
        log: log.child({ logger: 'io.axoniq.axonserver.localstorage.state' })
      })
    ),
    provide(KeyValueStore, EngineStore),
    contribute(HealthCheck, EngineStore, stateStoreHealth),
    contribute(MetricsSource, EngineStore, stateStoreMetrics)
  ],
  inject: EngineStore,
  stop: store => store.close()
})
