export { checkConfiguration } from './check.js'
export {
  type ConfigLoadOptions,
  type Configuration,
  createSettings,
  loadConfiguration
} from './configuration.js'
export { ConfigurationError } from './configuration-error.js'

export { toEnvVarName } from './key.js'
export { type NodeIdentity, nodeIdentity } from './node-identity.js'

export { PROPERTY_TABLE } from './property-table.js'
