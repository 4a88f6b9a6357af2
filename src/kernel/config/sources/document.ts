import { ConfigurationError } from '../configuration-error.js'
import { normalizeKey } from '../key.js'
import type { RawEntry } from './source.js'

/** One document in a configuration file. It may apply only to certain profiles. */
export interface ConfigDocument {
  readonly entries: readonly RawEntry[]
  /** The profiles in `spring.config.activate.on-profile`. At least one must match; `!name` matches if that profile is inactive. */
  readonly profiles: readonly string[] | undefined
}

const ON_PROFILE = /^spring\.(config\.activate\.onprofile|profiles)(\[\d+\])?$/

/** Creates a document from its entries, separating out the profile condition. Throws for profile expressions such as `a & b`. */
export function createDocument(entries: readonly RawEntry[]): ConfigDocument {
  const conditions = entries.filter(({ key }) => ON_PROFILE.test(normalizeKey(key)))
  const [condition] = conditions
  const names = condition && conditions.flatMap(({ value = [] }) => value).flatMap(value => value.split(','))
  const expression = names?.find(name => /[&|()]/.test(name))
  if (expression !== undefined)
    throw new ConfigurationError([
      `${condition!.where}: "${expression.trim()}" is not a valid profile name. Use comma-separated names, and prefix a name with ! to match when that profile is inactive.`
    ])
  return {
    entries: entries.filter(entry => !conditions.includes(entry)),
    profiles: names?.map(name => name.trim())
  }
}
