import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type ActivationDeps, PluginState, PluginStates } from '../../src/activation/index.js'
import { inject, injectable } from '../../src/kernel/di/decorators.js'
import { all, Clock, ContextPlugin, type ServiceInstance, Settings } from '../../src/kernel/index.js'

/** What an activation needs from this node. The members are properties, so that they survive being spread into other options. */
@injectable()
export class ActivationServices implements ActivationDeps {
  readonly timeoutMs: number

  constructor(
    @inject(all(ContextPlugin)) readonly plugins: readonly ContextPlugin[],
    @inject(PluginStates) private readonly states: PluginStates,
    @inject(Settings) private readonly settings: Settings,
    @inject(Clock) readonly clock: Clock
  ) {
    this.timeoutMs = settings.number('myelin.interceptor.timeout')
  }

  readonly readSecret = async (name: string): Promise<string> => {
    const file = join(this.settings.string('myelin.secrets.directory')!, name)
    const content = await readFile(file, 'utf8').catch(({ code }: NodeJS.ErrnoException) => {
      throw new Error(`the secret ${name} cannot be read from ${file} (${code})`)
    })
    // Editors and `echo` add a line break.
    const secret = content.replace(/\r?\n$/, '')
    if (secret === '') throw new Error(`the secret ${name} in ${file} is empty`)
    return secret
  }

  readonly servicesFor = (plugin: ContextPlugin, context: string): ServiceInstance[] => [
    { token: PluginState, instance: this.states.open(plugin.manifest.name, context) }
  ]
}
