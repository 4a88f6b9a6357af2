import {
  AddTagsRequest,
  AppendEventsRequest,
  type Criterion,
  SourceEventsRequest,
  type Tag,
  type TaggedEvent
} from '../../src/wire/generated/dcb.js'
import { encodeMessage } from '../../src/wire/index.js'

/** A DCB criterion, with tags written as `key=value`. */
export interface PlainCriterion {
  readonly tags?: readonly string[]
  readonly names?: readonly string[]
}

export interface PlainEvent {
  readonly id: string
  readonly name: string
  readonly tags: readonly string[]
  readonly payloadBytes?: number
  readonly timestamp?: number
}

export interface PlainSelection {
  readonly from: number
  readonly criteria: readonly PlainCriterion[]
}

export function tagText({ key, value }: Tag): string {
  return `${key}=${value}`
}

export function taggedEvent({ id, name, tags, payloadBytes = 0, timestamp = 1000 }: PlainEvent): TaggedEvent {
  const payload = Buffer.alloc(payloadBytes, 'x')
  return {
    event: { identifier: id, name, timestamp, version: '1', payload, metadata: {} },
    tag: tags.map(tagOf)
  }
}

export function appendRequest(events: readonly PlainEvent[], unless?: PlainSelection): Buffer {
  const condition = unless && { consistencyMarker: unless.from, criterion: unless.criteria.map(criterionOf) }
  return encodeMessage(AppendEventsRequest, { condition, event: events.map(taggedEvent) })
}

/** Encodes a request for Source or Stream. */
export function sourceRequest({ from, criteria }: PlainSelection): Buffer {
  return encodeMessage(SourceEventsRequest, { fromSequence: from, criterion: criteria.map(criterionOf) })
}

/** Encodes a request for AddTags, RemoveTags or GetTags. */
export function tagsRequest(sequence: number, tags: readonly string[] = []): Buffer {
  return encodeMessage(AddTagsRequest, { sequence, tag: tags.map(tagOf) })
}

function tagOf(text: string): Tag {
  const [key = '', value = ''] = text.split('=')
  return { key: Buffer.from(key), value: Buffer.from(value) }
}

function criterionOf({ tags = [], names = [] }: PlainCriterion): Criterion {
  return { tagsAndNames: { name: [...names], tag: tags.map(tagOf) } }
}
