import { isWildcard } from '../../address.js'
import { hasPlugin } from '../../loader/default-plugins.js'
import type { Settings } from '../../settings.js'
import { normalizeEnvVarName } from '../key.js'
import type { Property } from '../property.js'
import type { PropertyName } from '../property-table.js'
import type { ResolvedValues } from '../resolved-values.js'
import type { ConfigurationSource, MatchedEntry, RawEntry } from '../sources/source.js'
import { suggestName } from '../suggestion.js'
import { findMtlsBypasses } from './exposures.js'
import { KNOWN_PROPERTY_RULES } from './known-rules.js'
import {
  type ActiveProtections,
  evaluateProtection,
  isDisabledValue,
  type RuleOutcome,
  refuse,
  type SecurityRule,
  type SecuritySetting,
  warn
} from './rule.js'
import { findTlsEnablingProperty } from './tls-settings.js'
import { UNKNOWN_KEY_RULES } from './unknown-rules.js'

export interface SecurityReview {
  /** Errors that prevent startup. */
  readonly refusals: readonly string[]
  readonly warnings: readonly string[]
  /** Ports that bypass mutual TLS; see `findMtlsBypasses`. */
  readonly exposures: readonly string[]
}

/** Properties that enable a protection. A typo in one of these names would leave the node unprotected. */
const SWITCHES: readonly PropertyName[] = [
  'axoniq.axonserver.accesscontrol.enabled',
  'axoniq.axonserver.ssl.enabled',
  'axoniq.axonserver.ssl.client-auth',
  'axoniq.axonserver.ssl.internal-client-auth',
  'security.require-ssl',
  'server.ssl.enabled',
  'server.ssl.client-auth',
  'server.address',
  'management.server.address',
  'myelin.bind-address',
  'myelin.grpc.bind-address',
  'myelin.cluster.bind-address',
  'management.endpoints.web.exposure.include',
  'management.endpoints.web.exposure.exclude',
  'management.endpoint.health.show-details',
  'spring.config.import'
]

/** Keys shorter than this must match exactly, because a key such as `sql.enabled` may resemble a security property by coincidence. */
const SHORT_KEY_LENGTH = 12

/**
 * Makes security settings fail closed: a setting is rejected if ignoring it would leave the node less secure than requested. If the node is
 * already at least as strict as the setting requests, the result is at most a warning.
 */
export function reviewSecurity(
  settings: Settings,
  resolved: ResolvedValues,
  sources: readonly ConfigurationSource[],
  properties: readonly Property[]
): SecurityReview {
  const protection: ActiveProtections = {
    settings,
    givenIds: new Set([...resolved.set.values()].map(({ match }) => idOf(match.name))),
    hasGrpcTls: findTlsEnablingProperty(settings, 'grpc') !== undefined,
    hasHttps: findTlsEnablingProperty(settings, 'http') !== undefined,
    hasAccessControl: settings.boolean('axoniq.axonserver.accesscontrol.enabled'),
    hasLoginPlugin: properties.some(
      ({ protects, plugin }) => protects === 'logins' && (plugin === undefined || hasPlugin(settings, plugin))
    )
  }
  const refusals: string[] = []
  const warnings: string[] = []
  const report = (key: string, where: string, outcome: RuleOutcome | undefined) => {
    if (outcome === undefined) return
    const messages = outcome.action === 'refuse' ? refusals : warnings
    messages.push(`${key} (${where}) ${outcome.text}.`)
  }
  for (const { match, text, where } of resolved.set.values()) {
    const setting = { id: idOf(match.name), key: match.name, value: text }
    const outcome = match.property.protects
      ? evaluateProtection(match.property, setting, protection)
      : applyRules(KNOWN_PROPERTY_RULES, setting, protection)
    report(match.name, where, outcome)
  }
  for (const { match, where } of blankedSwitches(sources, resolved))
    report(
      match.name,
      where,
      refuse(
        'is empty, which would disable a protection that is enabled elsewhere in the configuration. Give the property a value, or remove it'
      )
    )
  for (const [id, entries] of unknownEntries(sources)) {
    const { key, where } = entries[0]!
    const setting = { id, key, value: entries.map(resolved.textOf).join(',') }
    const outcome = evaluateTypo(setting, resolved) ?? applyRules(UNKNOWN_KEY_RULES, setting, protection)
    // `findUnknownKeys` already warns about keys in Myelin's own namespaces.
    if (outcome?.action === 'refuse' || !/^(axoniq|myelin)/.test(id)) report(key, where, outcome)
  }
  const exposures = findMtlsBypasses(settings).map(
    ({ title, meaning, remedy }) => `${title}. ${meaning}. ${remedy}.`
  )
  return { refusals, warnings, exposures }
}

function applyRules(
  rules: readonly SecurityRule[],
  setting: SecuritySetting,
  protection: ActiveProtections
): RuleOutcome | undefined {
  return rules.find(({ keys }) => keys.test(setting.id))?.evaluate(setting, protection)
}

/** Detects a security property that is misspelled or has the wrong prefix. */
function evaluateTypo(setting: SecuritySetting, { set }: ResolvedValues): RuleOutcome | undefined {
  const meant =
    isDisabledValue(setting.value) || isWildcard(setting.value) ? undefined : switchMeantBy(setting)
  if (meant === undefined) return undefined
  if (!isDisabledValue(String(set.get(meant)?.value ?? '')))
    return warn(`has no effect, and ${meant} is already set. Remove the redundant property`)
  return refuse(
    `is not a known property, so it would provide no protection. Change it to ${meant}, or remove it`
  )
}

function switchMeantBy({ id, key }: SecuritySetting): string | undefined {
  if (/accesscontrolenabled?$/.test(id)) return SWITCHES[0]
  // A client that shares this file may set `axon.axonserver.ssl-enabled`, but `axon.axonserver.ssl.*` must be meant for the server.
  const name = key.replace(/^axon\.axonserver\.(?=ssl\.)/i, 'axoniq.axonserver.')
  return suggestName(name, SWITCHES, id.length < SHORT_KEY_LENGTH ? 0 : 2)
}

/** Yields protections that are enabled in one source but overridden with an empty value, typically by an unfilled template variable. */
function* blankedSwitches(
  sources: readonly ConfigurationSource[],
  { set }: ResolvedValues
): Generator<MatchedEntry> {
  const entries = sources.flatMap(({ matched }) => matched)
  for (const name of SWITCHES.filter(name => !set.has(name))) {
    const own = entries.filter(({ match }) => match.name === name)
    if (own.slice(0, -1).some(({ value }) => !isDisabledValue(String(value)))) yield own.at(-1)!
  }
}

/** Groups the unknown keys by id, keeping only the entries from the highest-priority source. A list may have one entry per item. */
function unknownEntries(sources: readonly ConfigurationSource[]): Map<string, RawEntry[]> {
  const strongest = new Map<string, RawEntry[]>()
  for (const { unknown, foreign = [] } of sources) {
    const own = new Map<string, RawEntry[]>()
    for (const entry of [...unknown, ...foreign]) {
      const id = idOf(entry.key)
      const items = LIST_INDEX.test(entry.key) ? (own.get(id) ?? []) : []
      items.push(entry)
      own.set(id, items)
    }
    for (const [id, entries] of own) strongest.set(id, entries)
  }
  return strongest
}

const LIST_INDEX = /(\[\d+\]|_\d+_?)$/

function idOf(key: string): string {
  return normalizeEnvVarName(key.replace(LIST_INDEX, '')).replace(/[^a-z0-9]/g, '')
}
