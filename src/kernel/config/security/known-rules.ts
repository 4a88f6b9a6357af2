import { isLoopback, isWildcard } from '../../address.js'
import { parseList } from '../formats.js'
import { isEndpointName } from './actuator-access.js'
import {
  type ActiveProtections,
  evaluateNeedsAccessControl,
  evaluateProtection,
  evaluateUnsupportedEncryption,
  evaluateUnsupportedLogin,
  isDisabledValue,
  type RuleOutcome,
  refuse,
  type SecurityRule,
  type SecuritySetting,
  WITHOUT_ACCESS_CONTROL,
  warn
} from './rule.js'
import { ENABLE_GRPC_TLS_REMEDY, ENABLE_HTTPS_REMEDY, excludesTls12, httpClientAuth } from './tls-settings.js'
import { parseProxies, TRUST_PROXIES_REMEDY, trustedProxies } from './trusted-proxies.js'

/** Addresses from two networks that are reserved for documentation (RFC 5737). A list that matches both matches the whole internet. */
const UNRELATED_ADDRESSES = ['192.0.2.1', '203.0.113.1']

const UNKNOWN_ENDPOINT = warn(
  'names an actuator endpoint that does not exist, so it restricts nothing. The endpoints are env, health, info, loggers, metrics and prometheus'
)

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
      if (protection.hasGrpcTls || (isShared && protection.hasHttps))
        return evaluateClientCertificateSetting(setting, protection)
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
    evaluate: (setting, protection) =>
      protection.hasHttps
        ? evaluateClientCertificateSetting(setting, protection)
        : withoutTls(
            setting,
            protection.settings.isSet('server.ssl.enabled'),
            'the HTTP port',
            ENABLE_HTTPS_REMEDY
          )
  },
  { keys: /^(axoniqaxonserver|myelin)accesscontrol(\w*token|systemtokenfile)$/, evaluate: evaluateToken },
  {
    keys: /^axoniqaxonserverenterpriseldapenabled$/,
    evaluate: ({ value }, protection) =>
      isDisabledValue(value) ? undefined : evaluateUnsupportedLogin(protection)
  },
  {
    keys: /^axoniqaxonserverenterprise(ldap|oauth2)|^springsecurityoauth2/,
    evaluate: ({ id }, { givenIds, hasAccessControl }) =>
      hasAccessControl ||
      givenIds.has(`axoniqaxonserverenterprise${id.includes('enterpriseldap') ? 'ldap' : 'oauth2'}enabled`)
        ? undefined
        : WITHOUT_ACCESS_CONTROL
  },
  {
    keys: /^serverservletsession|^axoniqaxonserveraccesscontrolcachettl$/,
    evaluate: evaluateNeedsAccessControl
  },
  {
    keys: /^myelinauditmessages$/,
    evaluate: (...args) => evaluateProtection({ plugin: 'access-control' }, ...args)
  },
  {
    keys: /^myelinhttpallowedhosts$/,
    evaluate: ({ value }, { settings, hasAccessControl, hasHttps }) =>
      value !== '' && (hasHttps || (hasAccessControl && !isLoopback(settings.string('server.address') ?? '')))
        ? warn(
            'has no effect: with access control or HTTPS, the HTTP port accepts every host name. Remove this property'
          )
        : undefined
  },
  {
    keys: /^managementendpointswebexposureexclude$/,
    evaluate: ({ value }) => (parseList(value).every(isEndpointName) ? undefined : UNKNOWN_ENDPOINT)
  },
  {
    keys: /^managementendpoint(?!swebdiscovery|healthprobes)\w+(enabled|access)$/,
    evaluate: ({ key, value }) =>
      isEndpointName(key.split('.')[2]!) || /^(true|unrestricted)$/i.test(value)
        ? undefined
        : UNKNOWN_ENDPOINT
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
    keys: /^servertomcatremoteip(internal|trusted)proxies$/,
    evaluate: ({ value }, { settings }) => {
      if (value === '') return undefined
      const matches = parseProxies(value)
      if (matches === undefined)
        return refuse(
          'is neither a list of IP addresses and CIDR ranges, nor a regular expression for IP addresses. Write it as, for example, 10.0.0.7,10.1.0.0/16'
        )
      if (trustedProxies(settings) === false)
        return warn(`has no effect. ${TRUST_PROXIES_REMEDY}, or remove this property`)
      return UNRELATED_ADDRESSES.every(matches)
        ? warn('trusts every address, so any client can forge X-Forwarded-For. List only your proxies')
        : undefined
    }
  },
  {
    keys: /^serverforwardheadersstrategy$/,
    evaluate: (_, { settings }) =>
      trustedProxies(settings) === 'unlisted'
        ? warn(
            'is set, but no proxies are listed, so X-Forwarded-For is ignored and all users share the address of the proxy. List your proxies in server.tomcat.remoteip.internal-proxies'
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

/** Evaluates a TLS setting for a port on which TLS is on. Some settings take effect only if the port requests client certificates. */
function evaluateClientCertificateSetting(
  setting: SecuritySetting,
  protection: ActiveProtections
): RuleOutcome | undefined {
  const { id, value } = setting
  if (!/ssl(trustmanagerfile|trustcertificate|clientcertprincipal)$/.test(id) || isDisabledValue(value))
    return undefined
  const { settings, hasGrpcTls, hasHttps } = protection
  const isForHttp = id.startsWith('server')
  const isRequested =
    (hasHttps && httpClientAuth(settings).mode !== 'none') ||
    (hasGrpcTls && !isForHttp && settings.string('axoniq.axonserver.ssl.client-auth') !== 'none')
  if (isRequested)
    return id.endsWith('principal') ? evaluateNeedsAccessControl(setting, protection) : undefined
  const remedy =
    hasGrpcTls && !isForHttp ? 'axoniq.axonserver.ssl.client-auth=require' : 'server.ssl.client-auth=need'
  return warn(
    `has no effect because clients are not asked for a certificate. Set ${remedy}, or remove this property`
  )
}

function evaluateToken(
  { id, value }: SecuritySetting,
  { hasAccessControl, settings }: ActiveProtections
): RuleOutcome | undefined {
  if (!hasAccessControl) return WITHOUT_ACCESS_CONTROL
  if (/^\$\{[^}]+\}$/.test(value))
    return refuse(
      'is an unresolved placeholder, so the placeholder text itself would become the token. Define the variable that it refers to'
    )
  if (/^(\{cipher\}|ENC\(.*\)$)/.test(value))
    return refuse(
      'is encrypted, and Myelin cannot decrypt it, so the ciphertext would become the token. Supply the plain token, for example in an environment variable'
    )
  if (/(admin|internal)token$/.test(id) && value === settings.string('axoniq.axonserver.accesscontrol.token'))
    return warn(
      'is the same as axoniq.axonserver.accesscontrol.token, so every application has the privileges that it grants. Use a different token'
    )
  return undefined
}
