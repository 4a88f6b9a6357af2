import { choice, dataSize, duration, flag, group, int, list, path, text } from '../property.js'

export const FRAMEWORK_PROPERTIES = group('HTTP server and Spring settings', 'spring', [
  text('.application.name', 'Axon Server', 'Default value of `info.app.name`.'),
  text('.datasource.url', null, 'JDBC URL of the control database.', {
    noEffect: 'There is no relational control database.',
    sensitive: true
  }),
  text('.datasource.username', 'sa', 'User name for the control database.', {
    noEffect: 'There is no relational control database.'
  }),
  text('.datasource.password', '', 'Password for the control database.', {
    noEffect: 'There is no relational control database.',
    sensitive: true
  }),
  flag('.h2.console.enabled', false, 'Enable the H2 console of the control database.', {
    noEffect: 'There is no relational control database.'
  }),
  text('.h2.console.path', '/h2-console', 'URL path of the H2 console.', {
    noEffect: 'There is no relational control database.'
  }),
  list(
    '.profiles.active',
    null,
    'Active profiles. Each one also loads `axonserver-<profile>.properties` and `axonserver-<profile>.yml`.'
  ),
  list('.profiles.include', null, 'Additional profiles, activated before those in `spring.profiles.active`.'),
  list('.profiles.default', 'default', 'Profiles to activate if no others are active.'),
  list('.profiles.group.<profile>', null, 'Profiles to activate together with `<profile>`.'),
  list(
    '.config.location',
    null,
    'Files and directories to read instead of the working directory and `./config`.'
  ),
  list('.config.additional-location', null, 'Files and directories to read after the default locations.'),
  list(
    '.config.import',
    null,
    'Additional files or directories to read. Imported properties override those of the importing file.'
  ),
  text(
    '.config.name',
    'axonserver',
    'Base name of the configuration files. Can be changed only on the command line.'
  ),
  choice('.main.banner-mode', ['console', 'log', 'off'], 'console', 'Where to print the startup banner.'),
  flag('springdoc.api-docs.enabled', true, 'Serve the OpenAPI document, which Swagger UI requires.'),
  flag('springdoc.swagger-ui.enabled', true, 'Serve Swagger UI.'),
  text('springdoc.swagger-ui.operationsSorter', 'alpha', 'Sort order of operations in Swagger UI.', {
    noEffect: 'Swagger UI always sorts by name.'
  }),
  text('springdoc.swagger-ui.tagsSorter', 'alpha', 'Sort order of tags in Swagger UI.', {
    noEffect: 'Swagger UI always sorts by name.'
  }),
  text('server.servlet.context-path', '', 'Prefix for all HTTP paths.'),
  int(
    'server.tomcat.max-connections',
    8192,
    'Maximum number of open HTTP connections. At the limit, a new connection replaces the oldest one from the address that has the most connections.',
    {
      min: 1
    }
  ),
  text(
    'server.address',
    null,
    'Address that the HTTP server binds to. For the other ports, see `myelin.grpc.bind-address` and `myelin.cluster.bind-address`.',
    { inherits: 'myelin.bind-address' }
  ),
  duration('server.servlet.session.timeout', '30m', 'Idle time after which a dashboard session expires.', {
    unit: 's',
    aliases: ['server.session.timeout', '.session.timeout']
  }),
  flag(
    'server.servlet.session.cookie.secure',
    false,
    'Mark the session cookie as `Secure` even over plain HTTP, for use behind a proxy that terminates TLS.'
  ),
  choice(
    'server.forward-headers-strategy',
    ['native', 'framework', 'none'],
    'none',
    'Whether to trust `X-Forwarded-*` headers from the proxies in `server.tomcat.remoteip.internal-proxies`. `native` and `framework` are equivalent.'
  ),
  text(
    'server.tomcat.remoteip.internal-proxies',
    null,
    'Proxies whose `X-Forwarded-*` headers are trusted: IP addresses and CIDR ranges separated by commas, or one regular expression. If no proxies are listed, `X-Forwarded-For` is ignored, and the scheme and host are accepted from any private address.',
    { aliases: ['server.tomcat.internal-proxies'] }
  ),
  text(
    'server.tomcat.remoteip.trusted-proxies',
    null,
    'Additional trusted proxies, in the same format as `server.tomcat.remoteip.internal-proxies`.'
  )
])

const NO_UPLOADS = { noEffect: 'Myelin does not support uploading plugins.' }

export const PLUGIN_PROPERTIES = group('Plugins', 'axoniq.axonserver', [
  flag(
    '.plugins-enabled',
    true,
    'Whether this node serves `/v1/plugins`, and so the commands that manage plugins. Active plugins keep running regardless.'
  ),
  path('.plugin-package-directory', 'plugins/bundles', 'Directory for uploaded plugins.', NO_UPLOADS),
  path('.plugin-cache-directory', 'plugins/cache', 'Cache directory for plugins.', {
    noEffect: 'Myelin has no plugin cache.'
  }),
  choice('.plugin-clean-policy', ['none', 'onFirstInit'], 'onFirstInit', 'When to clear the plugin cache.', {
    noEffect: 'Myelin has no plugin cache.'
  }),
  dataSize('spring.servlet.multipart.max-file-size', '25MB', 'Maximum size of an uploaded file.', {
    min: 0,
    ...NO_UPLOADS
  }),
  dataSize('spring.servlet.multipart.max-request-size', '25MB', 'Maximum size of an upload request.', {
    min: 0,
    ...NO_UPLOADS
  })
])

const PATTERN = { noEffect: 'The line layout is fixed; set logging.format=json for structured output.' }

export const LOGGING_PROPERTIES = group('Logging', 'logging', [
  choice(
    '.level.<logger>',
    ['TRACE', 'DEBUG', 'INFO', 'WARN', 'ERROR', 'FATAL', 'OFF'],
    null,
    'Minimum level to log for a logger and its descendants. Use `root` for all loggers.',
    { defaultText: '`WARN` for `root`, `INFO` for `io.axoniq.axonserver` and `AUDIT`' }
  ),
  path('.file.name', null, 'Log file to write in addition to standard output. It is rotated by size.', {
    aliases: ['.file']
  }),
  path('.file.path', null, 'Directory in which to write `spring.log` if `logging.file.name` is not set.', {
    aliases: ['.path']
  }),
  dataSize('.file.max-size', '10MB', 'Size at which the log file is rotated.', {
    min: 1,
    aliases: ['.logback.rollingpolicy.max-file-size']
  }),
  int('.file.max-history', 7, 'Number of rotated log files to retain.', {
    min: 0,
    max: 1000,
    aliases: ['.logback.rollingpolicy.max-history']
  }),
  path('.config', null, 'Logback configuration file. Myelin reads only the log file names from it.'),
  text('.pattern.console', null, 'Layout of log lines on standard output.', PATTERN),
  text('.pattern.file', null, 'Layout of log lines in the log file.', PATTERN),
  choice('.format', ['text', 'json'], 'text', 'Log format: human-readable text, or one JSON object per line.')
])
