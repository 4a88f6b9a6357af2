/**
 * An erasure is a transformation that deletes events. It keeps no state outside the server: the description of the transformation
 * identifies its tokens, and its sequence says how many of them are stored.
 */
import { createHash } from 'node:crypto'
import { type AggregatePosition, type Client, rpcs } from '../../../../client/index.js'
import { type Transformation, TransformationState } from '../../../../wire/generated/event.js'
import type { Progress } from '../../../progress.js'
import { responsesOf } from '../grpc-connection.js'
import { BLANK_TYPE } from './selection.js'

const service = rpcs.EventTransformationService
const DESCRIPTION = /^myelin erase: (\d+) events, tokens [0-9a-f]+$/

const CONCURRENCY = 16

/** Returns the newest transformation that has not been cancelled. */
export async function newestTransformation(
  client: Client,
  signal?: AbortSignal
): Promise<Transformation | undefined> {
  for await (const each of client.call(service.Transformations, [{}], { signal }))
    if (each.state !== TransformationState.CANCELLED) return each
  return undefined
}

export function isErasure({ description }: Transformation): boolean {
  return DESCRIPTION.test(description)
}

/** Returns the tokens of an interrupted erasure, if `tokens` begins with them. Events that were appended since then come after them. */
export function resumedTokens(
  { description }: Transformation,
  tokens: readonly number[]
): number[] | undefined {
  const prefix = tokens.slice(0, Number(DESCRIPTION.exec(description)?.[1]))
  return describe(prefix) === description ? prefix : undefined
}

/** Stores the deletions in a new transformation, or the remaining ones in `resumed`, and returns its id. No event changes yet. */
export async function prepareErasure(
  client: Client,
  tokens: readonly number[],
  {
    resumed,
    progress,
    signal
  }: { resumed: Transformation | undefined; progress: Progress; signal: AbortSignal }
): Promise<string> {
  const start = () =>
    responsesOf(client.call(service.StartTransformation, [{ description: describe(tokens) }], { signal }))
  const transformationId = resumed?.transformationId ?? (await start())[0]!
  const first = (resumed?.sequence ?? -1) + 1
  async function* requests() {
    for (let sequence = first; sequence < tokens.length; sequence++)
      yield {
        transformationId,
        sequence,
        request: { $case: 'deleteEvent', value: { token: tokens[sequence]! } }
      } as const
  }
  if (first < tokens.length)
    for await (const { sequence } of client.call(service.TransformEvents, requests(), { signal }))
      progress.update(sequence + 1, tokens.length)
  return transformationId.id
}

/** Starts rewriting the events, which cannot be undone. The server refuses unless it has stored exactly `count` deletions. */
export async function applyErasure(
  client: Client,
  id: string,
  count: number,
  signal: AbortSignal
): Promise<void> {
  const request = { transformationId: { id }, lastSequence: count - 1 }
  await responsesOf(client.call(service.ApplyTransformation, [request], { signal }))
}

export async function cancelErasure(client: Client, id: string): Promise<void> {
  await responsesOf(client.call(service.CancelTransformation, [{ id }]))
}

/** Tells every member to remove its remaining copies of the old content. */
export async function startCompaction(client: Client, signal: AbortSignal): Promise<void> {
  await responsesOf(client.call(service.Compact, [{}], { signal }))
}

/** The description is stored for ever, so it reveals neither the aggregate nor the conditions. */
function describe(tokens: readonly number[]): string {
  const digest = createHash('sha256').update(Float64Array.from(tokens)).digest('hex').slice(0, 32)
  return `myelin erase: ${tokens.length} events, tokens ${digest}`
}

/** Returns the snapshots of each aggregate, from the given sequence number on. The server does not list blank ones. */
export async function findSnapshots(
  client: Client,
  aggregates: ReadonlyMap<string, number>,
  progress: Progress,
  signal?: AbortSignal
): Promise<AggregatePosition[]> {
  const found: AggregatePosition[] = []
  await forEachConcurrently([...aggregates], progress, async ([id, initialSequence]) => {
    const request = { aggregateId: id, initialSequence, maxSequence: Number.MAX_SAFE_INTEGER }
    for await (const snapshot of client.call(rpcs.EventStore.ListAggregateSnapshots, [request], { signal }))
      found.push({ type: snapshot.aggregateType, id, sequence: snapshot.aggregateSequenceNumber })
  })
  return found
}

/** Overwrites snapshots with blank ones. The server never serves those, so clients load the aggregates from their events. */
export function blankSnapshots(
  client: Client,
  snapshots: readonly AggregatePosition[],
  progress: Progress,
  signal: AbortSignal
): Promise<void> {
  return forEachConcurrently(snapshots, progress, ({ type, id, sequence }) =>
    client.events.saveSnapshot(
      { type: BLANK_TYPE, aggregate: { type: type || BLANK_TYPE, id, sequence } },
      { signal }
    )
  )
}

async function forEachConcurrently<Item>(
  items: readonly Item[],
  progress: Progress,
  action: (item: Item) => Promise<void>
): Promise<void> {
  for (let start = 0; start < items.length; start += CONCURRENCY) {
    progress.update(start, items.length)
    await Promise.all(items.slice(start, start + CONCURRENCY).map(action))
  }
}
