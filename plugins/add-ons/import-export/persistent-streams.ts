import { isDeepStrictEqual } from 'node:util'
import { rpcs } from '../../../src/client/index.js'
import type {
  InitializationProperties,
  StreamStatus
} from '../../../src/wire/generated/persistent-streams.js'
import { CallError, type Connection, isRefusal } from './connection.js'
import { printable } from './cut.js'

const STREAMS = rpcs.PersistentStreamService
const DEFAULT_POLICY = { policyName: 'SequentialPerAggregatePolicy', parameter: [] }

export interface CopiedStreams {
  /** A sentence about each stream that was copied. */
  readonly lines: string[]
  /** Why the others were not, or why a copy is out of date. */
  readonly omissions: string[]
}

/**
 * Creates the source's persistent streams in the target. Servers assign events to segments differently, so
 * all segments start after the position of the slowest. A stream from an earlier run is replaced, unless it is in use
 * or has parked events.
 */
export async function copyPersistentStreams(
  source: Connection,
  target: Connection,
  head: number
): Promise<CopiedStreams> {
  const { lines, omissions }: CopiedStreams = { lines: [], omissions: [] }
  const streams = await source.probe(() => source.list(STREAMS.ListStreams, {}))
  if (streams instanceof CallError) {
    if (streams.cause.code !== 'AXONIQ-1002')
      omissions.push(
        `persistent streams were not copied, because they cannot be listed in ${streams.message}`
      )
    return { lines, omissions }
  }
  const existing = streams.length === 0 ? [] : await target.list(STREAMS.ListStreams, {})
  for (const stream of streams) {
    const name = `persistent stream ${printable(stream.streamId)}`
    const copy = existing.find(({ streamId }) => streamId === stream.streamId)
    if (stream.parked.length > 0)
      omissions.push(
        `the ${name} has parked events, which the target will not deliver (tokens: ${stream.parked.map(({ token }) => token).join(', ')}). Settle them in the source with "myelin streams retry" or "myelin streams discard"`
      )
    if (copy !== undefined && (isConsumed(copy) || copy.parked.length > 0)) {
      const reason = isConsumed(copy) ? 'an application is consuming it' : 'it has parked events'
      omissions.push(`the ${name} was left as it is, because ${reason} in the target`)
      continue
    }
    const properties = propertiesOf(stream, head)
    if (isConsumed(stream) && properties.initialPosition < head)
      omissions.push(`the ${name} has not caught up, and an application is still consuming it in the source`)
    try {
      if (copy === undefined || isPaused(copy) || !isDeepStrictEqual(propertiesOf(copy, head), properties)) {
        if (copy !== undefined) await target.list(STREAMS.DeleteStream, { streamId: copy.streamId })
        await target.get(STREAMS.CreateStream, {
          streamId: stream.streamId,
          initializationProperties: properties,
          // It would otherwise belong to the caller that imports it.
          owner: stream.owner ?? ''
        })
      }
      const last = Math.max(...stream.segments.map(({ position }) => position))
      const repeats = last < properties.initialPosition ? '' : `, so it may repeat events up to token ${last}`
      lines.push(`The ${name} continues at token ${properties.initialPosition}${repeats}.`)
      if (!isPaused(stream)) continue
      const pause = { streamId: stream.streamId, change: { $case: 'paused', value: true } } as const
      const result = await target.probe(() => target.get(rpcs.StreamControl.ChangeStream, pause))
      if (result instanceof CallError) omissions.push(`the ${name} could not be paused in ${result.message}`)
      else lines.push(`The ${name} is paused, as in the source, until you run "myelin streams resume".`)
    } catch (error) {
      if (!isRefusal(error)) throw error
      omissions.push(`the ${name} was not copied to ${error.message}`)
    }
  }
  return { lines, omissions }
}

function isConsumed({ segments }: StreamStatus): boolean {
  return segments.some(({ clientId }) => clientId !== '')
}

/** The stream of a paused plugin is listed as paused too. That is not copied, because activating the plugin would not resume the copy. */
function isPaused({ streamId, progress }: StreamStatus): boolean {
  return progress?.isPaused === true && !streamId.startsWith('myelin-')
}

function propertiesOf(
  { streamName, sequencingPolicy, filter, segments }: StreamStatus,
  head: number
): InitializationProperties {
  const next = segments.length === 0 ? 0 : Math.min(...segments.map(({ position }) => position)) + 1
  return {
    segments: Math.max(1, segments.length),
    initialPosition: Math.max(0, Math.min(head, next)),
    // A DCB context refuses several segments unless the policy is named.
    sequencingPolicy:
      sequencingPolicy?.policyName || segments.length <= 1 ? sequencingPolicy : DEFAULT_POLICY,
    filter,
    streamName
  }
}
