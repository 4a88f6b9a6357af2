import type { Dependency } from '../../../src/kernel/di/dependency.js'
import { definePlugin, type Plugin } from '../../../src/kernel/index.js'

/** Creates a plugin that records its lifecycle calls. */
export function recorded<Injected extends Dependency>(
  name: string,
  events: string[],
  fields: Partial<Plugin<unknown, Injected>> = {}
): Plugin {
  const note = (step: string) => () => void events.push(`${step} ${name}`)
  return definePlugin({
    name,
    version: '1.0.0',
    kernel: '*',
    start: note('start'),
    stop: note('stop'),
    ...fields
  })
}

/** Options for a kernel that reads no files and writes no log. */
export const quiet = {
  argv: ['--spring.config.location=optional:none/'],
  env: {},
  cwd: '/',
  output: {
    write: (_text: string, done?: () => void) => {
      done?.()
      return true
    }
  }
}
