import { contribute, definePlugin, reasonOf, Settings, type Token } from '../../../src/kernel/index.js'
import { ObjectStore } from '../../../src/storage/index.js'
import PROPERTIES, { readOptions, type S3Settings } from './properties.js'
import { S3Store } from './s3-store.js'

/** Stores backups in S3-compatible storage. The AWS SDK is loaded only while an `s3://` URL is in use. */
export default definePlugin({
  name: 's3',
  version: '1.0.0',
  kernel: '*',
  config: PROPERTIES,
  services: [
    contribute(
      ObjectStore,
      Settings as Token<S3Settings>,
      settings => new S3Store(new URL('./worker-main.js', import.meta.url), readOptions(settings))
    )
  ],
  check: async settings => {
    const problems: string[] = []
    try {
      readOptions(settings)
    } catch (error) {
      problems.push(reasonOf(error))
    }
    return { problems, warnings: [], notes: [] }
  }
})
