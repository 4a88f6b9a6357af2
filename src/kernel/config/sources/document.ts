import { ConfigurationError } from '../configuration-error.js'
import { normaliseKey } from '../key.js'
import type { RawEntry } from './source.js'

/** A file, or a part of one, which may count only with certain profiles. */
export interface FileDocument {
  readonly entries: readonly RawEntry[]
  /** `spring.config.activate.on-profile`: the document counts when one of these profiles is active, or one with `!` is not active. */
  readonly profiles: readonly string[] | undefined
}

const ON_PROFILE = /^spring\.(config\.activate\.onprofile|profiles)(\[\d+\])?$/

export function documentOf(entries: readonly RawEntry[]): FileDocument {
  const conditions = entries.filter(({ key }) => ON_PROFILE.test(normaliseKey(key)))
  const [condition] = conditions
  const names = condition && conditions.flatMap(({ value = [] }) => value).flatMap(value => value.split(','))
  const expression = names?.find(name => /[&|()]/.test(name))
  if (expression !== undefined)
    throw new ConfigurationError([
      `${condition!.where}: "${expression.trim()}" is no profile. Write names separated by commas; ! before a name means that the profile is not active.`
    ])
  return {
    entries: entries.filter(entry => !conditions.includes(entry)),
    profiles: names?.map(name => name.trim())
  }
}
