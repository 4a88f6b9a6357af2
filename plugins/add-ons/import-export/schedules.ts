/** Copies scheduled events, and hands them over so that only one side ever publishes them (ADR 62). */
import { isDeepStrictEqual } from 'node:util'
import { counted } from '../../../src/cli/progress.js'
import { rpcs } from '../../../src/client/index.js'
import {
  type ScheduledEvent,
  SchedulerMode,
  type SchedulerStatus
} from '../../../src/wire/generated/schedules.js'
import { CallError, type Connection, isRefusal } from './connection.js'
import type { Copy } from './switch-over.js'

const { GetStatus, Import, List, SetMode } = rpcs.Schedules
const { ARMED, DISARMED, HANDED_OVER } = SchedulerMode
const CONCURRENCY = 32

/** Returns undefined if the server cannot list its scheduled events, as Axon Server cannot. */
export async function schedulerStatus(connection: Connection): Promise<SchedulerStatus | undefined> {
  const status = await connection.probe(() => connection.get(GetStatus, {}))
  return status instanceof CallError ? undefined : status
}

/** Returns whether both sides of all copies support `--switch-over`. */
export async function canHandOver(
  copies: readonly Pick<Copy, 'listsSchedules' | 'target'>[]
): Promise<boolean> {
  for (const { listsSchedules, target } of copies)
    if (!listsSchedules || (await schedulerStatus(target.connection)) === undefined) return false
  return true
}

/**
 * Disarms the target, and gives it exactly the pending events of the source. Returns a line for the user, or the reason why they were not
 * copied. Unless `isSwitchOver` is set, an armed target stays so if there is nothing to copy.
 */
export async function copySchedules(
  copy: Copy,
  isSwitchOver: boolean
): Promise<{ line?: string; reason?: string }> {
  const [source, target] = [copy.source.connection, copy.target.connection]
  const [original, existing] = [await source.get(GetStatus, {}), await schedulerStatus(target)]
  if (original.pending === 0 && (existing?.mode ?? ARMED) === ARMED && !isSwitchOver) return {}
  if (existing === undefined) return { reason: 'the target cannot import them' }
  if (original.mode === HANDED_OVER)
    return existing.mode === ARMED
      ? { line: 'Warning: the source has already handed over its scheduled events, so this run copies none.' }
      : {
          reason: `the source has already handed them over. If that was to this target, run "myelin schedules arm -c ${copy.context}" there`
        }
  if (existing.mode === ARMED && (existing.pending > 0 || original.mode !== ARMED))
    return {
      reason: `the target may be in use. To overwrite its scheduled events, run "myelin schedules disarm -c ${copy.context}" there`
    }
  try {
    await target.get(SetMode, { mode: DISARMED })
    const batch: ScheduledEvent[] = []
    const flush = () => Promise.all(batch.splice(0).map(change => target.get(Import, change)))
    for await (const change of differences(source, target))
      if (batch.push(change) === CONCURRENCY) await flush()
    await flush()
  } catch (error) {
    if (isRefusal(error)) return { reason: `a call was refused in ${error.message}` }
    throw error
  }
  const { pending } = await target.get(GetStatus, {})
  return { line: `the target has ${counted(pending, 'scheduled event')}, disarmed.` }
}

/** Disarms the sources, runs `finish`, and arms the targets. If `finish` fails, the sources that were armed are armed again. */
export async function* handOver(
  copies: readonly Copy[],
  finish: AsyncIterable<string>
): AsyncGenerator<string> {
  yield 'Disarming the scheduled events of the source. If this run is interrupted, repeat it: until then, neither side publishes them.'
  const disarmed: Connection[] = []
  try {
    for (const { source } of copies) {
      if ((await source.connection.get(GetStatus, {})).mode !== ARMED) continue
      await source.connection.get(SetMode, { mode: DISARMED })
      disarmed.push(source.connection)
    }
    yield* finish
  } catch (error) {
    for (const source of disarmed) await source.get(SetMode, { mode: ARMED })
    if (disarmed.length > 0) yield 'The source is armed again.'
    throw error
  }
  for (const { context, source, target } of copies) {
    if ((await source.connection.get(GetStatus, {})).mode === HANDED_OVER) continue
    // In this order, a source that is merely disarmed has no armed copy, so it is always safe to arm it or to hand it over.
    await source.connection.get(SetMode, { mode: HANDED_OVER })
    await target.connection.get(SetMode, { mode: ARMED })
    yield (await target.connection.get(GetStatus, {})).isDisarmedCopy
      ? `${context}: Warning: the target is a disarmed copy, so neither side publishes the scheduled events until you run "myelin arm-context -c ${context}" there.`
      : `${context}: the target now publishes the scheduled events.`
  }
}

/** Merges the two sorted lists into requests for `Import`. Their order does not matter, because a removal names the due time. */
async function* differences(source: Connection, target: Connection): AsyncGenerator<ScheduledEvent> {
  const [originals, copies] = [list(source), list(target)]
  try {
    let [original, copy] = [(await originals.next()).value, (await copies.next()).value]
    while (original || copy) {
      const isSurplus = copy && (!original || copy.cursor < original.cursor)
      if (isSurplus) yield { ...copy!, content: undefined }
      else if (!isDeepStrictEqual(original, copy)) yield original!
      if (isSurplus || copy?.cursor === original!.cursor) copy = (await copies.next()).value
      if (!isSurplus) original = (await originals.next()).value
    }
  } finally {
    await Promise.all([originals.return(undefined), copies.return(undefined)])
  }
}

function list(connection: Connection): AsyncGenerator<ScheduledEvent, undefined> {
  let after = ''
  return connection.resuming(async function* (signal) {
    for await (const scheduled of connection.client.call(List, [{ after }], { signal })) {
      after = scheduled.cursor
      yield scheduled
    }
  })
}
