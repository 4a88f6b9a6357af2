import type { Settings } from '../../settings.js'
import { isPluginListed } from '../listed-plugins.js'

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
  readonly hasGrpcTls: boolean
  readonly hasHttps: boolean
  readonly hasAccessControl: boolean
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

/** Evaluates a setting that requests OpenID Connect, which needs both the `oidc` plugin and access control. */
export function evaluateOidc(
  { value }: SecuritySetting,
  { settings, hasAccessControl }: ActiveProtections
): RuleOutcome | undefined {
  if (isDisabledValue(value)) return undefined
  const isLoaded = isPluginListed(settings, 'oidc')
  if (!hasAccessControl)
    return refuse(
      `configures OpenID Connect, but access control is disabled, so anyone would have access. ${ACCESS_CONTROL_REMEDY}${isLoaded ? '' : ', and add +oidc to myelin.plugins'}`
    )
  return isLoaded
    ? undefined
    : warn(
        'has no effect without the plugin oidc, so only registered users and applications can log in. Add +oidc to myelin.plugins'
      )
}

/** Evaluates a setting for encryption at rest, which is unsupported. */
export function evaluateUnsupportedEncryption({ value }: SecuritySetting): RuleOutcome | undefined {
  if (isDisabledValue(value)) return undefined
  return refuse(
    'requests encryption at rest, which Myelin does not support. Use encrypted volumes, and remove this property'
  )
}
