import { isWildcard } from '../../address.js'
import {
  ACCESS_CONTROL_REMEDY,
  type ActiveProtections,
  evaluateUnsupportedEncryption,
  evaluateUnsupportedLogin,
  isDisabledValue,
  type RuleOutcome,
  refuse,
  type SecurityRule,
  type SecuritySetting,
  warn
} from './rule.js'
import { ENABLE_GRPC_TLS_REMEDY, ENABLE_HTTPS_REMEDY, excludesTls12 } from './tls-settings.js'

/** Rules for known properties that never have an effect, or that take effect only if another property is set. */
export const KNOWN_PROPERTY_RULES: readonly SecurityRule[] = [
  { keys: /^(axoniqaxonserversslenabled|serversslenabled)$/, evaluate: () => undefined },
  {
    keys: /^axoniqaxonserverssl/,
    evaluate: (setting, protection) => {
      // These properties also apply to HTTPS, except that client-auth=require always refers to gRPC.
      const isShared =
        /ssl(trustmanagerfile|clientcertprincipal|clientauth)$/.test(setting.id) &&
        !/^require$/i.test(setting.value)
      if (protection.hasGrpcTls || (isShared && protection.hasHttps)) return undefined
      return withoutTls(
        setting,
        protection.settings.isSet('axoniq.axonserver.ssl.enabled'),
        'the gRPC ports',
        ENABLE_GRPC_TLS_REMEDY
      )
    }
  },
  {
    keys: /^serverssl/,
    evaluate: (setting, { hasHttps, settings }) =>
      hasHttps
        ? undefined
        : withoutTls(setting, settings.isSet('server.ssl.enabled'), 'the HTTP port', ENABLE_HTTPS_REMEDY)
  },
  { keys: /^(axoniqaxonserver|myelin)accesscontrol(\w*token|systemtokenfile)$/, evaluate: evaluateToken },
  {
    keys: /^axoniqaxonserverenterprise(ldap|oauth2)enabled$/,
    evaluate: ({ value }, protection) =>
      isDisabledValue(value) ? undefined : evaluateUnsupportedLogin(protection)
  },
  { keys: /^axoniqaxonserverexperimental\w*encrypt/, evaluate: evaluateUnsupportedEncryption },
  {
    keys: /^springprofiles/,
    evaluate: ({ value }) =>
      value.includes('${')
        ? refuse(
            'contains an unresolved placeholder, so files that may contain security settings would not be read. Define the variable, or give the placeholder a default'
          )
        : undefined
  },
  {
    keys: /^managementsecurityenabled$/,
    evaluate: ({ value }) =>
      isDisabledValue(value)
        ? undefined
        : refuse(
            'requires a login for the actuator, but the health, info and metrics endpoints are always public. Remove this property, and restrict access either with management.server.port and management.server.address, or with management.endpoints.web.exposure.include'
          )
  },
  {
    keys: /^managementserveraddress$/,
    evaluate: ({ value }, { settings }) => {
      const hasOwnPort = settings.number('management.server.port') !== settings.number('server.port')
      if (hasOwnPort || isWildcard(value) || value === settings.string('server.address')) return undefined
      return refuse(
        'has no effect while the actuator shares the HTTP port. Give the actuator its own port with management.server.port, or set the address of the shared port with server.address'
      )
    }
  }
]

/** Evaluates a TLS setting for a port on which TLS is off. `isExplicitlyDisabled` is true if TLS was set to false, not left unset. */
function withoutTls(
  { id, value }: SecuritySetting,
  isExplicitlyDisabled: boolean,
  ports: string,
  remedy: string
): RuleOutcome | undefined {
  if (isDisabledValue(value) || (id.endsWith('protocol') && !excludesTls12(value))) return undefined
  if (id.endsWith('clientauth') && /^(require|need)$/i.test(value))
    return refuse(
      `requires client certificates, but TLS is disabled on ${ports}, so anyone could connect. ${remedy}, or remove this property`
    )
  const isRestriction = id.endsWith('ciphers') || (/protocols?$/.test(id) && excludesTls12(value))
  if (isRestriction && !isExplicitlyDisabled)
    return refuse(
      `restricts TLS, but TLS is disabled on ${ports}, so traffic would not be encrypted. ${remedy}, or remove this property`
    )
  return warn(`has no effect because TLS is disabled on ${ports}. ${remedy}, or remove this property`)
}

function evaluateToken(
  { value }: SecuritySetting,
  { hasAccessControl }: ActiveProtections
): RuleOutcome | undefined {
  if (!hasAccessControl)
    return warn(
      `has no effect because access control is disabled, so anyone has full access. ${ACCESS_CONTROL_REMEDY}, or remove this property`
    )
  if (/^\$\{[^}]+\}$/.test(value))
    return refuse(
      'is an unresolved placeholder, so the placeholder text itself would become the token. Define the variable that it refers to'
    )
  if (/^(\{cipher\}|ENC\(.*\)$)/.test(value))
    return refuse(
      'is encrypted, and Myelin cannot decrypt it, so the ciphertext would become the token. Supply the plain token, for example in an environment variable'
    )
  return undefined
}
