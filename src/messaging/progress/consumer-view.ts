import {
  type Answerer,
  type ConsumerSelector,
  type Consumers,
  type Copy,
  describeConsumer,
  describeLag,
  type Reached,
  unknown
} from './copies.js'
import { readProcessors } from './processor-copies.js'
import type { ProgressSources } from './progress-sources.js'

/** How far the selected consumers had come at some time after the view was requested. */
export interface ConsumerView extends Pick<Consumers, 'mismatch'> {
  /** Every event that was acknowledged before the view was requested is below this position. */
  readonly head: number
  readonly slowest: Reached
  /** Returns how current the answers of each instance of one application are. */
  of(instances: readonly Answerer[]): Reached[]
}

/** Takes a new view. Rejects if the context's leader cannot be reached. */
export async function viewConsumers(
  sources: ProgressSources,
  context: string,
  selector: ConsumerSelector
): Promise<ConsumerView> {
  const read = selector.consumer.kind === 'stream' ? readStreams : readProcessors
  const { head, copies, excluded, mismatch, isRunBy } = await read(sources, context, selector)
  // The slowest comes last, and so counts for a client that runs several.
  copies.sort((one, other) => other.position - one.position)
  const byClient = new Map(copies.flatMap(copy => copy.clientIds.map(id => [id, copy])))
  const slowest = copies.at(-1) ?? unknown(mismatch!)
  return {
    head,
    slowest,
    mismatch,
    of(instances) {
      // A new instance may register its handlers before its own copy shows up, so the progress of other copies says nothing about it.
      const mayHaveCopy =
        copies.length > 0 && (selector.consumer.name.includes('*') || instances.some(isRunBy))
      return instances.map(
        ({ clientId }) =>
          excluded.get(clientId) ??
          byClient.get(clientId) ??
          (mayHaveCopy
            ? unknown(`the handler ${clientId} does not run ${describeConsumer(selector.consumer)}`)
            : slowest)
      )
    }
  }
}

async function readStreams(
  sources: ProgressSources,
  context: string,
  { consumer }: ConsumerSelector
): Promise<Consumers> {
  const { head, streams } = await sources.read({
    context,
    isLinearizable: true,
    lookups: [],
    streams: consumer.name
  })
  const copies = streams.map(({ id, position, clientIds }): Copy => {
    const state =
      position < 0
        ? 'has not been told by a client how far its database has come'
        : describeLag(position, head)
    const reason = `persistent stream ${id} ${state}${clientIds.length > 0 ? '' : ', and has no client'}`
    return { position: Math.min(position, head), reason, clientIds }
  })
  const mismatch = copies.length > 0 ? undefined : `there is no ${describeConsumer(consumer)}`
  const withDatabase = new Set(
    streams.flatMap(({ hasDatabase, clientIds }) => (hasDatabase ? clientIds : []))
  )
  return {
    head,
    copies,
    excluded: new Map(),
    mismatch,
    isRunBy: ({ clientId }) => withDatabase.has(clientId)
  }
}
