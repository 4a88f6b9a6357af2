import { clusterProperties, replicationProperties } from './properties/cluster.js'
import {
  eventFileProperties,
  eventStoreProperties,
  snapshotFileProperties
} from './properties/event-store.js'
import { fileNameProperties, locationProperties } from './properties/files.js'
import { frameworkProperties } from './properties/framework.js'
import {
  grpcMetricsProperties,
  keepAliveProperties,
  managementProperties,
  messagingProperties,
  performanceProperties
} from './properties/messaging.js'
import { nodeProperties } from './properties/node.js'
import { loggingProperties, ownProperties, pluginProperties } from './properties/own.js'
import {
  accessControlProperties,
  ldapProperties,
  oauthProperties,
  tlsProperties
} from './properties/security.js'
import { markToCome } from './properties/to-come.js'
import type { Property } from './property.js'

const DECLARED = [
  ...nodeProperties,
  ...locationProperties,
  ...clusterProperties,
  ...replicationProperties,
  ...tlsProperties,
  ...accessControlProperties,
  ...messagingProperties,
  ...keepAliveProperties,
  ...eventStoreProperties,
  ...loggingProperties,
  ...managementProperties,
  ...frameworkProperties,
  ...pluginProperties,
  ...ownProperties,
  ...performanceProperties,
  ...eventFileProperties,
  ...snapshotFileProperties,
  ...fileNameProperties,
  ...grpcMetricsProperties,
  ...ldapProperties,
  ...oauthProperties
]

/** The canonical names of the built-in properties. */
export type PropertyName = (typeof DECLARED)[number]['name']

/** Every built-in property. Third-party plugins declare theirs in `config`. */
export const propertyTable: readonly Property[] = DECLARED.map(markToCome)
