import { rpcs } from '../../../client/index.js'
import type { StreamStatus } from '../../../wire/generated/persistent-streams.js'
import { CallError, type Connection } from './connection.js'
import { printable } from './cut.js'

const STREAMS = rpcs.PersistentStreamService

/**
 * Creates the source's persistent streams in the target, and returns a line about each. Servers assign events to segments differently, so
 * all segments start after the position of the slowest. Running it again moves the streams forward, but never back.
 */
export async function copyPersistentStreams(
  source: Connection,
  target: Connection,
  head: number
): Promise<string[]> {
  let streams: StreamStatus[]
  try {
    streams = await source.list(STREAMS.ListStreams, {})
  } catch (error) {
    if (!(error instanceof CallError && error.isRefusal)) throw error
    const isUnsupported = error.cause.code === 'AXONIQ-1002'
    return isUnsupported
      ? []
      : [`Warning: persistent streams were not copied, because they cannot be listed in ${error.message}`]
  }
  const existing = streams.length === 0 ? [] : await target.list(STREAMS.ListStreams, {})
  const lines: string[] = []
  for (const stream of streams) {
    const name = `persistent stream ${printable(stream.streamId)}`
    const positions = stream.segments.map(({ position }) => position)
    try {
      const next = await copyStream(target, stream, existing, head)
      const isEven = positions.every(position => position < next)
      lines.push(
        `The ${name} continues at token ${next}${isEven ? '' : `, so it may repeat events up to token ${Math.max(...positions)}`}.`
      )
    } catch (error) {
      if (!(error instanceof CallError && error.isRefusal)) throw error
      lines.push(`Warning: the ${name} was not copied to ${error.message}`)
    }
  }
  return lines
}

async function copyStream(
  target: Connection,
  stream: StreamStatus,
  existing: readonly StreamStatus[],
  head: number
): Promise<number> {
  const { streamId, streamName, sequencingPolicy, filter, segments } = stream
  const next = Math.min(head, nextToken(stream))
  const copy = existing.find(other => other.streamId === streamId)
  if (copy === undefined) {
    const initializationProperties = {
      segments: Math.max(1, segments.length),
      initialPosition: next,
      sequencingPolicy,
      filter,
      streamName
    }
    await target.get(STREAMS.CreateStream, { streamId, initializationProperties })
  } else if (nextToken(copy) >= next) return nextToken(copy)
  else
    await target.list(STREAMS.ResetStream, {
      streamId,
      options: { type: { $case: 'position', value: next } }
    })
  return next
}

function nextToken({ segments }: StreamStatus): number {
  return segments.length === 0 ? 0 : Math.max(0, Math.min(...segments.map(({ position }) => position)) + 1)
}
