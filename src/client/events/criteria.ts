import {
  type Criterion as EncodedCriterion,
  SourceEventsRequest,
  type Tag
} from '../../wire/generated/dcb.js'
import { encode } from '../calls/call.js'
import { checkArray, checkName, checkObject, checkString, invalid } from '../check.js'
import { storedTypesOf } from '../model/versions.js'
import type { Criteria, Criterion, EventReader, Tags } from '../types.js'

export type EncodedCriteria = EncodedCriterion[]

export function encodeTags(name: string, tags: Tags): Tag[] {
  const encoded: Tag[] = []
  for (const [key, values] of Object.entries(checkObject(name, tags)))
    for (const value of Array.isArray(values) ? values : [values])
      encoded.push({
        key: Buffer.from(checkName(`A key of ${name}`, key)),
        value: Buffer.from(checkString(`${name}.${key}`, value))
      })
  return encoded
}

/**
 * In the protocol, every empty list means "any". An empty or undefined part is refused, because it is more likely a missing input than a
 * wish to read everybody's events.
 */
export function encodeCriteria(criteria: Criteria): EncodedCriteria {
  if (criteria === 'all') return []
  if (!Array.isArray(criteria) || criteria.length === 0)
    throw invalid('criteria', "an array of at least one criterion, or 'all'", criteria)
  return [...criteria].map((criterion: Criterion, i) => {
    const name = `criteria[${i}]`
    checkObject(name, criterion, ['types', 'tags'])
    const types = 'types' in criterion ? selectTypes(`${name}.types`, criterion.types) : []
    const tags = 'tags' in criterion ? selectTags(`${name}.tags`, criterion.tags) : []
    if (types.length + tags.length === 0) throw invalid(name, 'an object with types or tags', criterion)
    return { tagsAndNames: { name: types, tag: tags } }
  })
}

function selectTypes(name: string, types: readonly (string | EventReader)[]): string[] {
  if (checkArray(name, types).length === 0) throw invalid(name, 'omitted or not empty', types)
  const names: string[] = []
  for (const type of types)
    if (typeof type !== 'string' && typeof type?.parse === 'function') names.push(...storedTypesOf(type))
    else names.push(checkName(`Each of ${name}`, type))
  return names
}

function selectTags(name: string, tags: Tags): Tag[] {
  const encoded = encodeTags(name, tags)
  if (
    encoded.length === 0 ||
    Object.values(tags).some(values => Array.isArray(values) && values.length === 0)
  )
    throw invalid(name, 'omitted, or have a value for each of one or more keys', tags)
  return encoded
}

/** Returns the criteria that match what any of the given ones match. */
export function unionOf(all: readonly EncodedCriteria[]): EncodedCriteria {
  if (all.length === 1) return all[0]!
  return all.some(criteria => criteria.length === 0) ? [] : all.flat()
}

/** Returns a text that is the same only for the same criteria. */
export function keyOf(criterion: EncodedCriteria): string {
  return encode(SourceEventsRequest, { fromSequence: 0, criterion }).toString('latin1')
}

/** Returns whether an event matches the criteria, by the same rules as the server. */
export function matches(criteria: EncodedCriteria, type: string, tags: readonly Tag[]): boolean {
  const has = ({ key, value }: Tag) => tags.some(tag => tag.key.equals(key) && tag.value.equals(value))
  return (
    criteria.length === 0 ||
    criteria.some(({ tagsAndNames }) => {
      const { name, tag } = tagsAndNames!
      return (name.length === 0 || name.includes(type)) && tag.every(has)
    })
  )
}
