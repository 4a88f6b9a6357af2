/**
 * The events in which a process stores what it has decided, besides those of the application (ADR 77). They are appended with the decision,
 * and the process's own stream then delivers them, so that it carries them out.
 */
import { createHash } from 'node:crypto'
import type { Events } from '../api.js'
import { invalid } from '../check.js'
import { checkJson, stringify } from '../json.js'
import { type DefinedEvent, resolveEvent } from '../model/event.js'
import type { State } from '../model/state.js'
import type { NewEvent, StoredEvent } from '../types.js'
import { type Action, type Command, checkDefined, type Deadline } from './actions.js'

const STEP_TAG = 'myelin.step'
/** The metadata entry in which the event of a deadline has the position of the record that has set it. */
export const SET_BY = 'myelin.deadline'
/** The server's limit on the key of a scheduled event. */
const KEY_LENGTH_MAX = 250

/** What `decide` accepts: a plain event needs tags. */
export type StepEvent = DefinedEvent | (NewEvent & { readonly tags: object })

/** One instance of a process. */
export interface Entity {
  readonly process: string
  readonly tag: string
  readonly id: string
}

export interface DeadlineRecord {
  readonly id: string
  readonly key: string
  /** Absent in a cancellation. */
  readonly event?: NewEvent
  readonly due?: Deadline['due']
  readonly decidedAtMs: number
}

export interface CommandRecord extends Pick<Command, 'message' | 'routingKey'> {
  readonly id: string
  readonly ifRejected?: StepEvent | undefined
}

export function recordTypesOf(process: string) {
  return {
    stepTaken: `${process}.StepTaken`,
    deadlineSet: `${process}.DeadlineSet`,
    deadlineCancelled: `${process}.DeadlineCancelled`,
    commandIssued: `${process}.CommandIssued`
  }
}

/** Identifies what a process does about one event for one entity. It is the same on every instance and in every release. */
export function stepIdOf({ process, id }: Entity, event: StoredEvent): string {
  return uuidOf(process, id, event.type, event.id)
}

/** Returns the id of the event that a deadline appends. */
export function deadlineIdOf(recordId: string): string {
  return uuidOf(recordId)
}

export function scheduleKeyOf({ process, id }: Entity, key: string): string {
  // Escaping keeps the parts apart, whatever they contain.
  const joined = [process, id, key].map(part => part.replace(/[%/]/g, encodeURIComponent)).join('/')
  return joined.length <= KEY_LENGTH_MAX
    ? joined
    : `${joined.slice(0, 200).replace(/[^ -~]/g, '')}/${uuidOf(joined)}`
}

/** Returns whether a step has been taken. As part of a decision, it keeps two instances from both taking it. */
export function isTaken(stepId: string): State<boolean> {
  return { criteria: [{ tags: { [STEP_TAG]: stepId } }], initial: false, evolve: () => true }
}

/**
 * Reads on from the record of a deadline, and returns whether a later one has replaced or cancelled it. With a `type`, also returns true if
 * the deadline's event has been appended. Returns false if the record is not at that position, as in a copy with other positions.
 */
export async function isDeadlineOver(
  events: Pick<Events, 'source'>,
  { process, tag, id }: Entity,
  { position, deadlineId, type }: { position: number; deadlineId: string; type?: string | undefined }
): Promise<boolean> {
  const { deadlineSet, deadlineCancelled } = recordTypesOf(process)
  const types = [deadlineSet, deadlineCancelled, ...(type === undefined ? [] : [type])]
  let key: string | undefined
  for await (const event of events.source([{ types, tags: { [tag]: id } }], { from: position })) {
    const record = Object(event.data) as Partial<DeadlineRecord>
    if (key !== undefined) {
      if (event.type === type ? event.id === deadlineId : record.key === key) return true
    } else if (deadlineIdOf(event.id) === deadlineId) key = record.key
    else return false
  }
  return false
}

/**
 * Returns the events that store a step. Deadlines come first, so that they are not held up by an effect that the same step requests. A
 * command comes after the events that precede it in the list.
 */
export async function toEvents(
  entity: Entity,
  trigger: StoredEvent,
  actions: readonly Action[],
  nowMs: number
): Promise<StepEvent[]> {
  const { process, tag, id } = entity
  const types = recordTypesOf(process)
  const record = (type: string, data: object): StepEvent => {
    // JSON would silently change binary data, a Map and the like.
    checkJson(type, data, JSON.parse(stringify(type, data)))
    return { type, version: '1', tags: { [tag]: id }, data: { id, ...data } }
  }
  const deadlines: StepEvent[] = []
  const others: StepEvent[] = []
  for (const action of actions) {
    const { kind } = Object(action) as Partial<Exclude<Action, DefinedEvent>>
    if (kind === undefined) others.push(checkDefined(`Each result of ${process}`, action))
    else if (kind === 'command') {
      const { message, routingKey, ifRejected } = action as Command
      others.push(
        record(types.commandIssued, {
          message,
          routingKey,
          ifRejected: ifRejected && (await resolveEvent(ifRejected))
        })
      )
    } else if (kind === 'deadline') {
      const { key, due } = action as Deadline
      const event = await resolveEvent((action as Deadline).event)
      if (![event.tags?.[tag]].flat().includes(id))
        throw invalid(
          `The tag ${tag} of the deadline ${event.type}`,
          `that of its entity, '${id}'`,
          event.tags?.[tag]
        )
      deadlines.push(record(types.deadlineSet, { key, event, due, decidedAtMs: nowMs }))
    } else deadlines.push(record(types.deadlineCancelled, { key: (action as Deadline).key }))
  }
  const step: StepEvent = {
    type: types.stepTaken,
    version: '1',
    tags: { [STEP_TAG]: stepIdOf(entity, trigger) },
    data: { id, type: trigger.type, position: trigger.position }
  }
  return [step, ...deadlines, ...others]
}

/** Returns a UUID of version 8 (RFC 9562), because providers often expect that form of an idempotency key. */
function uuidOf(...parts: string[]): string {
  const hex = createHash('sha256').update(JSON.stringify(parts)).digest('hex')
  return hex.replace(/^(.{8})(.{4}).(.{3}).(.{3})(.{12}).*/, '$1-$2-8$3-8$4-$5')
}
