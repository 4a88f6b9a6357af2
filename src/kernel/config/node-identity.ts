import { isIP } from 'node:net'
import { isLoopback, isSameHost, localHostOf, stripIpv6Brackets } from '../address.js'
import type { Settings } from '../settings.js'

/** The name of a node and the hosts that it advertises. */
export interface NodeIdentity {
  readonly name: string
  /** The host advertised to clients, including the domain if there is one. */
  readonly advertisedHost: string
  /** The host advertised to other nodes. */
  readonly internalAdvertisedHost: string
  /** Warnings to log at startup. */
  readonly warnings: readonly string[]
}

interface Host {
  readonly hostname: string
  readonly domain: string
}

const PREFIX = 'axoniq.axonserver'

/** Derives the node's name and advertised hosts from the configuration and the operating system's host name. */
export function nodeIdentity(settings: Settings, osHostname: string): NodeIdentity {
  const warnings: string[] = []
  const external = externalHost(settings, osHostname, warnings)
  const internal = internalHost(settings, external, warnings)
  const internalIsSet = configured(settings, 'internal-hostname') !== undefined
  const ownName = internalIsSet ? internal.hostname : firstLabel(osHostname)
  for (const domain of new Set([external.domain, internal.domain])) warnAboutTemplate(domain, warnings)
  return {
    name: configured(settings, 'name') ?? ownName,
    advertisedHost: advertised(external),
    internalAdvertisedHost: advertised(internal),
    warnings
  }
}

function externalHost(settings: Settings, osHostname: string, warnings: string[]): Host {
  const domain = configured(settings, 'domain')
  const hostname = configured(settings, 'hostname')
  if (hostname !== undefined)
    return split(stripIpv6Brackets(hostname), domain, '', `${PREFIX}.hostname`, warnings)
  const loopback = domain === undefined ? loopbackHost(settings) : undefined
  if (loopback !== undefined) return { hostname: loopback, domain: '' }
  if (domain !== undefined && osHostname.endsWith(`.${domain}`)) {
    return { hostname: osHostname.slice(0, -domain.length - 1), domain }
  }
  return isIP(osHostname) !== 0
    ? { hostname: osHostname, domain: domain ?? '' }
    : { hostname: firstLabel(osHostname), domain: domain ?? afterFirstDot(osHostname) }
}

/** Returns the host of a node that listens only on loopback. The machine's own name would lead clients and peers to a closed port. */
function loopbackHost(settings: Settings): string | undefined {
  const client = settings.string('myelin.grpc.bind-address') ?? ''
  if (!isLoopback(client) || !isLoopback(settings.string('myelin.cluster.bind-address') ?? ''))
    return undefined
  return client === '127.0.0.1' ? 'localhost' : localHostOf(client)
}

function internalHost(settings: Settings, external: Host, warnings: string[]): Host {
  const domain = internalDomain(settings)
  const hostname = configured(settings, 'internal-hostname')
  if (hostname === undefined) return { hostname: external.hostname, domain: domain ?? external.domain }
  // The operating system's domain is appended only to the operating system's host name, never to a configured host name.
  const isOfSystem =
    configured(settings, 'hostname') === undefined && configured(settings, 'domain') === undefined
  const otherDomain = isOfSystem ? '' : external.domain
  return split(stripIpv6Brackets(hostname), domain, otherDomain, `${PREFIX}.internal-hostname`, warnings)
}

/** Returns the internal domain. An empty value means unset, or "no domain" if `experimental.allow-empty-domain` is enabled. */
function internalDomain(settings: Settings): string | undefined {
  const allowEmpty = settings.boolean(`${PREFIX}.experimental.allow-empty-domain`)
  const isEmpty = settings.string(`${PREFIX}.internal-domain`) === ''
  return allowEmpty && isEmpty ? '' : configured(settings, 'internal-domain')
}

function split(
  configuredHost: string,
  domain: string | undefined,
  otherDomain: string,
  property: string,
  warnings: string[]
): Host {
  if (isAddress(configuredHost)) {
    warnings.push(
      `${property} is ${configuredHost}, which is treated as an IP address. Prefer a host name, which stays valid if the address changes.`
    )
    return { hostname: configuredHost, domain: domain ?? '' }
  }
  const rest = afterFirstDot(configuredHost)
  if (rest !== '' && domain !== undefined && !isSameHost(domain, rest)) {
    warnings.push(
      `${property} is ${configuredHost}; .${rest} is ignored because the domain is set to ${domain}.`
    )
  }
  return { hostname: firstLabel(configuredHost), domain: domain ?? (rest === '' ? otherDomain : rest) }
}

/** A host that starts with a digit is treated as an IPv4 address and is never split into host name and domain. */
function isAddress(host: string): boolean {
  return /^\d/.test(host) || isIP(host) !== 0
}

function advertised({ hostname, domain }: Host): string {
  return domain === '' || isIP(hostname) !== 0 ? hostname : `${hostname}.${domain}`
}

function firstLabel(host: string): string {
  const dot = host.indexOf('.')
  return dot < 0 || isIP(host) !== 0 ? host : host.slice(0, dot)
}

function afterFirstDot(host: string): string {
  const dot = host.indexOf('.')
  return dot < 0 || isIP(host) !== 0 ? '' : host.slice(dot + 1)
}

function warnAboutTemplate(domain: string, warnings: string[]): void {
  if (!/__\w+__|\$\{|\{\{|</.test(domain)) return
  warnings.push(
    `The domain ${domain} looks like an unresolved placeholder; clients will not be able to reach this node.`
  )
}

function configured(
  settings: Settings,
  name: 'name' | 'hostname' | 'domain' | 'internal-hostname' | 'internal-domain'
): string | undefined {
  return settings.string(`${PREFIX}.${name}`) || undefined
}
