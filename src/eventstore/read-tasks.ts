import { storedEventsTask } from '../storage/index.js'
import { eventBatchTask } from './core/read/event-batch.js'
import { tableSearchTask } from './features/dcb/index/table-search-task.js'
import { partitionTask } from './features/streams/partition-task.js'

/** Every task that a read worker can run. */
export const READ_TASKS = [eventBatchTask, storedEventsTask, tableSearchTask, partitionTask]
