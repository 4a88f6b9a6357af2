import { EnvironmentJson, PropertyJson, Type } from '../../../src/api/index.js'
import { type ConfigurationReport, type EffectiveProperty, SECRET_MASK } from '../../../src/kernel/index.js'
import { BadRequest, defineRoute, type HttpRoute } from '../../../src/wire/index.js'
import { ACTUATOR_ROUTE_DEFAULTS, actuatorMediaType, describeActuatorResponse } from './actuator-json.js'

export interface EnvironmentRoutesOptions {
  readonly basePath: string
  readonly configuration: ConfigurationReport
  readonly profiles: readonly string[]
}

const COMMON = { ...ACTUATOR_ROUTE_DEFAULTS, operation: 'ADMINISTER_NODE', adminContext: true } as const
/** Properties with these names are masked even if they are not declared as secret, because existing tools expect that. */
const SECRET_NAMES = /password|secret|key|token|credentials/i

/** Returns the routes of `/actuator/env`: the configured properties, then the defaults. Secrets are masked. */
export function environmentRoutes(options: EnvironmentRoutesOptions): HttpRoute[] {
  const { basePath, configuration, profiles: activeProfiles } = options
  return [
    defineRoute({
      ...COMMON,
      path: `${basePath}/env`,
      summary: 'List the configuration of this node',
      responses: { 200: describeActuatorResponse('Secrets are masked', EnvironmentJson) },
      handle(request) {
        const propertySources = bySource(configuration).map(({ name, properties }) => ({
          name,
          properties: Object.fromEntries(properties.map(property => [property.name, describe(property)]))
        }))
        return { type: actuatorMediaType(request), json: { activeProfiles, propertySources } }
      }
    }),
    defineRoute({
      ...COMMON,
      path: `${basePath}/env/:property`,
      summary: 'Get a configuration property',
      params: Type.Object({
        property: Type.String({ description: 'Property name', examples: ['server.port'] })
      }),
      responses: {
        200: describeActuatorResponse(
          'Secrets are masked',
          Type.Object({
            property: Type.Object({ source: Type.String(), value: PropertyJson.properties.value }),
            activeProfiles: Type.Array(Type.String()),
            propertySources: Type.Array(Type.Object({ name: Type.String(), property: PropertyJson }))
          })
        )
      },
      handle(request) {
        for (const { name, properties } of bySource(configuration)) {
          const match = properties.find(property => property.name === request.params.property)
          if (match === undefined) continue
          const property = describe(match)
          const propertySources = [{ name, property }]
          const json = { property: { source: name, value: property.value }, activeProfiles, propertySources }
          return { type: actuatorMediaType(request), json }
        }
        throw new BadRequest('No such property', 404)
      }
    })
  ]
}

function bySource(configuration: ConfigurationReport) {
  const properties = configuration.effective().filter(({ value }) => value !== undefined)
  return [
    { name: 'configuration', properties: properties.filter(({ source }) => source !== 'default') },
    { name: 'defaults', properties: properties.filter(({ source }) => source === 'default') }
  ]
}

function describe({ name, value, source }: EffectiveProperty) {
  return { value: SECRET_NAMES.test(name) && value !== '' ? SECRET_MASK : value, origin: source }
}
