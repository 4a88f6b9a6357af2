import { PluginAdministration, PluginHost } from '../../../../src/activation/index.js'
import { ContextConfig, type PerContext } from '../../../../src/activation/per-context.js'
import { pluginFeature } from '../../../../src/eventstore/index.js'
import { declaredSettings } from '../../../../src/kernel/config/declared-settings.js'
import { type ContextPlugin, Scheduler } from '../../../../src/kernel/index.js'
import { Interception, InterceptorStats } from '../../../../src/wire/index.js'
import { between } from '../../world/randoms.js'
import type { Server } from '../machines/server.js'

export const STAMP_PLUGIN = 'stamp'
const TIMEOUT_MS = 2000
const CONFIG = [{ name: 'stamp', type: 'string', default: null, doc: '' }] as const

/** Returns the stamp in an intercepted message. */
export function stampIn(message: Buffer): string | undefined {
  return /<stamp-\d+>/.exec(message.toString('latin1'))?.[0]
}

/** What the `interceptors` and `context-plugins` plugins add to a server, with one plugin that slowly stamps each write. */
export class ServerPlugins {
  readonly interception: Interception
  readonly host: PluginHost
  readonly administration: PluginAdministration

  constructor(private readonly server: Server) {
    const { cluster, machine, process } = server
    const { clock } = process
    const { log } = machine
    const stats = new InterceptorStats(clock, log)
    this.interception = new Interception([], {
      messageBytesMax: 1024 * 1024,
      timeoutMs: TIMEOUT_MS,
      clock,
      scheduler: new Scheduler(clock),
      idleMs: () => clock.monotonicMs(),
      stats
    })
    const plugins: ContextPlugin[] = []
    const install = () => machine.lacksPlugin || plugins.length > 0 || plugins.push(this.#createPlugin())
    install()
    // Installing the plugin stands for a restart with it, which would interfere with the operator's other work.
    clock.every(500, install)
    const deps = {
      cluster,
      plugins,
      readSecret: async () => '',
      servicesFor: () => [],
      timeoutMs: TIMEOUT_MS,
      clock
    }
    this.host = new PluginHost({ ...deps, interception: this.interception, log, loaded: [] })
    this.administration = new PluginAdministration({ ...deps, host: this.host })
  }

  start(): void {
    const { cluster, eventStore, machine } = this.server
    cluster.onPluginsChanged((context, plugins) => {
      const store = eventStore.find(context)
      // While a state from a peer is being opened, the store still shows the old one.
      if (store?.feature(pluginFeature).plugins === plugins)
        machine.world.stamps.applied(context.contextId, plugins, store.lastToken())
    })
    this.host.start()
  }

  #createPlugin(): ContextPlugin {
    const { machine, process } = this.server
    const { random } = machine.world
    const delay = () =>
      new Promise<void>(resolve => process.later(random.chance(0.5) ? between(random, 0, 400) : 0, resolve))
    const perContext: PerContext<typeof ContextConfig> = {
      config: CONFIG,
      async intercept(config) {
        await delay()
        return {
          async append(events) {
            await delay()
            for (const event of events) event.setMetaData('stamp', config.string('stamp'))
          }
        }
      }
    }
    return {
      manifest: { name: STAMP_PLUGIN, version: '1.0.0', perContext },
      log: machine.log,
      configure: values => declaredSettings(CONFIG, values, '/'),
      inject: services => services.find(({ token }) => token === ContextConfig)!.instance
    }
  }
}
