import type { EventStore } from '../../src/eventstore/index.js'
import { OfflineSegments, RECORD_HEADER_BYTES, type SegmentSummary } from '../../src/storage/index.js'

/** Returns a digest of a node's event files up to a token, which must be the start of a transaction or the end of the store. */
export async function filesDigest(
  eventStore: EventStore,
  context: string,
  upToToken: number
): Promise<string> {
  const { segments, options } = eventStore.get(context).state
  const summaries = segments.summaries().filter(({ segment }) => segment < upToToken)
  await segments.flush()
  const lines: string[] = []
  for (const whole of summaries) {
    const { segment, nextToken, dataLength, recordsCrc } =
      whole.nextToken <= upToToken ? whole : await prefixOf(new OfflineSegments(options), whole, upToToken)
    lines.push(`${segment} ${nextToken} ${dataLength} ${recordsCrc}`)
  }
  return lines.join()
}

async function prefixOf(files: OfflineSegments, whole: SegmentSummary, upToToken: number) {
  let dataLength = 0
  await files.scan(whole, ({ firstToken, events }, position) => {
    if (firstToken < upToToken) dataLength = position + RECORD_HEADER_BYTES + events.length
  })
  const { nextToken, recordsCrc } = await files.scan({ ...whole, dataLength }, () => {})
  return { segment: whole.segment, nextToken, dataLength, recordsCrc }
}
