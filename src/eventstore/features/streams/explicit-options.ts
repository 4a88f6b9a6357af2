/**
 * Refuses a subscriber whose options an existing stream would ignore. A value passes if the stream has it or once had it, because an
 * operator's change must not keep the application from restarting.
 */
import { createHash } from 'node:crypto'
import type { InitializationProperties } from '../../../wire/generated/persistent-streams.js'
import type { ExplicitOptions } from '../../../wire/generated/stream-control.js'
import { BY_AGGREGATE } from './event-partitioner.js'
import { invalidRequestError, quoteTruncated } from './stream-errors.js'
import type { StreamRecord } from './stream-record.js'

/** The initial position that the Java connector sends to request only new events. */
export const HEAD = -99
/** A stream remembers this many of its oldest former options, and as many of its newest. */
const FORMER_OPTIONS_KEPT = 16

/** Throws AXONIQ-2311 if the stream has never had one of the explicit options. */
export function checkExplicitOptions(
  record: StreamRecord,
  { initialPosition, segments, sequencingPolicy, filter }: InitializationProperties,
  explicit: ExplicitOptions
): void {
  const { definition, positions } = record
  const { initial } = definition
  const known = knownOptions(record)
  const refuse = (option: string, actual: string, remedy: string) =>
    invalidRequestError(
      `The persistent stream ${quoteTruncated(record.id)} already exists with ${actual}, so the option "${option}" would be ignored. Omit the option, or ${remedy}`
    )
  if (explicit.filter && filter !== definition.filter)
    throw invalidRequestError(
      `The persistent stream ${quoteTruncated(record.id)} already exists with another filter, which cannot change. Subscribe under a new name`
    )
  if (explicit.policy && !known.has(policyOption(sequencingPolicy?.policyName, sequencingPolicy?.parameter)))
    throw refuse('policy', 'another sequencing policy', 'subscribe under a new name')
  // A record from before `STALL_FEATURE_VERSION` does not say how its stream was created, so any difference may be an operator's doing.
  if (initial === undefined) return
  if (explicit.segments && segments !== initial.segments && !known.has(`segments=${segments}`))
    throw refuse('segments', `a segment count of ${positions.length}`, 'run "myelin streams resize" first')
  if (initial.from === undefined) return
  if (explicit.from && initialPosition !== initial.from && !known.has(`from=${initialPosition}`))
    throw refuse('from', 'another start', 'run "myelin streams reset" first')
}

/** Returns the record with its present options remembered, and with `starts` as further values of `from`. Call it before they change. */
export function rememberOptions(record: StreamRecord, starts: readonly number[]): StreamRecord {
  const formerOptions = [...new Set([...knownOptions(record), ...starts.map(from => `from=${from}`)])]
  formerOptions.splice(FORMER_OPTIONS_KEPT, formerOptions.length - 2 * FORMER_OPTIONS_KEPT)
  return { ...record, definition: { ...record.definition, formerOptions } }
}

function knownOptions({ definition, positions }: StreamRecord): Set<string> {
  const { formerOptions = [], policy, parameters } = definition
  return new Set([...formerOptions, `segments=${positions.length}`, policyOption(policy, parameters)])
}

/** A policy is hashed, because it can take 32 KiB. */
function policyOption(policy = '', parameters: readonly string[] = []): string {
  const hash = createHash('sha256').update(JSON.stringify([policy || BY_AGGREGATE, parameters]))
  return `policy=${hash.digest('base64').slice(0, 16)}`
}
