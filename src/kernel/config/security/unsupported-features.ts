import {
  type ActiveProtections,
  isDisabledValue,
  type RuleOutcome,
  refuse,
  type Setting,
  warn
} from './rule.js'

export const ENABLE_ACCESS_CONTROL = 'Set axoniq.axonserver.accesscontrol.enabled=true'

/** Evaluates a setting for an unsupported login method. With access control enabled, ignoring it grants no extra access. */
export function unsupportedLogin({ hasAccessControl }: ActiveProtections): RuleOutcome {
  return hasAccessControl
    ? warn(
        'configures a login method that Myelin does not support. Only registered users and applications can log in'
      )
    : refuse(
        `configures a login method that Myelin does not support, and access control is disabled, so anyone would have access. ${ENABLE_ACCESS_CONTROL}, and register users with myelin register-user`
      )
}

/** Evaluates a setting for encryption at rest, which is unsupported. */
export function unsupportedEncryption({ value }: Setting): RuleOutcome | undefined {
  if (isDisabledValue(value)) return undefined
  return refuse(
    'requests encryption at rest, which Myelin does not support. Use encrypted volumes, and remove this property'
  )
}
