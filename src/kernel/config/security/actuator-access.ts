import type { Settings } from '../../settings.js'

/** The endpoints of Spring Boot, including those that Myelin does not have. */
const ENDPOINTS =
  /^(\*|auditevents|beans|caches|conditions|configprops|env|features|flyway|health|heapdump|httpexchanges|httptrace|info|integrationgraph|jolokia|liquibase|logfile|loggers|mappings|metrics|pause|prometheus|quartz|refresh|restart|resume|sbom|scheduledtasks|sessions|shutdown|startup|threaddump)$/i

export function isEndpointName(name: string): boolean {
  return ENDPOINTS.test(name)
}

/** Returns whether an actuator endpoint, such as `env`, is both exposed and enabled. */
export function isEndpointAvailable(settings: Settings, id: string): boolean {
  const names = (list: readonly string[]) => list.some(name => name === '*' || name.toLowerCase() === id)
  const isExposed =
    names(settings.list('management.endpoints.web.exposure.include')) &&
    !names(settings.list('management.endpoints.web.exposure.exclude'))
  const levels = [accessOf(settings, id), settings.string('management.endpoints.access.max-permitted')]
  // `loggers` is the only endpoint that can modify anything, and it has no read-only mode.
  return isExposed && !levels.includes('none') && !(id === 'loggers' && levels.includes('read-only'))
}

function accessOf(settings: Settings, id: string): string {
  const own = new Map(
    [...settings.map('management.endpoint')].map(([key, value]) => [key.toLowerCase(), value])
  )
  const enabled = own.get(`${id}.enabled`)
  if (enabled === 'false') return 'none'
  const access = own.get(`${id}.access`)
  if (access !== undefined || enabled === 'true') return access ?? 'unrestricted'
  if (!settings.boolean('management.endpoints.enabled-by-default')) return 'none'
  return settings.string('management.endpoints.access.default') ?? 'unrestricted'
}
