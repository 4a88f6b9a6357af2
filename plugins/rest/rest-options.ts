import {
  type HealthStatus,
  isEndpointAvailable,
  type PropertyName,
  parseBindAddress,
  type Settings,
  trustedProxies
} from '../../src/kernel/index.js'

export type RestOptions = Readonly<ReturnType<typeof restOptions>>

/** Reads the options of the HTTP port and the actuator from the properties. Throws if a path prefix is invalid. */
export function restOptions(settings: Settings) {
  const port = settings.number('server.port')
  const actuatorPort = settings.number('management.server.port')
  return {
    hosts: hostsOf(settings.string('server.address')),
    port,
    contextPath: pathPrefix(settings, 'server.servlet.context-path'),
    trustProxy: trustedProxies(settings),
    connectionsMax: settings.number('server.tomcat.max-connections'),
    /** Undefined if the actuator shares the main HTTP port. */
    actuatorPort: actuatorPort === port ? undefined : actuatorPort,
    actuatorPath: pathPrefix(settings, 'management.endpoints.web.base-path'),
    actuatorHosts: hostsOf(settings.string('management.server.address') || settings.string('server.address')),
    exposes: (endpoint: string) => isEndpointAvailable(settings, endpoint),
    showsDetails: showsDetails(settings),
    healthCode: healthCode(settings),
    probes: probes(settings),
    livenessState: settings.boolean('management.health.livenessstate.enabled'),
    readinessState: settings.boolean('management.health.readinessstate.enabled'),
    showsInfo: settings.boolean('management.info.env.enabled'),
    sessionTimeoutMs: settings.number('server.servlet.session.timeout')
  }
}

/** Reads the setting that determines which callers see the components and details of the health response. */
function showsDetails(settings: Settings): 'always' | 'when-authorized' | 'never' {
  const value = settings.string('management.endpoint.health.show-details')
  return value === 'always' || value === 'when-authorized' ? value : 'never'
}

/** Reads a path prefix, which is either empty or starts with a slash. Trailing slashes are removed. */
function pathPrefix(settings: Settings, property: PropertyName): string {
  const path = (settings.string(property) ?? '').replace(/\/+$/, '')
  if (path === '' || /^(\/[\w.~-]+)+$/.test(path)) return path
  throw new Error(
    `${property} is "${path}", but must start with "/" and contain only letters, digits, "-", "_", "." and "~"`
  )
}

/** Returns the addresses to try in order. The IPv4 wildcard is used only if the machine has no IPv6. */
function hostsOf(address: string | undefined): readonly string[] {
  const host = parseBindAddress(address)
  return host === undefined ? ['::', '0.0.0.0'] : [host]
}

function healthCode(settings: Settings): (status: HealthStatus) => number {
  const plain = (status: string) => status.toLowerCase().replace(/[-_.]/g, '')
  const configured = settings.map('management.endpoint.health.status.http-mapping')
  const codes = new Map([...configured].map(([status, code]) => [plain(status), Number(code)]))
  return status => codes.get(plain(status)) ?? (status === 'DOWN' || status === 'OUT_OF_SERVICE' ? 503 : 200)
}

/** Probes are enabled by default, because a 404 would make an orchestrator restart a healthy node. */
function probes(settings: Settings): boolean {
  const property = 'management.endpoint.health.probes.enabled'
  return !settings.isSet(property) || settings.boolean(property)
}
