import { contribute, definePlugin } from '../../../src/kernel/index.js'
import { ObjectStore } from '../../../src/storage/index.js'
import { S3Store } from './s3-store.js'

/** Stores backups in S3-compatible storage. The AWS SDK is loaded only while an `s3://` URL is in use. */
export default definePlugin({
  name: 's3',
  version: '1.0.0',
  kernel: '*',
  services: [contribute(ObjectStore, {}, () => new S3Store(new URL('./worker-main.js', import.meta.url)))]
})
