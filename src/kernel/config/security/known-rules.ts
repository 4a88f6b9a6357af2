import { isWildcard } from './addresses.js'
import { ENABLE_ACCESS_CONTROL, missingEncryption, missingLogin } from './missing-features.js'
import { isOff, type Outcome, type Protection, type Rule, refuse, type Setting, warn } from './rule.js'
import { ENABLE_GRPC_TLS, ENABLE_HTTPS, excludesTls12 } from './tls-demand.js'

/** Properties that this server knows, and that have no effect, or none without another one. */
export const KNOWN_RULES: readonly Rule[] = [
  { keys: /^(axoniqaxonserversslenabled|serversslenabled)$/, judge: () => undefined },
  {
    keys: /^axoniqaxonserverssl/,
    judge: (setting, protection) => {
      // HTTPS uses these too. A required certificate is meant for gRPC in any case.
      const isShared =
        /ssl(trustmanagerfile|clientcertprincipal|clientauth)$/.test(setting.id) &&
        !/^require$/i.test(setting.value)
      if (protection.hasGrpcTls || (isShared && protection.hasHttps)) return undefined
      return withoutTls(
        setting,
        protection.settings.isSet('axoniq.axonserver.ssl.enabled'),
        'the gRPC ports',
        ENABLE_GRPC_TLS
      )
    }
  },
  {
    keys: /^serverssl/,
    judge: (setting, { hasHttps, settings }) =>
      hasHttps
        ? undefined
        : withoutTls(setting, settings.isSet('server.ssl.enabled'), 'the HTTP port', ENABLE_HTTPS)
  },
  { keys: /^(axoniqaxonserver|myelin)accesscontrol(\w*token|systemtokenfile)$/, judge: judgeToken },
  {
    keys: /^axoniqaxonserverenterprise(ldap|oauth2)enabled$/,
    judge: ({ value }, protection) => (isOff(value) ? undefined : missingLogin(protection))
  },
  { keys: /^axoniqaxonserverexperimental\w*encrypt/, judge: missingEncryption },
  {
    keys: /^springprofiles/,
    judge: ({ value }) =>
      value.includes('${')
        ? refuse(
            'has a placeholder without a value, so files that may hold security settings would not be read. Set it, or give it a default'
          )
        : undefined
  },
  {
    keys: /^managementsecurityenabled$/,
    judge: ({ value }) =>
      isOff(value)
        ? undefined
        : refuse(
            'asks for a login at the actuator, whose health, info and metrics are open. Restrict it with management.server.port and management.server.address, or with management.endpoints.web.exposure.include, and remove this property'
          )
  },
  {
    keys: /^managementserveraddress$/,
    judge: ({ value }, { settings }) => {
      const hasOwnPort = settings.number('management.server.port') !== settings.number('server.port')
      if (hasOwnPort || isWildcard(value) || value === settings.string('server.address')) return undefined
      return refuse(
        'has no effect while the actuator shares the HTTP port. Give it its own with management.server.port, or bind both with server.address'
      )
    }
  }
]

/** `isSwitchedOff`: the switch for TLS is set to false, and not merely forgotten. */
function withoutTls(
  { id, value }: Setting,
  isSwitchedOff: boolean,
  ports: string,
  remedy: string
): Outcome | undefined {
  if (isOff(value) || (id.endsWith('protocol') && !excludesTls12(value))) return undefined
  if (id.endsWith('clientauth') && /^(require|need)$/i.test(value))
    return refuse(
      `requires client certificates, but TLS is off on ${ports}, so everybody could connect. ${remedy}, or remove this property`
    )
  const isRestriction = id.endsWith('ciphers') || (/protocols?$/.test(id) && excludesTls12(value))
  if (isRestriction && !isSwitchedOff)
    return refuse(
      `restricts TLS, but TLS is off on ${ports}, so traffic would not be encrypted. ${remedy}, or remove this property`
    )
  return warn(`has no effect, because TLS is off on ${ports}. ${remedy}, or remove this property`)
}

function judgeToken({ value }: Setting, { hasAccessControl }: Protection): Outcome | undefined {
  if (!hasAccessControl)
    return warn(
      `has no effect, because access control is off: everybody may do everything. ${ENABLE_ACCESS_CONTROL}, or remove this property`
    )
  if (/^\$\{[^}]+\}$/.test(value))
    return refuse(
      'is a placeholder without a value, so the name of the placeholder would be the token. Set the variable that it names'
    )
  if (/^(\{cipher\}|ENC\(.*\)$)/.test(value))
    return refuse(
      'is encrypted, and this server cannot decrypt it, so the encrypted text would be the token. Give the token itself, for example in an environment variable'
    )
  return undefined
}
