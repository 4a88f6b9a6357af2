import { isWildcard } from '../../address.js'
import { suggestName } from '../suggestion.js'
import { isEndpointAvailable } from './actuator-access.js'
import {
  type ActiveProtections,
  evaluateNeedsAccessControl,
  evaluateUnsupportedEncryption,
  evaluateUnsupportedLogin,
  isDisabledValue,
  type RuleOutcome,
  refuse,
  type SecurityRule,
  type SecuritySetting,
  warn
} from './rule.js'
import { ENABLE_HTTPS_REMEDY, excludesTls12, httpClientAuth } from './tls-settings.js'
import { TRUST_PROXIES_REMEDY } from './trusted-proxies.js'

/** The prefixes of Myelin's own properties and of Spring's gRPC servers. */
const OWN = '(axoniq(?!console|platform)|axonserver|myelin|(spring)?grpcserver)'
/** Tokens, keys, certificates and their attributes do not enable any protection by themselves. */
const CREDENTIAL =
  /(token|password|secret|key|cert|certificate|chain|store|file|path|dir|alias|type|provider)$/
const CREDENTIAL_FILES = [
  'sslcertchainfile',
  'sslprivatekeyfile',
  'sslinternalcertchainfile',
  'sslinternalprivatekeyfile'
]
/** Files that determine which certificates are rejected. */
const TRUST = /crl|ocsp|revo[ck]|(trust\w*|ca|cacert|cacertificate)(file|path|cert|certificate)$|truststore$/
/** Matches only at the start of a word, because `accesslog` and `processlimit` also contain `ssl`. */
const SECURITY_WORD =
  /\.(m?tls|ssl|https|cipher|access\.?control|acl\b|o?auth(?!or\b)|security|ldap|oidc|saml|sso\b|(ip\.?)?(allow|white|deny)\.?list|allowed\.?(ip|host|network))/
/** Matches flags that relax security, and are therefore safe when set to false. */
const PERMISSION = /allow|permit|insecure|skip|disable|anonymous|plaintext/
const OBSOLETE_ALGORITHM = /^(SSLv\w+|D?TLSv1(\.[01])?|RC4|3?DES\w*|MD[25]\w*|anon|NULL)$/i

const UNUSED = warn('is not supported and has no effect. Remove it')

