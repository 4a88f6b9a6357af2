import type { StateCut } from '../../core/state-cut.js'
import type { StreamRecord } from './stream-record.js'
import { StreamKeyKind } from './stream-state.js'

/** Carries all streams. A segment that was beyond the cut continues there, so that it receives the events that the copy stores next. */
export async function cutStreams(cut: StateCut, generation?: number): Promise<number | undefined> {
  const rewind = (positions: readonly number[]) => positions.map(token => Math.min(token, cut.nextToken - 1))
  const put = (key: Buffer, value: object) => cut.put(key, Buffer.from(JSON.stringify(value)))
  for await (const [key, value] of cut.items(StreamKeyKind.positions))
    await put(key, rewind(JSON.parse(`${value}`)))
  for await (const [key, value] of cut.items(StreamKeyKind.record)) {
    const record: Omit<StreamRecord, 'positions'> = JSON.parse(`${value}`)
    await put(key, {
      ...record,
      earlier: record.earlier.map(old => ({ ...old, positions: rewind(old.positions) })),
      parked: record.parked?.filter(({ token }) => token < cut.nextToken),
      discarded: record.discarded?.filter(token => token < cut.nextToken),
      // These describe the source's clients, and may quote later events.
      errors: {},
      stalls: undefined,
      abandonedSinceMs: undefined
    })
  }
  return generation
}
