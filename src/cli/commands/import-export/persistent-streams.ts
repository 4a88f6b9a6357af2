import { isDeepStrictEqual } from 'node:util'
import { rpcs } from '../../../client/index.js'
import type { InitializationProperties, StreamStatus } from '../../../wire/generated/persistent-streams.js'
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
 * all segments start after the position of the slowest. A stream from an earlier run is replaced, unless it is in use.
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
    if (copy !== undefined && isConsumed(copy)) {
      omissions.push(`the ${name} was left as it is, because an application is consuming it in the target`)
      continue
    }
    const properties = propertiesOf(stream, head)
    if (isConsumed(stream) && properties.initialPosition < head)
      omissions.push(`the ${name} has not caught up, and an application is still consuming it in the source`)
    try {
      if (copy === undefined || !isDeepStrictEqual(propertiesOf(copy, head), properties)) {
        if (copy !== undefined) await target.list(STREAMS.DeleteStream, { streamId: copy.streamId })
        await target.get(STREAMS.CreateStream, {
          streamId: stream.streamId,
          initializationProperties: properties
        })
      }
      const last = Math.max(...stream.segments.map(({ position }) => position))
      const repeats = last < properties.initialPosition ? '' : `, so it may repeat events up to token ${last}`
      lines.push(`The ${name} continues at token ${properties.initialPosition}${repeats}.`)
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
