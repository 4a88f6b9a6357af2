import { type ConfigurationReport, type EffectiveProperty, MASK } from '../../../src/kernel/index.js'
import { ACTUATOR } from '../descriptions/actuator.js'
import type { Routes } from '../http-server.js'
import { needs } from '../needs.js'
import { pathParameter } from '../parameters.js'
import { sendActuatorJson } from './actuator-json.js'

export interface EnvironmentRoutesOptions {
  readonly basePath: string
  readonly configuration: ConfigurationReport
  readonly profiles: readonly string[]
}

/** Names of properties that are also masked, as tools expect it. Secret properties are masked already. */
const SECRET_NAMES = /password|secret|key|token|credentials/i

/** `/actuator/env`: the configuration, first the properties that are set, then the defaults. Secrets are masked. */
export function environmentRoutes(options: EnvironmentRoutesOptions): Routes {
  const { basePath, configuration, profiles: activeProfiles } = options
  return app => {
    app.get(`${basePath}/env`, needs('ADMINISTER_NODE', ACTUATOR.environment), async (request, reply) => {
      const propertySources = sourcesOf(configuration).map(({ name, properties }) => ({
        name,
        properties: Object.fromEntries(properties.map(property => [property.name, describe(property)]))
      }))
      return sendActuatorJson(request, reply, JSON.stringify({ activeProfiles, propertySources }))
    })
    app.get(
      `${basePath}/env/:property`,
      needs('ADMINISTER_NODE', ACTUATOR.property),
      async (request, reply) => {
        const wanted = pathParameter(request, 'property')
        for (const { name, properties } of sourcesOf(configuration)) {
          const property = properties.find(candidate => candidate.name === wanted)
          if (property === undefined) continue
          const found = describe(property)
          const answer = {
            property: { source: name, value: found.value },
            activeProfiles,
            propertySources: [{ name, property: found }]
          }
          return sendActuatorJson(request, reply, JSON.stringify(answer))
        }
        return reply.callNotFound()
      }
    )
  }
}

function sourcesOf(configuration: ConfigurationReport) {
  const properties = configuration.effective().filter(({ value }) => value !== undefined)
  return [
    { name: 'configuration', properties: properties.filter(({ source }) => source !== 'default') },
    { name: 'defaults', properties: properties.filter(({ source }) => source === 'default') }
  ]
}

function describe({ name, value, source }: EffectiveProperty) {
  return { value: SECRET_NAMES.test(name) && value !== '' ? MASK : value, origin: source }
}
