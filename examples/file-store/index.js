import { definePlugin, KeyValueStore, provide, Settings } from 'myelin/plugin'
import { FileStore } from './file-store.js'

/** Replaces the built-in storage engine by providing the same service. The event store opens and closes it. */
export default definePlugin({
  name: '@example/file-store',
  version: '1.0.0',
  kernel: '^1.0.0',
  config: [
    {
      name: 'file-store.directory',
      type: 'path',
      default: './data/file-store',
      doc: 'Directory for the state file.'
    }
  ],
  services: [
    provide(KeyValueStore, Settings, settings => new FileStore(settings.string('file-store.directory')))
  ]
})
