/** The text of a kernel error. `message` says what happened and `remedy` what to do; both may contain `{name}` placeholders. */
export interface KernelErrorDescription {
  readonly title: string
  readonly message: string
  readonly remedy: string
}

/** All errors that can occur during startup or shutdown. The meaning of a code never changes. */
export const KERNEL_ERRORS = {
  KERNEL_CONFIGURATION: {
    title: 'The configuration is invalid',
    message: '{problems}',
    remedy: 'Fix the configuration, then verify it with: myelin config check'
  },
  KERNEL_PLUGIN_NOT_FOUND: {
    title: 'A plugin was not found',
    message: 'Plugin {plugin} was not found. Searched: {locations}.',
    remedy:
      "Check the plugin's name in myelin.plugins, install the package in the working directory, or add the plugin's parent directory to myelin.plugin-path."
  },
  KERNEL_PLUGIN_EMPTY: {
    title: 'The entry file of a plugin is missing',
    message: 'Plugin {plugin} has no code to load: {file} does not exist.',
    remedy:
      'Set the entry file in the plugin\'s package.json with "myelin": { "plugin": "./index.js" }, or build the plugin first.'
  },
  KERNEL_PLUGIN_PACKAGE: {
    title: 'The package.json of a plugin is invalid',
    message: 'The package.json of plugin {plugin} is invalid: {reason} ({file}).',
    remedy: 'Fix the file or reinstall the plugin.'
  },
  KERNEL_PLUGIN_FETCHES_MYELIN: {
    title: 'A plugin would install a package named myelin from a registry',
    message:
      'The package.json of plugin {plugin} makes npm fetch "myelin" from a registry, where Myelin is not published ({directory}).',
    remedy:
      'Move the range of myelin to "engines", list myelin only as a development dependency, and delete any copy that npm has fetched.'
  },
  KERNEL_PLUGIN_PEER_MISSING: {
    title: 'A peer dependency of a plugin is missing',
    message: 'Plugin {plugin} requires the package {peer}, which cannot be resolved from {directory}.',
    remedy: 'Install the package in that directory: npm install {peer}'
  },
  KERNEL_PLUGIN_SYNTAX: {
    title: 'A plugin has a syntax error',
    message: 'The code of plugin {plugin} cannot be parsed or linked: {reason} ({file}).',
    remedy:
      'Fix the code, or remove the plugin from myelin.plugins. To find the line, run: node --check {file}'
  },
  KERNEL_PLUGIN_IMPORT: {
    title: 'A plugin failed to load',
    message: 'Plugin {plugin} failed to load from {file}: {reason}.',
    remedy:
      'Fix the plugin or remove it from myelin.plugins. To see the stack trace, run "myelin start --explain". A plugin should do its work in start(), not at import time.'
  },
  KERNEL_PLUGIN_EXPORT: {
    title: 'A plugin has no default export',
    message: 'Plugin {plugin} has no default export ({file}).',
    remedy: 'Add export default definePlugin({ ... }), or in CommonJS, module.exports = definePlugin({ ... })'
  },
  KERNEL_PLUGIN_MANIFEST: {
    title: 'The manifest of a plugin is invalid',
    message: 'The manifest of plugin {plugin} is invalid: {problems} ({file}).',
    remedy: 'Fix the object that the plugin exports; docs/plugins.md lists its fields.'
  },
  KERNEL_PLUGIN_VERSION: {
    title: 'A plugin was built for a different version of Myelin',
    message: 'Plugin {plugin} was built for Myelin {range}, but this is Myelin {version}.',
    remedy: 'Install a release of the plugin that is compatible with this version of Myelin.'
  },
  KERNEL_PLUGIN_DUPLICATE: {
    title: 'Two plugins have the same name',
    message: 'Two plugins are named {plugin}: {first} and {second}.',
    remedy: 'Remove one of the two plugins from myelin.plugins.'
  },
  KERNEL_PLUGIN_CYCLE: {
    title: 'Plugins have a circular dependency',
    message: 'The plugins have a circular dependency: {cycle} ({reasons}).',
    remedy: 'Remove one of these plugins from myelin.plugins, or wrap one of these dependencies in lazy().'
  },
  KERNEL_DEPENDENCY_INVALID: {
    title: 'A plugin declares an invalid dependency or binding',
    message: 'Plugin {plugin} has an error in {where}: {problem}.',
    remedy: '{remedy}.'
  },
  KERNEL_SERVICE_VERSION: {
    title: 'A plugin was built for a different version of a service',
    message: 'Plugin {plugin} was built for {service}, but this server has {available}.',
    remedy: 'Install a release of the plugin that was built for {available}.'
  },
  KERNEL_SERVICE_MISSING: {
    title: 'A plugin requires a service that no plugin provides',
    message: 'Plugin {plugin} requires the service {service}, but no loaded plugin provides it.',
    remedy: 'Add a plugin that provides the service to myelin.plugins.'
  },
  KERNEL_SERVICE_AMBIGUOUS: {
    title: 'Several plugins provide the same service',
    message: 'The service {service} is provided by {plugins}.',
    remedy: 'Choose one provider, for example: myelin.services.{service}={first}'
  },
  KERNEL_SERVICE_CHOICE: {
    title: 'The plugin selected for a service does not provide it',
    message:
      'myelin.services.{service} is set to {plugin}, which does not provide that service. It is provided by {plugins}.',
    remedy: 'Fix the property, or add the plugin to myelin.plugins.'
  },
  KERNEL_SERVICE_RESERVED: {
    title: 'A plugin provides a service that is reserved for the kernel',
    message: 'Plugin {plugin} provides the service {service}, which is reserved for the kernel.',
    remedy: "Remove that binding from the plugin's services."
  },
  KERNEL_SERVICE_BOUND_TWICE: {
    title: 'A plugin provides a service twice',
    message: 'Plugin {plugin} provides the service {service} twice.',
    remedy: 'Remove one of the bindings. For several instances, contribute to an extension point.'
  },
  KERNEL_SERVICE_UNKNOWN: {
    title: 'A test or tool asked the kernel for a service that no plugin provides',
    message: 'No plugin provides the service {service}.',
    remedy: 'Load a plugin that provides it, or resolve optional({service}).'
  },
  KERNEL_SERVICE_CIRCULAR: {
    title: 'Services have a circular dependency',
    message: 'A service of plugin {plugin} depends on itself: {cycle}.',
    remedy: 'Wrap one of these dependencies in lazy(), and call it only after the service has been created.'
  },
  KERNEL_SERVICE_FAILED: {
    title: 'A plugin failed to create a service',
    message: 'Plugin {plugin} failed to create {service}: {reason}.',
    remedy: 'Fix the cause and start the server again. To see the stack trace, run: myelin start --explain'
  },
  KERNEL_PROPERTY_CLASH: {
    title: 'A property has two owners',
    message: 'The property {property} of plugin {plugin} already belongs to {owner}.',
    remedy: 'Give the property a unique name, for example by prefixing it with the name of the plugin.'
  },
  KERNEL_START_FAILED: {
    title: 'A plugin failed to start',
    message: 'Plugin {plugin} failed to start: {reason}.',
    remedy: 'Fix the cause and start the server again. Plugins that had already started have been stopped.'
  },
  KERNEL_START_TIMEOUT: {
    title: 'A plugin timed out while starting',
    message: 'Plugin {plugin} did not start within {seconds} seconds.',
    remedy: 'Find out what the plugin was waiting for. A plugin that needs more time can set startDeadlineMs.'
  },
  KERNEL_START_CANCELLED: {
    title: 'Startup was cancelled',
    message: 'Startup was cancelled at plugin {plugin}.',
    remedy:
      'No action is needed: the server was asked to stop. Plugins that had already started have been stopped.'
  },
  KERNEL_STOP_FAILED: {
    title: 'A plugin failed to stop',
    message: 'Plugin {plugin} failed to stop: {reason}.',
    remedy: 'Check whether the plugin lost data. The other plugins were still stopped.'
  },
  KERNEL_STOP_TIMEOUT: {
    title: 'A plugin timed out while stopping',
    message: 'Plugin {plugin} did not stop within {seconds} seconds.',
    remedy: 'A plugin that needs more time can set stopDeadlineMs. The other plugins were still stopped.'
  }
} as const satisfies Record<string, KernelErrorDescription>

export type KernelErrorCode = keyof typeof KERNEL_ERRORS
