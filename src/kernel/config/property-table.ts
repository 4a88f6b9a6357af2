import { CLUSTER_PROPERTIES, REPLICATION_PROPERTIES } from './properties/cluster.js'
import {
  EVENT_FILE_PROPERTIES,
  EVENT_STORE_PROPERTIES,
  SNAPSHOT_FILE_PROPERTIES
} from './properties/event-store.js'
import { FILE_NAME_PROPERTIES, LOCATION_PROPERTIES } from './properties/files.js'
import { FRAMEWORK_PROPERTIES, LOGGING_PROPERTIES, PLUGIN_PROPERTIES } from './properties/framework.js'
import {
  GRPC_METRICS_PROPERTIES,
  KEEP_ALIVE_PROPERTIES,
  MANAGEMENT_PROPERTIES,
  MESSAGING_PROPERTIES,
  THREAD_AND_METRICS_PROPERTIES
} from './properties/messaging.js'
import { MYELIN_PROPERTIES } from './properties/myelin.js'
import { NODE_PROPERTIES } from './properties/node.js'
import { ACCESS_CONTROL_PROPERTIES, LDAP_PROPERTIES, TLS_PROPERTIES } from './properties/security.js'
import { STREAM_PROPERTIES } from './properties/streams.js'
import type { Property } from './property.js'

const DECLARED = [
  ...NODE_PROPERTIES,
  ...LOCATION_PROPERTIES,
  ...CLUSTER_PROPERTIES,
  ...REPLICATION_PROPERTIES,
  ...TLS_PROPERTIES,
  ...ACCESS_CONTROL_PROPERTIES,
  ...MESSAGING_PROPERTIES,
  ...KEEP_ALIVE_PROPERTIES,
  ...EVENT_STORE_PROPERTIES,
  ...STREAM_PROPERTIES,
  ...LOGGING_PROPERTIES,
  ...MANAGEMENT_PROPERTIES,
  ...FRAMEWORK_PROPERTIES,
  ...PLUGIN_PROPERTIES,
  ...THREAD_AND_METRICS_PROPERTIES,
  ...EVENT_FILE_PROPERTIES,
  ...SNAPSHOT_FILE_PROPERTIES,
  ...FILE_NAME_PROPERTIES,
  ...GRPC_METRICS_PROPERTIES,
  ...LDAP_PROPERTIES,
  ...MYELIN_PROPERTIES
]

/** The canonical names of the built-in properties. */
export type PropertyName = (typeof DECLARED)[number]['name']

/** The properties of the core. Add-ons and third-party plugins declare theirs in `config`. */
export const PROPERTY_TABLE: readonly Property[] = DECLARED
