import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { readBeforePlugins, type Surroundings } from '../configure.js'
import { readProduct } from '../product.js'
import { locatePlugin } from './locate-plugin.js'
import { readPackageFile } from './package-file.js'
import { checkPeers } from './peer-check.js'
import { readPluginList } from './plugin-list.js'
import { placesOf } from './select-plugins.js'

/** An entry of `myelin.commands` in a plugin's `package.json`. */
export interface CommandFile {
  readonly name: string
  /** The entry in `myelin.plugins`. */
  readonly plugin: string
  /** Imports the file and resolves with its default export. */
  load(): Promise<unknown>
}

/** Lists the CLI commands declared by the packages and directories in `myelin.plugins`, without running any plugin code. */
export function findCommandFiles(surroundings: Surroundings): CommandFile[] {
  const { settings } = readBeforePlugins(surroundings)
  const places = placesOf(settings, surroundings.cwd)
  return readPluginList(settings.list('myelin.plugins')).entries.flatMap(plugin => {
    const located = locatePlugin(plugin, places)
    // A package.json next to a single-file plugin belongs to some other project.
    if (located.origin !== located.directory) return []
    return [...readPackageFile(located.directory, plugin).commands].map(([name, file]) => ({
      name,
      plugin,
      async load() {
        checkPeers(located, readProduct())
        return (await import(pathToFileURL(resolve(located.directory, file)).href)).default
      }
    }))
  })
}
