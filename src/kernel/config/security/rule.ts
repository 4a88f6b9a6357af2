import { hasPlugin } from '../../loader/default-plugins.js'
import type { Settings } from '../../settings.js'
import type { Property } from '../property.js'

/** A configured key and its effective value. */
export interface SecuritySetting {
  /** The key in lowercase, without separators or list index, so that all spellings match: `serversslclientauth`. */
  readonly id: string
  /** The key as written. */
  readonly key: string
  /** The value, with placeholders expanded and list items joined by commas. It may be secret, so never include it in a message. */
  readonly value: string
}

/** The protections that are actually in effect. */
export interface ActiveProtections {
  readonly settings: Settings
  /** The `id` of every known property that is set. */
  readonly givenIds: ReadonlySet<string>
  readonly hasGrpcTls: boolean
  readonly hasHttps: boolean
  readonly hasAccessControl: boolean
  /** Whether a loaded plugin has properties that protect logins. */
  readonly hasLoginPlugin: boolean
}

/** The consequence of ignoring a setting. The message consists of the key followed by `text`, which includes the remedy. */
export interface RuleOutcome {
  readonly action: 'refuse' | 'warn'
  readonly text: string
}

/**
 * A security rule. A setting is evaluated by the first rule whose `keys` pattern matches its `id`. `evaluate` returns undefined if the
 * setting takes effect, or if the node is already at least as strict as the setting requests.
 */
export interface SecurityRule {
  readonly keys: RegExp
  evaluate(setting: SecuritySetting, protection: ActiveProtections): RuleOutcome | undefined
}

/** Returns an outcome that prevents startup, for a setting that cannot be ignored safely. */
export function refuse(text: string): RuleOutcome {
  return { action: 'refuse', text }
}

/** Returns a warning, for a setting that has no effect but is safe to ignore. */
export function warn(text: string): RuleOutcome {
  return { action: 'warn', text }
}

export function isDisabledValue(value: string): boolean {
  return /^(|false|no|off|0|none|disabled)$/i.test(value)
}

const ACCESS_CONTROL_REMEDY = 'Set axoniq.axonserver.accesscontrol.enabled=true'

/** Evaluates a setting that takes effect only with access control. */
export function evaluateNeedsAccessControl(
  { value }: SecuritySetting,
  { hasAccessControl }: ActiveProtections
): RuleOutcome | undefined {
  return hasAccessControl || isDisabledValue(value) ? undefined : WITHOUT_ACCESS_CONTROL
}

export const WITHOUT_ACCESS_CONTROL = warn(
  `has no effect because access control is disabled, so anyone has full access. ${ACCESS_CONTROL_REMEDY}, or remove this property`
)

/** Evaluates a setting for an unsupported login method. Ignoring the setting is safe only if access control is enabled. */
export function evaluateUnsupportedLogin({ hasAccessControl }: ActiveProtections): RuleOutcome {
  return hasAccessControl
    ? warn(
        'configures a login method that Myelin does not support. Only registered users and applications can log in'
      )
    : refuse(
        `configures a login method that Myelin does not support, and access control is disabled, so anyone would have access. ${ACCESS_CONTROL_REMEDY}, and register users with myelin register-user`
      )
}

/** Evaluates a property that `protects` something, which needs its plugin, and for logins also access control. */
export function evaluateProtection(
  { protects, plugin }: Pick<Property, 'protects' | 'plugin'>,
  { value }: SecuritySetting,
  { settings, hasAccessControl }: ActiveProtections
): RuleOutcome | undefined {
  if (isDisabledValue(value)) return undefined
  const isMissing = plugin !== undefined && !hasPlugin(settings, plugin)
  if (protects === 'logins' && !hasAccessControl)
    return refuse(
      `configures a login method, but access control is disabled, so anyone would have access. ${ACCESS_CONTROL_REMEDY}${isMissing ? `, and add +${plugin} to myelin.plugins` : ''}`
    )
  if (!isMissing) return undefined
  return warn(
    protects === 'logins'
      ? `has no effect without the plugin ${plugin}, so only registered users and applications can log in. Add +${plugin} to myelin.plugins`
      : `has no effect without the plugin ${plugin}. Add that to myelin.plugins, or remove this property`
  )
}

/** Evaluates a setting for encryption at rest, which is unsupported. */
export function evaluateUnsupportedEncryption({ value }: SecuritySetting): RuleOutcome | undefined {
  if (isDisabledValue(value)) return undefined
  return refuse(
    'requests encryption at rest, which Myelin does not support. Use encrypted volumes, and remove this property'
  )
}
