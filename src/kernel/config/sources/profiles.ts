import { normalizeEnvVarName } from '../key.js'
import type { PropertyIndex } from '../property-index.js'
import { resolveList, resolveValues, toList } from '../resolved-values.js'
import type { ConfigurationSource } from './source.js'

const INCLUDE = 'spring.profiles.include'
const GROUP = 'spring.profiles.group.<profile>'

/**
 * Returns the active profiles in order of increasing precedence: first `spring.profiles.include`, then `spring.profiles.active`. If both
 * are empty, returns the default profiles. Each profile is followed by the members of its group.
 */
export function activeProfiles(
  sources: readonly ConfigurationSource[],
  index: PropertyIndex,
  env: NodeJS.ProcessEnv
): string[] {
  const { set } = resolveValues(sources, index, env)
  const groups = [...set.values()].filter(({ match }) => match.property.name === GROUP)
  const profiles = new Set<string>()
  const activate = (profile: string): void => {
    if (profiles.has(profile)) return
    profiles.add(profile)
    const group = groups.find(
      ({ match }) => normalizeEnvVarName(match.mapKey!) === normalizeEnvVarName(profile)
    )
    for (const member of toList(group?.value ?? [])) activate(member)
  }
  // Unlike other properties, `spring.profiles.include` accumulates across sources.
  const included = sources.flatMap(({ matched }) => matched.filter(({ match }) => match.name === INCLUDE))
  const named = [
    ...included.flatMap(entry => resolveList(sources, INCLUDE, index, env, entry)),
    ...toList(set.get('spring.profiles.active')?.value ?? [])
  ]
  const defaults = toList(set.get('spring.profiles.default')?.value ?? 'default')
  for (const profile of named.length > 0 ? named : defaults) activate(profile)
  return [...profiles]
}

/** Returns whether a document with this profile condition applies. While `profiles` is unknown, only unconditional documents apply. */
export function matchesProfiles(
  condition: readonly string[] | undefined,
  profiles: readonly string[] | undefined
): boolean {
  if (condition === undefined || profiles === undefined) return condition === undefined
  return condition.some(name =>
    name.startsWith('!') ? !profiles.includes(name.slice(1).trim()) : profiles.includes(name)
  )
}
