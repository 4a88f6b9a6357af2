/** Parses the events of a read whose criteria name event definitions. */
import { storedTypesOf } from '../model/versions.js'
import type { Criteria, EventReader, StoredEvent } from '../types.js'

/** Returns the events with the current type, version and data of the definition that has selected them. Others pass unchanged. */
export function parsing(criteria: Criteria, events: AsyncIterable<StoredEvent>): AsyncIterable<StoredEvent> {
  const readers = new Map<string, EventReader>()
  for (const { types = [] } of criteria === 'all' ? [] : criteria)
    for (const reader of types.filter(each => typeof each !== 'string'))
      for (const type of storedTypesOf(reader)) {
        if ((readers.get(type) ?? reader) !== reader)
          throw new TypeError(`The criteria have two definitions of ${type}. Use only the newest`)
        readers.set(type, reader)
      }
  if (readers.size === 0) return events
  return {
    async *[Symbol.asyncIterator]() {
      for await (const event of events) {
        const reader = readers.get(event.type)
        if (reader === undefined) yield event
        else {
          const { type, version = event.version } = reader
          yield { ...event, type, version: String(version), data: await reader.parse(event) }
        }
      }
    }
  }
}
