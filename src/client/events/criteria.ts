import type { Criterion as EncodedCriterion, Tag } from '../../wire/generated/dcb.js'
import { checkArray, checkName, checkObject, checkString, invalid } from '../check.js'
import type { Criteria, Tags } from '../types.js'

export type EncodedCriteria = EncodedCriterion[]

export function encodeTags(name: string, tags: Tags): Tag[] {
  return Object.entries(checkObject(name, tags)).flatMap(([key, values]) =>
    (Array.isArray(values) ? values : [values]).map(value => ({
      key: Buffer.from(checkName(`A key of ${name}`, key)),
      value: Buffer.from(checkString(`${name}.${key}`, value))
    }))
  )
}

export function encodeCriteria(criteria: Criteria): EncodedCriteria {
  return checkArray('criteria', criteria).map((criterion, i) => {
    const name = `criteria[${i}]`
    const { types, tags = {} } = checkObject(name, criterion, ['types', 'tags'])
    // The protocol reads an empty list as "any type", which is the opposite of what it says.
    if (types?.length === 0) throw invalid(`${name}.types`, 'omitted or not empty', types)
    return {
      tagsAndNames: {
        name: checkArray(`${name}.types`, types ?? []).map(type => checkName(`Each of ${name}.types`, type)),
        tag: encodeTags(`${name}.tags`, tags)
      }
    }
  })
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
