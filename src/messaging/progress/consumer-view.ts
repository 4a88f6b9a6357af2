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
import { readerKey } from './event-logs.js'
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
        ({ clientId, caller }) =>
          excluded.get(readerKey({ caller, clientId })) ??
          byClient.get(readerKey({ caller, clientId })) ??
          // A leader of release 0.5 lists the clients of a stream by their ids alone.
          byClient.get(clientId) ??
          (mayHaveCopy
            ? unknown(`the handler ${clientId} does not run ${describeConsumer(selector.consumer)}`)
            : ifTrusted(slowest, caller, selector))
      )
    }
  }
}

/** Returns the progress of a copy that a handler does not run itself, unless a mere reader could have made it up. */
function ifTrusted(
  copy: Omit<Copy, 'clientIds'>,
  caller: string | undefined,
  { consumer }: ConsumerSelector
): Reached {
  const { trustedOnlyBy: owner = caller } = copy
  if (caller === undefined || owner === caller) return copy
  return unknown(
    `${describeConsumer(consumer)} was created by ${owner}, which may only read events. If that application builds the read model, confirm it with "myelin streams assign"`
  )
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
  const copies = streams.map(({ id, position, clientIds, readers = clientIds, trustedOnlyBy }): Copy => {
    const state =
      position < 0
        ? 'has not been told by a client how far its database has come'
        : describeLag(position, head)
    const reason = `persistent stream ${id} ${state}${clientIds.length > 0 ? '' : ', and has no client'}`
    return { position: Math.min(position, head), reason, clientIds: readers, trustedOnlyBy }
  })
  const mismatch = copies.length > 0 ? undefined : `there is no ${describeConsumer(consumer)}`
  const withDatabase = new Set(
    streams.flatMap(({ hasDatabase, clientIds, readers = clientIds }) => (hasDatabase ? readers : []))
  )
  return {
    head,
    copies,
    excluded: new Map(),
    mismatch,
    isRunBy: instance => withDatabase.has(readerKey(instance)) || withDatabase.has(instance.clientId)
  }
}