/** Rules for unknown keys. Each security-related namespace ends with a catch-all rule, so that unanticipated keys are also rejected. */
export const UNKNOWN_KEY_RULES: readonly SecurityRule[] = [
  // Additional configuration sources
  {
    keys: /^springconfig(onnotfound|uselegacyprocessing)$|^springprofilesvalidate$/,
    evaluate: () => undefined
  },
  {
    keys: /^spring(config|profiles)|^springcloud(config|vault|consulconfig|kubernetes(config|secrets))(uri|host|enabled)$/,
    evaluate: ({ value }) =>
      isDisabledValue(value)
        ? undefined
        : refuse(
            'selects configuration sources in a way that is not supported, so security settings could be missed. Use spring.config.import or spring.profiles.active'
          )
  },
  {
    keys: /^(ssl|accesscontrol)$/,
    evaluate: ({ value }) =>
      value === ''
        ? refuse(
            'looks like YAML, so the settings nested under it have no effect. Use full property names, or move the settings to axonserver.yml'
          )
        : undefined
  },

  // HTTPS
  {
    keys: /^serverssl(servername)?bundle/,
    evaluate: (_, { hasHttps, settings }) =>
      !hasHttps && settings.isSet('server.ssl.enabled')
        ? UNUSED
        : refuse(
            `refers to an SSL bundle, which is not supported. ${ENABLE_HTTPS_REMEDY}, and remove this property`
          )
  },
  { keys: /^springsslbundle/, evaluate: () => UNUSED },
  {
    keys: /^serverssltruststore$/,
    evaluate: ({ value }, { hasHttps, settings }) =>
      value !== '' && hasHttps && httpClientAuth(settings).mode !== 'none'
        ? refuse(
            "is not supported, so certificates from other CAs would be accepted. Export the trust store's CA certificates as PEM, set server.ssl.trust-certificate to that file, and remove this property"
          )
        : UNUSED
  },
  { keys: /^management(server)?ssl/, evaluate: evaluateActuatorTls },
  { keys: /^serverssl/, evaluate: evaluateUnknownProtection },

  // TLS settings of the JVM
  {
    keys: /^javaxnetssltruststore$/,
    evaluate: (_, { hasGrpcTls, settings }) =>
      hasGrpcTls && !settings.isSet('axoniq.axonserver.ssl.internal-trust-manager-file')
        ? refuse(
            'is not supported, so nodes would trust all public CAs. Set axoniq.axonserver.ssl.internal-trust-manager-file to a PEM file with your CA certificates'
          )
        : undefined
  },
  {
    keys: /^jdktls(server(protocols|ciphersuites)|disabledalgorithms|namedgroups)$|^comsunnetsslcheckrevocation$|^javasecurityproperties$/,
    evaluate: ({ id, value }, { hasGrpcTls, hasHttps }) => {
      const isMet = id.endsWith('protocols')
        ? !excludesTls12(value)
        : isDisabledValue(value) || value.split(',').every(name => OBSOLETE_ALGORITHM.test(name.trim()))
      return isMet || !(hasGrpcTls || hasHttps)
        ? undefined
        : refuse(
            'restricts TLS in the JVM and has no effect in Myelin. Use enabled-protocols and ciphers under axoniq.axonserver.ssl and server.ssl, and remove this property'
          )
    }
  },

  // Actuator
  {
    keys: /^managementendpointhealth(showcomponents|roles)$/,
    evaluate: ({ id, value }, protection) => {
      const details = protection.settings.string('management.endpoint.health.show-details')
      const isMet =
        details === 'never' ||
        (id.endsWith('roles')
          ? value === ''
          : /^always$/i.test(value) || (details === 'when-authorized' && /^when/i.test(value)))
      return isMet
        ? undefined
        : rejectIfAvailable('health', protection, 'Set management.endpoint.health.show-details=never')
    }
  },
  {
    keys: /^managementendpointenv(showvalues|roles|(additional)?keystosanitize)$/,
    evaluate: ({ value }, protection) => {
      // With access control, only administrators can read `env`.
      const isMet =
        /^(|always)$/i.test(value) ||
        (protection.hasAccessControl && /^(when.?authorized|(ROLE_)?ADMIN)$/i.test(value))
      return isMet ? undefined : rejectIfAvailable('env', protection)
    }
  },
  {
    keys: /^management(prometheusmetricsexport|metricsexportprometheus|(metricsexportdefaults|defaultsmetricsexport))enabled$/,
    evaluate: ({ value }, protection) =>
      isDisabledValue(value) ? rejectIfAvailable('prometheus', protection) : undefined
  },

  // Logins and sessions
  {
    // This key is unknown only if its add-on is not installed.
    keys: /^axoniqaxonserverenterpriseoauth2enabled$/,
    evaluate: ({ value }, protection) =>
      isDisabledValue(value) ? undefined : evaluateUnsupportedLogin(protection)
  },
  {
    keys: /^springsecurityfilter|^axoniqaxonserverenterprise(ldap|oauth2)/,
    evaluate: () => undefined
  },
  {
    keys: /^springsecurityoauth2client/,
    evaluate: (setting, protection) =>
      protection.hasLoginPlugin && setting.value !== 'authorization_code'
        ? UNUSED
        : evaluateNeedsAccessControl(setting, protection)
  },
  { keys: /^springldap/, evaluate: evaluateNeedsAccessControl },
  {
    keys: /^springsecurityoauth2resourceserver/,
    evaluate: (_, { hasAccessControl }) =>
      (hasAccessControl ? warn : refuse)(
        'is not supported. To accept bearer tokens, enable access control, add +oidc to myelin.plugins, set myelin.oidc.issuer and myelin.oidc.audience, and remove this property'
      )
  },
  {
    keys: /^springsecurity|^security(basic|user|oauth2)/,
    evaluate: ({ value }, protection) =>
      isDisabledValue(value) ? undefined : evaluateUnsupportedLogin(protection)
  },
  {
    keys: /^serverservletsessioncookiemaxage$/,
    evaluate: ({ value }, { hasAccessControl }) =>
      hasAccessControl && !/^(-|$)/.test(value)
        ? refuse(
            'is not supported, so sessions would last longer than requested. Limit them with server.servlet.session.timeout, and remove this property'
          )
        : undefined
  },
  {
    keys: /^servertomcat(remoteip)?(remoteip|protocol)header$/,
    evaluate: ({ value }, { settings }) => {
      if (settings.string('server.forward-headers-strategy') === 'none')
        return value === ''
          ? undefined
          : warn(`has no effect. ${TRUST_PROXIES_REMEDY}, or remove this property`)
      return /^(x-forwarded-(for|proto))?$/i.test(value)
        ? undefined
        : refuse(
            'is not supported: Myelin reads only X-Forwarded-For and X-Forwarded-Proto, which a client could forge. Have the proxy overwrite those headers, and remove this property'
          )
    }
  },

  // Settings that ask for no more than Myelin always does
  {
    keys: /^serverservletsessioncookie(httponly|samesite)$|^servererrorinclude(stacktrace|exception)$|^managementendpoints(jmx|webcors)/,
    evaluate: () => undefined
  },

  // The other namespaces in which Spring Boot restricts, limits, hides or logs HTTP access, including those of its version 1
  {
    keys: /^server(tomcat|jetty|undertow|netty|(servlet)?session|max|errorinclude|useforwardheaders)|^management(endpoint|server|security|(port|address|contextpath)$|metricsenable|healthdefaults)|^endpoints|^security(headers|enablecsrf|sessions|require)|^spring(doc\w*enabled?$|session|mainwebapplicationtype)/,
    evaluate: () => UNUSED
  },

  // Unknown keys in Myelin's own namespaces
  {
    keys: new RegExp(`^${OWN}\\w*encrypt`),
    evaluate: evaluateUnsupportedEncryption
  },
  {
    keys: new RegExp(
      `^${OWN}\\w*(address|interface|(bind|listen)(host|ip|on|to)?)$|^springgrpcserverhost$|^(management)?server(bind|listen)(address|host)?$`
    ),
    evaluate: ({ id, value }) =>
      isWildcard(value) || /advertis|public|external|mail/.test(id)
        ? undefined
        : refuse(
            'is not a known property, so the port would listen on all interfaces. Use myelin.bind-address for all ports, or myelin.grpc.bind-address, myelin.cluster.bind-address, server.address or management.server.address'
          )
  },
  {
    keys: new RegExp(`^${OWN}`),
    evaluate: (setting, protection) => {
      const dottedKey = setting.key
        .replace(/([a-z])([A-Z])/g, '$1.$2')
        .replace(/[-_]/g, '.')
        .toLowerCase()
      return SECURITY_WORD.test(dottedKey) ? evaluateUnknownProtection(setting, protection) : undefined
    }
  }
]

