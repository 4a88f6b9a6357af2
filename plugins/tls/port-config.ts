import { hostname } from 'node:os'
import { httpClientAuth, nodeIdentity, type PropertyName, type Settings } from '../../src/kernel/index.js'
import { findTlsEnablingProperty, type TlsPort } from '../../src/wire/index.js'
import type { ConfiguredFile } from './material/configured-file.js'
import type { CertificatePurpose } from './material/key-pair.js'
import type { KeyStoreFile } from './material/key-store.js'
import { type TlsPolicy, tlsPolicy } from './tls-policy.js'

/** The TLS configuration of one port. */
export interface TlsPortConfig {
  readonly port: TlsPort
  readonly pair: KeyPairFiles
  /** The file of trusted CAs. If undefined, the public CAs are trusted. */
  readonly trust: ConfiguredFile | undefined
  readonly clientAuth: 'none' | 'optional' | 'require'
  /** The field of a client certificate that identifies the application. */
  readonly principal: 'cn' | 'san-uri' | 'off'
  readonly purpose: CertificatePurpose
  readonly policy: TlsPolicy
  readonly protocols?: readonly string[]
  /** The advertised host name of the port, and the property that sets it. */
  readonly host: string
  readonly hostProperty: string
}

export type KeyPairFiles =
  | { readonly kind: 'pem'; readonly chain: ConfiguredFile; readonly key: ConfiguredFile }
  | { readonly kind: 'keyStore'; readonly store: KeyStoreFile }

const SSL = 'axoniq.axonserver.ssl'

/** Returns a port's TLS configuration, or undefined if the port does not use TLS. Throws if a required property is missing. */
export function portConfig(settings: Settings, port: TlsPort): TlsPortConfig | undefined {
  const demand = findTlsEnablingProperty(settings, port)
  if (demand === undefined) return undefined
  const { advertisedHost, internalAdvertisedHost } = nodeIdentity(settings, hostname())
  if (port === 'internal')
    return {
      ...internalConfig(settings, demand),
      host: internalAdvertisedHost,
      hostProperty: 'internal-hostname'
    }
  const config = port === 'grpc' ? grpcConfig(settings, demand) : httpConfig(settings, demand, port)
  return { ...config, host: advertisedHost, hostProperty: 'hostname' }
}

type PartialConfig = Omit<TlsPortConfig, 'host' | 'hostProperty'>

function grpcConfig(settings: Settings, demand: string): PartialConfig {
  const clientAuth = settings.string(`${SSL}.client-auth`) as TlsPortConfig['clientAuth']
  const trust = fileOf(settings, `${SSL}.trust-manager-file`)
  requireTrustFile(clientAuth, `${SSL}.client-auth`, trust, `${SSL}.trust-manager-file`)
  return {
    port: 'grpc',
    pair: pemOf(settings, demand, [`${SSL}.cert-chain-file`], [`${SSL}.private-key-file`]),
    trust,
    clientAuth,
    principal: principalOf(settings),
    purpose: 'server',
    policy: tlsPolicy(settings, SSL),
    protocols: ['h2']
  }
}

/** Both ends are Myelin nodes, so only the newest allowed TLS version is needed. */
function internalConfig(settings: Settings, demand: string): PartialConfig {
  const clientAuth = settings.string(`${SSL}.internal-client-auth`) as 'none' | 'require'
  const trust = fileOf(settings, `${SSL}.internal-trust-manager-file`)
  requireTrustFile(clientAuth, `${SSL}.internal-client-auth`, trust, `${SSL}.internal-trust-manager-file`)
  const policy = tlsPolicy(settings, SSL)
  return {
    port: 'internal',
    pair: pemOf(
      settings,
      demand,
      [`${SSL}.internal-cert-chain-file`, `${SSL}.cert-chain-file`],
      [`${SSL}.internal-private-key-file`, `${SSL}.private-key-file`]
    ),
    trust,
    clientAuth,
    principal: 'off',
    purpose: clientAuth === 'require' ? 'server and client' : 'server',
    policy: { ...policy, minVersion: policy.maxVersion }
  }
}

function httpConfig(settings: Settings, demand: string, port: 'http' | 'actuator'): PartialConfig {
  if (settings.isSet('server.ssl.enabled') && !settings.boolean('server.ssl.enabled'))
    throw new Error(`${demand} is true, but server.ssl.enabled is false. Remove one of the two settings`)
  const { mode, property } = httpClientAuth(settings)
  // Kubernetes probes cannot present a client certificate.
  const clientAuth = port === 'actuator' ? 'none' : mode
  const trust =
    fileOf(settings, 'server.ssl.trust-certificate') ?? fileOf(settings, `${SSL}.trust-manager-file`)
  requireTrustFile(clientAuth, property, trust, `${SSL}.trust-manager-file`)
  return {
    port,
    pair: httpPair(settings, demand),
    trust,
    clientAuth,
    principal: principalOf(settings),
    purpose: 'server',
    policy: tlsPolicy(settings, 'server.ssl')
  }
}

function httpPair(settings: Settings, demand: string): KeyPairFiles {
  const store = fileOf(settings, 'server.ssl.key-store')
  if (store === undefined)
    return pemOf(
      settings,
      `${demand} without server.ssl.key-store`,
      ['server.ssl.certificate'],
      ['server.ssl.certificate-private-key']
    )
  const type = settings.string('server.ssl.key-store-type') ?? 'PKCS12'
  if (!/^(pkcs12|p12|pfx)$/i.test(type))
    throw new Error(
      `server.ssl.key-store-type is ${type}, but only PKCS12 is supported. Convert the file with: keytool -importkeystore -srckeystore ${store.path} -destkeystore FILE.p12 -deststoretype pkcs12`
    )
  const password = settings.string('server.ssl.key-store-password') ?? ''
  return { kind: 'keyStore', store: { ...store, password, alias: settings.string('server.ssl.key-alias') } }
}

function principalOf(settings: Settings): TlsPortConfig['principal'] {
  return settings.string(`${SSL}.client-cert-principal`) as TlsPortConfig['principal']
}

/** Returns the configured PEM files. Each file has a list of candidate properties, and the first property that is set wins. */
function pemOf(
  settings: Settings,
  demand: string,
  chainProperties: readonly PropertyName[],
  keyProperties: readonly PropertyName[]
): KeyPairFiles {
  const first = (properties: readonly PropertyName[]) => {
    const property = properties.find(name => settings.isSet(name)) ?? properties.at(-1)!
    const file = fileOf(settings, property)
    if (file === undefined)
      throw new Error(
        `${demand} requires ${property}, which is not set. In development, run myelin certs to create the files`
      )
    return file
  }
  return { kind: 'pem', chain: first(chainProperties), key: first(keyProperties) }
}

/** Throws if client certificates are enabled without a trust file. Otherwise any certificate from a public CA would be accepted. */
function requireTrustFile(
  clientAuth: TlsPortConfig['clientAuth'],
  property: string,
  trust: ConfiguredFile | undefined,
  trustProperty: string
): void {
  if (clientAuth === 'none' || trust !== undefined) return
  throw new Error(
    `${property} enables client certificates, but ${trustProperty} is not set, so the server cannot verify them. Set ${trustProperty} to the file that contains your CA certificate`
  )
}

function fileOf(settings: Settings, property: PropertyName): ConfiguredFile | undefined {
  const path = settings.string(property)
  return path === undefined || path === '' ? undefined : { property, path }
}
