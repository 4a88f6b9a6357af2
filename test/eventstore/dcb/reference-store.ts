import { decodeEntryHeader } from '../../../src/eventstore/core/entry.js'
import {
  DcbEntry,
  decodeCheckedCondition,
  decodeConditionalAppendEvents,
  decodeTagChange
} from '../../../src/eventstore/features/dcb/dcb-entries.js'
import { iterateEvents } from '../../../src/storage/index.js'
import { AddTagsRequest, ConsistencyCondition, TaggedEvent } from '../../../src/wire/generated/dcb.js'
import { decodeMessage } from '../../../src/wire/index.js'
import { type PlainCriterion, type PlainSelection, tagText } from '../../support/dcb-messages.js'

/** A reference model of a DCB context. It has no index and no two-phase check, and scans all events for every request. */
export class ReferenceStore {
  readonly events: { readonly id: string; readonly name: string; readonly tags: Set<string> }[] = []

  /** Returns the tokens of the matching events. */
  select({ from, criteria }: PlainSelection): number[] {
    return this.events.flatMap((event, token) => {
      const meets = ({ tags = [], names = [] }: PlainCriterion) =>
        tags.every(tag => event.tags.has(tag)) && (names.length === 0 || names.includes(event.name))
      return token >= from && (criteria.length === 0 || criteria.some(meets)) ? [token] : []
    })
  }

  /** Applies a log entry. Returns whether it stored any events. */
  apply(entry: Buffer): boolean {
    const { kind } = decodeEntryHeader(entry)
    if (kind === DcbEntry.appendIf) return this.#append(entry)
    const { sequence, tag } = decodeMessage(AddTagsRequest, decodeTagChange(entry).request)
    for (const text of tag.map(tagText))
      this.events[sequence]!.tags[kind === DcbEntry.addTags ? 'add' : 'delete'](text)
    return false
  }

  #append(entry: Buffer): boolean {
    const { condition } = decodeCheckedCondition(entry)
    if (condition !== undefined) {
      const { consistencyMarker: from, criterion } = decodeMessage(ConsistencyCondition, condition)
      const criteria = criterion.map(({ tagsAndNames }) => ({
        names: tagsAndNames!.name,
        tags: tagsAndNames!.tag.map(tagText)
      }))
      if (this.select({ from, criteria }).length > 0) return false
    }
    for (const stored of iterateEvents(decodeConditionalAppendEvents(entry).frames)) {
      const { event, tag } = decodeMessage(TaggedEvent, stored.subarray(1))
      this.events.push({ id: event!.identifier, name: event!.name, tags: new Set(tag.map(tagText)) })
    }
    return true
  }
}
