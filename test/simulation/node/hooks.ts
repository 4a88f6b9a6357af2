import type { StateMachine } from '../../../src/consensus/ports.js'
import type { FileSystem, KeyValueStore, LogStorage } from '../../../src/storage/index.js'
import type { StateStore } from './state-device.js'

/** Hooks for injecting a bug between the production code and its ports. The production code is unaware of them. */
export interface NodeHooks {
  log?(log: LogStorage): LogStorage
  machine?(machine: StateMachine): StateMachine
  states?(states: StateStore): StateStore
  fileSystem?(fs: FileSystem): FileSystem
  keyValueStore?(store: KeyValueStore): KeyValueStore
}
