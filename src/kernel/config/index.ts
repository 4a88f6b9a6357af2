export { checkConfiguration } from './check.js'
export { type Configuration, createSettings, type LoadOptions, loadConfiguration } from './configuration.js'
export { ConfigurationError } from './configuration-error.js'

export { environmentName } from './key.js'
export { type NodeIdentity, nodeIdentity } from './node-identity.js'

export { PROPERTY_TABLE } from './property-table.js'
