import { flag, group, int, lenientFlag, path, text } from '../property.js'

const PORT = { min: 0, max: 65535 }

export const NODE_PROPERTIES = group('Node', 'axoniq.axonserver', [
  text('.name', null, 'Name of this node. Must be unique within the cluster.', {
    defaultText:
      "`internal-hostname` if it is set, otherwise the operating system's host name up to the first dot"
  }),
  text(
    '.hostname',
    null,
    'Host name advertised to clients. A value that contains dots is split into host name and domain.',
    {
      defaultText:
        "the operating system's host name, or `localhost` if the client and internal ports bind to loopback"
    }
  ),
  text('.domain', null, 'Domain appended to the host name that is advertised to clients.', {
    defaultText: "none, or the domain in the operating system's host name if `hostname` is also unset"
  }),
  text('.internal-hostname', null, 'Host name that other nodes use to reach this node.', {
    defaultText: 'the value of `axoniq.axonserver.hostname`'
  }),
  text(
    '.internal-domain',
    null,
    'Domain appended to the internal host name. An empty value is treated as unset.',
    {
      defaultText: 'the value of `axoniq.axonserver.domain`'
    }
  ),
  int('.port', 8124, 'gRPC port for clients.', PORT),
  int('.internal-port', 8224, 'Port for communication between nodes.', PORT),
  int('server.port', 8024, 'HTTP port for the dashboard, the REST API and the actuator.', PORT),
  text(
    '.tags.<key>',
    null,
    'Tags of this node. Each client is directed to the node with the most matching tags.'
  ),
  lenientFlag(
    '.devmode.enabled',
    false,
    'Enable development mode, in which events can be purged through the REST API.'
  ),
  flag(
    '.standalone',
    false,
    'If the node starts without data, bootstrap a single-node cluster with a context named `default`.'
  ),
  flag(
    '.standalone-dcb',
    false,
    'Like `standalone`, but creates a DCB (Dynamic Consistency Boundary) context.'
  ),
  flag(
    '.force-connection-to-primary-or-messaging-node',
    true,
    'Direct clients only to nodes that have the `PRIMARY` or `MESSAGING_ONLY` role in their context.'
  ),
  flag('.set-web-socket-allowed-origins', false, 'Restrict the origins that may open dashboard WebSockets.', {
    noEffect: 'The dashboard does not use WebSockets.'
  }),
  text('.web-socket-allowed-origins', '*', 'Origins that may open dashboard WebSockets.', {
    noEffect: 'The dashboard does not use WebSockets.'
  }),
  flag('.experimental.<feature>', null, 'Enable an experimental feature.', {
    noEffect: 'Myelin has no experimental feature with that name.'
  }),
  flag(
    '.experimental.allow-empty-domain',
    false,
    'Treat an empty `internal-domain` as "no domain" rather than as unset.'
  ),
  flag('.preview.persistent-streams', false, 'Enable the preview of persistent streams.', {
    noEffect: 'This feature needs no preview flag.'
  }),
  flag('.preview.event-transformation', false, 'Enable the preview of event transformations.', {
    noEffect: 'This feature needs no preview flag.'
  }),
  path(
    '.recoveryfile',
    'recovery.json',
    'Recovery file. If it exists at startup, its contents are used to update the node names and addresses in the cluster metadata.'
  ),
  int('internal.server.port', 8080, 'HTTP port to report when `server.port` is unknown.', {
    noEffect: 'server.port is always known.',
    ...PORT
  })
])
