import type { ReadTask, TaskContext, TaskOutput } from '../../read-task.js'
import { type PointPlan, readPoints } from './point-read.js'
import { type BlockExtent, SegmentBlock } from './segment-block.js'

/** Turns the verified events of one read into its result. */
export interface EventEncoder<Output> {
  /** Adds the event in `bytes[start, end)`. The bytes stay unchanged until `finish`, whose result must not refer to them. */
  add(token: number, bytes: Buffer, start: number, end: number): void
  finish(): Output
}

/** Consecutive events to read from one segment file: those with `fromToken` ≤ token < `toToken`, in these adjacent blocks. */
export interface RangePlan {
  readonly blocks: readonly BlockExtent[]
  readonly fromToken: number
  readonly toToken: number
}

export type EventTaskInput<Format> = { readonly format: Format } & (
  | { readonly range: RangePlan }
  | { readonly points: PointPlan; readonly tokens: readonly number[] }
)

export interface EventTask<Format, Output extends TaskOutput>
  extends ReadTask<EventTaskInput<Format>, Output> {
  createEncoder(format: Format): EventEncoder<Output>
}

/** A task, and the format in which it should encode the events. */
export interface EventEncoding<Format, Output extends TaskOutput> {
  readonly task: EventTask<Format, Output>
  readonly format: Format
  /** See `ReadJob.staysInProcess`. */
  readonly staysInProcess?: boolean
}

/** Defines a task that reads events from segment files, verifies them, and passes them to an encoder in order. */
export function defineEventTask<Format, Output extends TaskOutput>(
  name: string,
  createEncoder: (format: Format) => EventEncoder<Output>
): EventTask<Format, Output> {
  return {
    name,
    createEncoder,
    async run(input, context) {
      const encoder = createEncoder(input.format)
      if ('range' in input) await readRange(input.range, context, encoder)
      else {
        const events = await readPoints(input.points, context)
        for (const [i, event] of events.entries()) encoder.add(input.tokens[i]!, event, 0, event.length)
      }
      return encoder.finish()
    }
  }
}

/** Reads events for the cache. */
export const storedEventsTask = defineEventTask('stored', (_format: undefined) => {
  const events: Buffer[] = []
  return {
    add: (_token, bytes, start, end) => events.push(bytes.subarray(start, end)),
    finish: () => ({ bytes: packEvents(events) })
  }
})

/** Copies events into one buffer, each preceded by its length as a `u32`. */
export function packEvents(events: readonly Buffer[]): Buffer {
  const packed = Buffer.allocUnsafe(events.reduce((sum, event) => sum + 4 + event.length, 0))
  let at = 0
  for (const event of events) {
    packed.set(event, packed.writeUInt32BE(event.length, at))
    at += 4 + event.length
  }
  return packed
}

async function readRange(
  { blocks, fromToken, toToken }: RangePlan,
  { files, allocate }: TaskContext,
  encoder: EventEncoder<unknown>
): Promise<void> {
  const start = blocks[0]!.position
  const file = files[0]!
  const bytes = allocate(blocks.at(-1)!.end - start)
  await file.read(bytes, start)
  for (const block of blocks) {
    const content = bytes.subarray(block.position - start, block.end - start)
    SegmentBlock.verify({ ...block, path: file.path }, content).visit(fromToken, toToken, encoder)
  }
}
