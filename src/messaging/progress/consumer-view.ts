import type { ConsistencyRule } from '../rules.js'
import { mayHaveHandledOnlyEvent } from './processor-position.js'
import type { ProgressSources } from './progress-sources.js'

/** Selects event processors or persistent streams. */
export type ConsumerSelector = Pick<ConsistencyRule, 'consumer' | 'events'>

/** The position that a consumer is certain to have reached, or -1 if none is. */
export interface Reached {
  readonly position: number
  /** The consumer's state, for the error of a wait that times out. Callers of queries see it, so it must not quote a handler's error. */
  readonly reason: string
}

/** One copy of a read model: a persistent stream, or a processor with one token store. An in-memory token store belongs to one instance. */
interface Copy extends Reached {
  readonly clientIds: readonly string[]
}

/** How far the selected consumers had come at some time after the view was requested. */
export interface ConsumerView {
  /** Every event that was acknowledged before the view was requested is below this position. */
  readonly head: number
  readonly slowest: Reached
  /** Why the selector matches no consumer, or undefined if it matches one. */
  readonly mismatch: string | undefined
  /** Returns how current the answers of a query handler are. */
  of(handler: { readonly clientId: string; readonly componentName: string }): Reached
}

/** Takes a new view. Rejects if the context's leader cannot be reached. */
export async function viewConsumers(
  sources: ProgressSources,
  context: string,
  selector: ConsumerSelector
): Promise<ConsumerView> {
  const read = selector.consumer.kind === 'stream' ? readStreams : readProcessors
  const { head, copies, components, mismatch } = await read(sources, context, selector)
  // The slowest comes last, and so counts for a client that runs several.
  copies.sort((one, other) => other.position - one.position)
  const byClient = new Map(copies.flatMap(copy => copy.clientIds.map(id => [id, copy])))
  const slowest = copies.at(-1) ?? unknown(mismatch!)
  return {
    head,
    slowest,
    mismatch,
    of({ clientId, componentName }) {
      const own = byClient.get(clientId)
      if (own !== undefined) return own
      // A new instance may register its handlers before its own copy shows up, so the progress of other copies says nothing about it.
      const mayHaveCopy = selector.consumer.name.includes('*') || components.has(componentName)
      if (!mayHaveCopy || copies.length === 0) return slowest
      return unknown(`the handler ${clientId} does not run ${describeConsumer(selector.consumer)}`)
    }
  }
}

export function describeConsumer({ kind, name }: ConsumerSelector['consumer']): string {
  return `${kind === 'stream' ? 'persistent stream' : 'event processor'} ${name}`
}

async function readStreams(sources: ProgressSources, context: string, { consumer }: ConsumerSelector) {
  const { head, streams } = await sources.read({
    context,
    isLinearizable: true,
    lookups: [],
    streams: consumer.name
  })
  const copies = streams.map(({ id, position, clientIds }): Copy => {
    const reason = `persistent stream ${id} ${describeLag(position, head)}${clientIds.length > 0 ? '' : ', and has no client'}`
    return { position: Math.min(position, head), reason, clientIds }
  })
  const mismatch = copies.length > 0 ? undefined : `there is no ${describeConsumer(consumer)}`
  return { head, copies, components: new Set<string>(), mismatch }
}

async function readProcessors(
  sources: ProgressSources,
  context: string,
  { consumer, events }: ConsumerSelector
) {
  const poll = await sources.poll({ context, name: consumer.name })
  const { statuses, silentNodes, streams } = poll
  const positions = statuses.map(status => sources.positionOf(status, streams, events))
  // A forgotten or misspelt name would release queries early, so the names count only for a processor that asks for exactly those.
  const lookups = positions.map(({ position = 0, readsExpectedEvents }) => ({
    position,
    events: readsExpectedEvents ? events : []
  }))
  const { head, found } = await sources.read({ context, isLinearizable: true, lookups })
  const copies = statuses.map(({ name, instances }, i): Copy => {
    const { isComplete, isFiltered, readsExpectedEvents } = positions[i]!
    const clientIds = instances.map(({ client }) => client.clientId)
    const copy = (position: number, state: string) => ({
      position,
      reason: `event processor ${name} ${state}`,
      clientIds
    })
    if (!instances.some(({ isRunning }) => isRunning)) return copy(-1, 'is paused')
    if (!isComplete) return copy(-1, 'has unclaimed segments, so its lag is unknown')
    // The head was read after the reports. Such a processor has outlived a restore, and will skip new events.
    if (lookups[i]!.position > head) return copy(-1, 'is beyond the last event, and must be reset')
    if (mayHaveHandledOnlyEvent(positions[i]!, head))
      return copy(
        0,
        'cannot show whether it has handled the only event of the context. Append a second event (see docs/how-to/read-your-writes.md)'
      )
    const hint =
      isFiltered && !readsExpectedEvents
        ? ' (for Axon Framework 5, "events" must list exactly the events that it handles)'
        : ''
    return copy(found[i]!.position, describeLag(found[i]!.position, head) + hint)
  })
  const subject = describeConsumer(consumer)
  for (const id of poll.silentClients)
    copies.push({ ...unknown(`${id} does not report on ${subject}`), clientIds: [id] })
  for (const node of silentNodes)
    copies.push({ ...unknown(`${node}, whose clients may run ${subject}, does not respond`), clientIds: [] })
  // A processor that streams all events needs no list.
  const needsNames = (i: number) =>
    events.length > 0 ||
    !statuses[i]!.instances.some(({ client }) => streams.dcbOf(client)?.namesDigests.has(undefined))
  const lacksNames = positions.map((one, i) => one.isFiltered && !one.readsExpectedEvents && needsNames(i))
  let mismatch: string | undefined
  if (copies.length === 0)
    mismatch = `no application reports a streaming ${subject} in context ${context} (check the name, whether it is a persistent stream instead, and, with access control, that its application has USE_CONTEXT or CONTEXT_ADMIN)`
  else if (lacksNames.length > 0 && lacksNames.every(Boolean))
    mismatch = `"events" does not list exactly the events that ${subject} handles`
  const components = new Set(
    statuses.flatMap(({ instances }) => instances.map(({ client }) => client.componentName))
  )
  return { head, copies, components, mismatch }
}

function unknown(reason: string): Reached {
  return { position: -1, reason }
}

function describeLag(position: number, head: number): string {
  const lag = Math.max(0, head - position)
  if (lag === 0) return `has handled all events, but the requested position is beyond the head, ${head}`
  return `is ${lag} ${lag === 1 ? 'event' : 'events'} behind, at position ${position}`
}
