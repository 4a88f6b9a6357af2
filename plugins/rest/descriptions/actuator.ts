import { ACTUATOR_JSON } from '../actuator/actuator-json.js'
import {
  anyLike,
  body,
  DONE,
  group,
  inPath,
  json,
  listOf,
  mapOf,
  object,
  optional,
  orNull,
  TEXT,
  text
} from './shapes.js'

const LOGGER = inPath('name', 'Name of the logger', 'ROOT')
const LEVEL = { configuredLevel: orNull('INFO'), effectiveLevel: 'INFO' }
const PROPERTY = { value: anyLike('8024'), origin: 'default' }
const HEALTH = {
  200: answer('It works.', { status: 'UP', details: {} }),
  503: answer('It does not work.', { status: 'DOWN' })
}

export const ACTUATOR = group('Health and metrics', {
  links: {
    summary: 'List the exposed endpoints',
    answers: {
      200: answer('By name', {
        _links: mapOf('self', { href: 'http://localhost:8024/actuator', templated: false })
      })
    }
  },
  info: {
    summary: 'Get the name and version',
    answers: {
      200: answer('The version is that of the protocol.', {
        app: { name: 'Myelin', description: 'Myelin', version: '4.6.11' }
      })
    }
  },
  health: {
    summary: 'Get the health of this node',
    answers: {
      ...HEALTH,
      200: answer('The status is the worst one of the components.', {
        status: 'UP',
        components: mapOf('raft', { status: 'UP', details: {} })
      })
    }
  },
  component: {
    summary: 'Get the health of one component',
    parameters: [inPath('component', 'Name of the component', 'raft')],
    answers: HEALTH
  },
  probe: { summary: 'Answer a probe of an orchestrator', answers: HEALTH },
  metrics: {
    summary: 'List the metrics of this node',
    answers: { 200: answer('Their names', { names: ['process.uptime'] }) }
  },
  metric: {
    summary: 'Get one metric',
    parameters: [
      inPath('name', 'Name of the metric', 'process.uptime'),
      optional('tag', 'Only the series with these tags, each as `key:value`', listOf(TEXT))
    ],
    answers: {
      200: answer('Added up over its series. A value that is not finite is a text.', {
        name: 'process.uptime',
        description: orNull('Time since the start'),
        baseUnit: orNull('seconds'),
        measurements: [{ statistic: 'VALUE', value: anyLike(12.5) }],
        availableTags: [{ tag: 'axonserver', values: ['node-1'] }]
      })
    }
  },
  prometheus: {
    summary: 'Get all metrics for Prometheus',
    answers: { 200: text('Text format 0.0.4', 'process_uptime_seconds{axonserver="node-1"} 12.5\n') }
  },
  loggers: {
    summary: 'List the levels of the log',
    answers: {
      200: answer('By logger', { levels: ['OFF', 'ERROR'], loggers: mapOf('ROOT', LEVEL), groups: {} })
    }
  },
  logger: {
    summary: 'Get the level of a logger',
    parameters: [LOGGER],
    answers: { 200: answer('Null: it inherits its level.', LEVEL) }
  },
  setLevel: {
    summary: 'Set the level of a logger until the next start',
    parameters: [LOGGER],
    body: body(
      'OFF, ERROR, WARN, INFO, DEBUG or TRACE; null to inherit',
      object({}, { configuredLevel: TEXT }),
      { configuredLevel: 'INFO' }
    ),
    answers: { 204: DONE }
  },
  environment: {
    summary: 'List the configuration of this node',
    answers: {
      200: answer('Secrets are masked.', {
        activeProfiles: ['test'],
        propertySources: [{ name: 'defaults', properties: mapOf('server.port', PROPERTY) }]
      })
    }
  },
  property: {
    summary: 'Get one property',
    parameters: [inPath('property', 'Name of the property', 'server.port')],
    answers: {
      200: answer('A secret is masked.', {
        property: { source: 'defaults', value: PROPERTY.value },
        activeProfiles: ['test'],
        propertySources: [{ name: 'defaults', property: PROPERTY }]
      })
    }
  }
})

function answer(description: string, example: object) {
  return { ...json(description, example), type: ACTUATOR_JSON }
}
