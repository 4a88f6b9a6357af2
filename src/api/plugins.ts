import { AllContexts, ContextName, NodeName } from './common.js'
import type { Infer } from './infer.js'
import * as Type from './type.js'

export const PluginName = Type.String({ description: 'Plugin name', examples: ['webhook'] })
/** The `semver` package has this limit for a version, but none for a range, which is slow to parse. */
export const PluginVersion = Type.String({
  description: 'A version, or a semver range',
  maxLength: 256,
  examples: ['1.0.0']
})

/** One version of a plugin. The members up to `contextInfoList` are those of Axon Server. */
export const PluginJson = Type.Object({
  name: PluginName,
  version: PluginVersion,
  filename: Type.String({ description: 'Always empty, because plugins are not uploaded' }),
  pluginStatus: Type.StringEnum(['Active', 'Not Found'], {
    description:
      '`Active` if a connected node has loaded the plugin. Whether it is active in a context is in `contextInfoList`'
  }),
  contextInfoList: Type.Array(
    Type.Object({
      context: ContextName,
      active: Type.Boolean(),
      versionRange: PluginVersion,
      intercepts: Type.Boolean({
        description: 'Whether a node needs the plugin to serve the context while it is active'
      }),
      failures: Type.Array(Type.Object({ node: NodeName, reason: Type.String() }))
    })
  ),
  nodes: Type.Array(NodeName, { description: 'The connected nodes that have loaded this version' }),
  perContext: Type.Boolean({ description: 'Whether the plugin can be activated per context' })
})
export type PluginJson = Infer<typeof PluginJson>

const Value = Type.Nullable(Type.String())

/** The properties of a plugin in one context. A plugin has a single group, whose id is the plugin's name. */
export const PluginPropertyGroup = Type.Object({
  id: PluginName,
  name: PluginName,
  properties: Type.Array(
    Type.Object({
      id: Type.String({ examples: ['url'] }),
      name: Type.String({ examples: ['url'] }),
      cardinality: Type.StringEnum(['SINGLE', 'MULTI']),
      type: Type.StringEnum(['STRING', 'LONG', 'DOUBLE', 'BOOLEAN', 'PASSWORD'], {
        description:
          'The value of a `PASSWORD` is a reference of the form `secret:NAME`, never the secret itself'
      }),
      defaultValue: Value,
      value: Value,
      required: Type.Boolean(),
      optionLabels: Type.Array(Type.String()),
      optionValues: Type.Array(Type.String()),
      description: Type.String()
    })
  )
})
export type PluginPropertyGroup = Infer<typeof PluginPropertyGroup>

export const ForcePluginChange = Type.Optional(
  Type.Boolean({
    description:
      'Must be true to lower the protection of a plugin that has state, such as keys, in the context'
  })
)

export const ConfigurePluginBody = Type.Object({
  name: PluginName,
  version: Type.Optional(PluginVersion),
  context: Type.Optional(ContextName),
  all: AllContexts,
  force: ForcePluginChange,
  properties: Type.Dictionary(Type.Dictionary(Type.Unknown()), {
    description:
      "The values to change, under the plugin's name. A list may be an array. `null` or an empty string resets a property",
    examples: [{ webhook: { url: 'https://shop.example/events' } }]
  })
})
export type ConfigurePluginBody = Infer<typeof ConfigurePluginBody>

export const PluginChangeResult = Type.Object({
  contexts: Type.Array(ContextName, { description: 'The contexts that were changed' }),
  warnings: Type.Array(Type.String(), {
    description:
      'The protections that were lowered, and the nodes that have not confirmed the change or cannot run the plugin'
  })
})
export type PluginChangeResult = Infer<typeof PluginChangeResult>
