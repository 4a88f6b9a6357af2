import { join } from 'node:path'
import {
  contribute,
  definePlugin,
  HealthCheck,
  Logger,
  provide,
  reasonOf,
  Settings
} from '../../src/kernel/index.js'
import { FileSystem, KeyValueStore, NodeFileSystem } from '../../src/storage/index.js'
import { EngineStore } from './engine-store.js'
import { stateStoreHealth } from './health.js'
import { checkStateStore, createStateStore } from './open-state-store.js'

const VERSION = '1.0.0'

/** Provides the state store on RocksDB or LevelDB, using a binding that works on this machine. The event store opens it. */
export default definePlugin({
  name: 'rocksdb',
  version: VERSION,
  kernel: '*',
  services: [
    provide(EngineStore, { settings: Settings, fs: FileSystem, log: Logger }, ({ settings, fs, log }) =>
      createStateStore({
        ...readOptions(settings),
        createdBy: `myelin, plugin rocksdb ${VERSION}`,
        fs,
        log: log.child({ logger: 'io.axoniq.axonserver.localstorage.state' })
      })
    ),
    provide(KeyValueStore, EngineStore),
    contribute(HealthCheck, EngineStore, stateStoreHealth)
  ],
  inject: EngineStore,
  stop: store => store.close(),
  async check(settings) {
    const problems = await checkStateStore({ ...readOptions(settings), fs: new NodeFileSystem() }).then(
      () => [],
      (error: unknown) => [reasonOf(error)]
    )
    return { problems, warnings: [], notes: [] }
  }
})

function readOptions(settings: Settings) {
  return {
    directory: join(settings.string('axoniq.axonserver.controldb-path')!, 'state'),
    engine: settings.string('myelin.storage.engine') ?? 'auto'
  }
}
