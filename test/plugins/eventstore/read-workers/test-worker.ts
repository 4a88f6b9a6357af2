import { parentPort } from 'node:worker_threads'
import { WorkerServer } from '../../../../plugins/eventstore/read-workers/worker-server.js'
import { READ_TASKS } from '../../../../src/eventstore/read-tasks.js'
import { concatTask, stepTask } from './test-tasks.js'

new WorkerServer(parentPort!, [stepTask, concatTask, ...READ_TASKS], {
  cacheBytesMax: 65_536,
  poolReadsMax: 2
}).start()