function evaluateUnknownProtection(
  { id, value }: SecuritySetting,
  { hasGrpcTls, hasHttps }: ActiveProtections
): RuleOutcome | undefined {
  const isSwitchedOn = /^(true|yes|on|need|required?)$/i.test(value)
  const isCredential = CREDENTIAL.test(id) || suggestName(id, CREDENTIAL_FILES, 2) !== undefined
  if (isCredential && !isSwitchedOn && !(TRUST.test(id) && (hasGrpcTls || hasHttps))) return UNUSED
  const asksForNothing = PERMISSION.test(id)
    ? /^(|true|yes|on|1|\*)$/i.test(value)
    : isDisabledValue(value) || (/protocols?$/.test(id) && !excludesTls12(value))
  if (asksForNothing) return undefined
  return refuse(
    'looks like a security setting but is not a known property, so it would provide no protection. Correct its name (see docs/concepts/security.md), or remove it'
  )
}

/** The actuator's port shares the TLS settings of the HTTP port, but never requests a client certificate. */
function evaluateActuatorTls(
  setting: SecuritySetting,
  protection: ActiveProtections
): RuleOutcome | undefined {
  const { id, value } = setting
  if (isDisabledValue(value) || (id.endsWith('clientauth') && /^want$/i.test(value))) return undefined
  if (/ssl(enabled|keystore|certificate)$/.test(id))
    return protection.hasHttps
      ? warn('has no effect: the actuator uses the certificate of the HTTP port. Remove this property')
      : refuse(
          `requests TLS on the actuator port, but that port uses TLS only if the HTTP port does. ${ENABLE_HTTPS_REMEDY}`
        )
  const outcome = evaluateUnknownProtection(setting, protection)
  if (outcome?.action !== 'refuse') return outcome
  return refuse(
    'is not supported: the actuator port uses the server.ssl settings and never requests a client certificate. Move this setting under server.ssl, or remove it and restrict the port with management.server.address'
  )
}

function rejectIfAvailable(
  endpoint: string,
  { settings }: ActiveProtections,
  remedy = `Add ${endpoint} to management.endpoints.web.exposure.exclude`
): RuleOutcome | undefined {
  if (!isEndpointAvailable(settings, endpoint)) return undefined
  return refuse(`is not supported, so the ${endpoint} endpoint would expose more than intended. ${remedy}`)
}
