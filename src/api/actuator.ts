import type { Infer } from './infer.js'
import * as Type from './type.js'

export const MetricNames = Type.Object({ names: Type.Array(Type.String({ examples: ['process.uptime'] })) })
export type MetricNames = Infer<typeof MetricNames>

export const MetricJson = Type.Object({
  name: Type.String({ examples: ['process.uptime'] }),
  description: Type.String({ examples: ['Time since startup'] }),
  baseUnit: Type.Optional(Type.String({ examples: ['seconds'] })),
  measurements: Type.Array(
    Type.Object({
      statistic: Type.String({ examples: ['VALUE'] }),
      value: Type.Unsafe<number | string>({
        description: 'A number, or a string if the value is not finite',
        examples: [12.5]
      })
    })
  ),
  availableTags: Type.Array(Type.Object({ tag: Type.String(), values: Type.Array(Type.String()) }))
})
export type MetricJson = Infer<typeof MetricJson>

const Level = Type.String({ examples: ['INFO'] })

export const LoggerJson = Type.Object({ configuredLevel: Type.Nullable(Level), effectiveLevel: Level })

export const LoggersJson = Type.Object({
  levels: Type.Array(Level),
  loggers: Type.Dictionary(LoggerJson),
  groups: Type.Object({})
})
export type LoggersJson = Infer<typeof LoggersJson>

export const PropertyJson = Type.Object({
  value: Type.Unknown({ examples: ['8024'] }),
  origin: Type.String({ examples: ['default'] })
})

export const EnvironmentJson = Type.Object({
  activeProfiles: Type.Array(Type.String()),
  propertySources: Type.Array(
    Type.Object({ name: Type.String({ examples: ['defaults'] }), properties: Type.Dictionary(PropertyJson) })
  )
})
export type EnvironmentJson = Infer<typeof EnvironmentJson>
