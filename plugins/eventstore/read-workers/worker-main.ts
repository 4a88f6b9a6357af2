// The entry point of a read worker. `index.ts` starts it, and `scripts/bundle.mjs` bundles it separately.
import { parentPort, workerData } from 'node:worker_threads'
import { READ_TASKS } from '../../../src/eventstore/index.js'
import { type WorkerOptions, WorkerServer } from './worker-server.js'

// Most reads take a few kilobytes. Slicing them from a larger pool is much cheaper than allocating each.
Buffer.poolSize = 256 * 1024

new WorkerServer(parentPort!, READ_TASKS, workerData as WorkerOptions).start()
