import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import {
  type ActivationDeps,
  type ActivationScope,
  PluginState,
  PluginStates,
  perContextOf
} from '../../src/activation/index.js'
import { inject, injectable } from '../../src/kernel/di/decorators.js'
import { all, Clock, ContextPlugin, type ServiceInstance, Settings } from '../../src/kernel/index.js'
import { Client, Clients } from '../../src/local-client/index.js'

/** What an activation needs from this node. The members are properties, so that they survive being spread into other options. */
@injectable()
export class ActivationServices implements ActivationDeps {
  readonly timeoutMs: number

  constructor(
    @inject(all(ContextPlugin)) readonly plugins: readonly ContextPlugin[],
    @inject(PluginStates) private readonly states: PluginStates,
    @inject(Clients) private readonly clients: Clients,
    @inject(Settings) private readonly settings: Settings,
    @inject(Clock) readonly clock: Clock
  ) {
    this.timeoutMs = settings.number('myelin.interceptor.timeout')
  }

  readonly readSecret = async (name: string): Promise<string> => {
    const file = join(this.settings.string('myelin.secrets.directory')!, name)
    const content = await readFile(file, 'utf8').catch(({ code }: NodeJS.ErrnoException) => {
      throw new Error(
        `the secret ${name} cannot be read from ${file} (${code}). Install that file, or configure another secret`
      )
    })
    // Editors and `echo` add a line break.
    const secret = content.replace(/\r?\n$/, '')
    if (secret === '') throw new Error(`the secret ${name} in ${file} is empty`)
    return secret
  }

  readonly servicesFor = (plugin: ContextPlugin, scope: ActivationScope): ServiceInstance[] => {
    const { name } = plugin.manifest
    const { roles = [] } = perContextOf(plugin)
    return [
      { token: Client, instance: this.clients.open({ ...scope, name, roles }) },
      { token: PluginState, instance: this.states.open(name, scope.context) }
    ]
  }
}
