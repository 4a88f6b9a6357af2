import { choice, duration, flag, group, int, list, text } from '../property.js'

export const FRAMEWORK_PROPERTIES = group('HTTP server and framework', 'spring', [
  text('.application.name', 'Axon Server', 'Default of info.app.name.'),
  text('.datasource.url', null, 'Address of the control database.', {
    accepted: 'There is no relational control database.',
    sensitive: true
  }),
  text('.datasource.username', 'sa', 'User of the control database.', {
    accepted: 'There is no relational control database.'
  }),
  text('.datasource.password', '', 'Password of the control database.', {
    accepted: 'There is no relational control database.',
    sensitive: true
  }),
  flag('.h2.console.enabled', false, 'Console of the control database.', {
    accepted: 'There is no relational control database.'
  }),
  text('.h2.console.path', '/h2-console', 'Path of the console of the control database.', {
    accepted: 'There is no relational control database.'
  }),
  list('.profiles.active', null, 'Profiles: each adds axonserver-<profile>.properties and .yml.'),
  list('.profiles.include', null, 'Profiles that are active too, before those of spring.profiles.active.'),
  list('.profiles.default', 'default', 'Profiles that are active if no others are.'),
  list('.profiles.group.<profile>', null, 'Profiles that are active whenever this one is.'),
  list(
    '.config.location',
    null,
    'Files and directories to read instead of the working directory and ./config.'
  ),
  list('.config.additional-location', null, 'Files and directories to read after the usual ones.'),
  list(
    '.config.import',
    null,
    'Further files or directories to read. They override the file that imports them.'
  ),
  text(
    '.config.name',
    'axonserver',
    'Base name of configuration files. Only the command line can change it.'
  ),
  choice('.main.banner-mode', ['console', 'log', 'off'], 'console', 'Where the start banner goes.'),
  flag('springdoc.api-docs.enabled', true, 'Serve the OpenAPI document. The API browser needs it.'),
  flag('springdoc.swagger-ui.enabled', true, 'Serve the API browser.'),
  text('springdoc.swagger-ui.operationsSorter', 'alpha', 'Order of operations in the API browser.', {
    accepted: 'The API browser sorts by name.'
  }),
  text('springdoc.swagger-ui.tagsSorter', 'alpha', 'Order of groups in the API browser.', {
    accepted: 'The API browser sorts by name.'
  }),
  text('server.servlet.context-path', '', 'Prefix of all paths of the HTTP server.'),
  int(
    'server.tomcat.max-connections',
    8192,
    'HTTP connections that may be open at the same time; a further one replaces the oldest of the address that has most.',
    {
      min: 1
    }
  ),
  text(
    'server.address',
    null,
    'Address that the HTTP server binds to. For the other ports, see myelin.grpc.bind-address and myelin.cluster.bind-address.',
    { defaultText: 'all addresses' }
  ),
  duration('server.servlet.session.timeout', '30m', 'Time after which an unused dashboard login ends.', {
    unit: 's',
    aliases: ['server.session.timeout', '.session.timeout']
  }),
  flag(
    'server.servlet.session.cookie.secure',
    false,
    'Mark the session cookie as Secure also over plain HTTP, for a proxy that terminates TLS.'
  ),
  choice(
    'server.forward-headers-strategy',
    ['native', 'framework', 'none'],
    'none',
    'Whether X-Forwarded headers of a proxy in a private network are trusted (native and framework are the same).'
  )
])
