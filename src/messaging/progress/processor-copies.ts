import { isSharedStore } from '../processor/processor-identity.js'
import type { ProcessorInstance, ProcessorStatus } from '../processor/processor-status.js'
import { isHealthy } from '../processor/segments.js'
import {
  type ConsumerSelector,
  type Consumers,
  type Copy,
  describeConsumer,
  describeLag,
  type Reached,
  unknown
} from './copies.js'
import { readerKey } from './event-logs.js'
import type { OpenStreams } from './open-streams.js'
import { mayHaveHandledOnlyEvent, type ProcessorPosition, positionOfToken } from './processor-position.js'
import type { ProgressSources } from './progress-sources.js'
import { lastReports, standingReports } from './unclaimed-segments.js'

interface Reading extends ProcessorPosition {
  /** Like `position`, but if that is incomplete, the unclaimed segments count with their last reports. */
  readonly likelyPosition: number | undefined
}

/** Polls the selected event processors. Each token store is one copy of the read model. */
export async function readProcessors(
  sources: ProgressSources,
  context: string,
  { consumer, events }: ConsumerSelector
): Promise<Consumers> {
  const { statuses, silentNodes, silentClients, streams } = await sources.poll({
    context,
    name: consumer.name
  })
  const readings = await Promise.all(statuses.map(status => readPosition(sources, status, streams, events)))
  // A forgotten or misspelt name would release queries early, so the names count only for a processor that asks for exactly those.
  const lookups = readings.map(({ likelyPosition = 0, readsExpectedEvents }) => ({
    position: likelyPosition,
    events: readsExpectedEvents ? events : []
  }))
  const { head, found } = await sources.read({ context, isLinearizable: true, lookups })
  const copies = statuses.map((status, i) => toCopy(status, readings[i]!, found[i]!.position, head))
  const subject = describeConsumer(consumer)
  const excluded = new Map<string, Reached>()
  const silent = new Set(silentClients)
  for (const [i, { instances }] of statuses.entries())
    for (const instance of instances) {
      const { client, segments } = instance
      const exclude = (state: string) =>
        excluded.set(readerKey(client), unknown(`${client.clientId} ${state}`))
      if (silent.has(client.clientId) && segments.length === 0) exclude(`does not report on ${subject}`)
      else if (isOvertaken(instance, readings[i]!))
        exclude(`is behind in a segment of ${subject} that another instance has claimed too`)
    }
  for (const node of silentNodes)
    copies.push({ ...unknown(`${node}, whose clients may run ${subject}, does not respond`), clientIds: [] })
  // A rule must list `events` only for a processor that filters its stream by event name. Until the stream is open, we cannot tell.
  const needsNames = (i: number) => {
    const digests = statuses[i]!.instances.flatMap(({ client }) => [
      ...(streams.dcbOf(client)?.namesDigests ?? [])
    ])
    return digests.length > 0 && (events.length > 0 || !digests.includes(undefined))
  }
  const lacksNames = readings.map((one, i) => one.isFiltered && !one.readsExpectedEvents && needsNames(i))
  let mismatch: string | undefined
  if (copies.length === 0)
    mismatch = `no application reports a streaming ${subject} in context ${context} (check the name, whether it is a persistent stream instead, and, with access control, that its application has USE_CONTEXT or CONTEXT_ADMIN)`
  else if (lacksNames.length > 0 && lacksNames.every(Boolean))
    mismatch = `"events" does not list exactly the events that ${subject} handles`
  const components = new Set(
    statuses.flatMap(({ instances }) => instances.map(({ client }) => client.componentName))
  )
  return { head, copies, excluded, mismatch, isRunBy: ({ componentName }) => components.has(componentName) }
}

/** Asks the nodes for past reports only if a segment has no healthy owner, so that the normal case costs no further round trip. */
async function readPosition(
  sources: ProgressSources,
  status: ProcessorStatus,
  streams: OpenStreams,
  events: readonly string[]
): Promise<Reading> {
  const current = sources.positionOf(status, streams, events)
  const isWhole = current.isComplete && status.instances.every(({ segments }) => segments.every(isHealthy))
  if (isWhole || !isSharedStore(status)) return { ...current, likelyPosition: current.position }
  const history = await sources.history(status)
  const certain = sources.positionOf(status, streams, events, standingReports(status, history))
  if (certain.isComplete) return { ...certain, likelyPosition: certain.position }
  const likely = sources.positionOf(status, streams, events, lastReports(history))
  return { ...certain, likelyPosition: likely.isComplete ? likely.position : undefined }
}

/** `next` is the position of the first relevant event from `likelyPosition` on. */
function toCopy({ name, instances }: ProcessorStatus, reading: Reading, next: number, head: number): Copy {
  const { isComplete, isFiltered, readsExpectedEvents, likelyPosition } = reading
  const copy = (position: number, state: string) => ({
    position,
    reason: `event processor ${name} ${state}`,
    clientIds: instances.map(({ client }) => readerKey(client))
  })
  if (!instances.some(({ isRunning }) => isRunning)) return copy(-1, 'is paused')
  if (!isComplete) {
    const isStuck = likelyPosition !== undefined && next < head
    return copy(
      -1,
      `has unclaimed segments, and ${isStuck ? describeLag(next, head) : 'its position is unknown'}`
    )
  }
  // The head was read after the reports. Such a processor has outlived a restore and will skip new events, or reports a sum of positions.
  if (likelyPosition! > head)
    return copy(-1, 'is beyond the last event. It must read this context alone, and be reset after a restore')
  if (mayHaveHandledOnlyEvent(reading, head))
    return copy(
      0,
      'cannot show whether it has handled the only event of the context. Append a second event (see docs/how-to/read-your-writes.md)'
    )
  const hint =
    isFiltered && !readsExpectedEvents
      ? ' (for Axon Framework 5, "events" must list exactly the events that it handles)'
      : ''
  return copy(next, describeLag(next, head) + hint)
}

/** Such an instance has probably lost its claim. But it may also have a clone of the database, which keeps the token store's identifier. */
function isOvertaken({ segments }: ProcessorInstance, { position = 0, isFiltered }: Reading): boolean {
  return segments.some(
    segment => isHealthy(segment) && positionOfToken(segment.tokenPosition, isFiltered) < position
  )
}
