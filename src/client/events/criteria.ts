import type { Criterion as EncodedCriterion, Tag } from '../../wire/generated/dcb.js'
import { checkArray, checkName, checkObject, checkString, invalid } from '../check.js'
import { storedTypesOf } from '../model/versions.js'
import type { Criteria, Criterion, EventReader, Tags } from '../types.js'

export type EncodedCriteria = EncodedCriterion[]

export function encodeTags(name: string, tags: Tags): Tag[] {
  return Object.entries(checkObject(name, tags)).flatMap(([key, values]) =>
    Array.from(Array.isArray(values) ? values : [values], value => ({
      key: Buffer.from(checkName(`A key of ${name}`, key)),
      value: Buffer.from(checkString(`${name}.${key}`, value))
    }))
  )
}

/**
 * In the protocol, every empty list means "any". An empty or undefined part is refused, because it is more likely a missing input than a
 * wish to read everybody's events.
 */
export function encodeCriteria(criteria: Criteria): EncodedCriteria {
  if (criteria === 'all') return []
  if (!Array.isArray(criteria) || criteria.length === 0)
    throw invalid('criteria', "an array of at least one criterion, or 'all'", criteria)
  return Array.from(criteria, (criterion: Criterion, i) => {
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
  return Array.from(types).flatMap(type =>
    typeof Object(type).parse === 'function'
      ? storedTypesOf(type as EventReader)
      : checkName(`Each of ${name}`, type)
  )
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
export function unionOf(all: readonly Criteria[]): Criteria {
  return all.includes('all') ? 'all' : (all.flat() as Criterion[])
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
