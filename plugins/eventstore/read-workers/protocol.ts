import type { TaskOutput } from '../../../src/storage/index.js'

/** A job on its way to a worker. It is a tuple because cloning property names would cost more than cloning the values. */
export type JobMessage = readonly [
  id: number,
  task: string,
  owner: number,
  descriptors: readonly number[],
  input: unknown
]

/** A batch of jobs, or the id of a job to cancel. */
export type WorkerRequest = readonly JobMessage[] | number

/** The result of a job. It has no output if the job has failed. */
export type ResultMessage = readonly [id: number, output: TaskOutput | undefined]

/** A batch of results. A worker sends an empty one as soon as it is ready. */
export type WorkerReply = readonly ResultMessage[]
