// Finds the add-ons by their directories, so that the core names none of them (ADR 72).
import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import type { PropertyDeclaration } from '../plugin.js'
import { type PluginPackageJson, readPluginPackageJson } from './package-file.js'

/** The directory of the core plugins. */
export const BUILT_IN_DIRECTORY = fileURLToPath(new URL('../../../plugins', import.meta.url))
export const ADD_ONS_DIRECTORY = join(BUILT_IN_DIRECTORY, 'add-ons')

/** An optional part of the product: a plugin, commands, or both. */
export interface AddOn extends Pick<PluginPackageJson, 'commands' | 'isDefault'> {
  readonly name: string
  readonly directory: string
}

/** A property of an add-on, which `plugin` names. */
export interface AddOnProperty extends PropertyDeclaration {
  readonly plugin: string
}

let addOns: readonly AddOn[] | undefined

/** Returns the add-ons of this installation, sorted by name. Runs none of their code. */
export function findAddOns(): readonly AddOn[] {
  addOns ??= (existsSync(ADD_ONS_DIRECTORY) ? readdirSync(ADD_ONS_DIRECTORY).sort() : [])
    .map(name => ({ name, directory: join(ADD_ONS_DIRECTORY, name) }))
    .filter(({ directory }) => existsSync(join(directory, 'package.json')))
    .map(found => ({ ...found, ...readPluginPackageJson(found.directory, found.name) }))
  return addOns
}

/**
 * Returns the properties of all add-ons, whether or not a node loads them, so that it can say what a setting needs in order to take effect.
 * Each add-on has the `config` of its manifest in `properties.js`, which imports nothing that runs.
 */
export async function loadAddOnProperties(): Promise<AddOnProperty[]> {
  const lists = findAddOns().map(async ({ name: plugin, directory }) => {
    const file = join(directory, 'properties.js')
    if (!existsSync(file)) return []
    const declarations = await importDefault<PropertyDeclaration[]>(file)
    return declarations.map(declaration => ({ ...declaration, plugin }))
  })
  return (await Promise.all(lists)).flat()
}

/** Imports the file that an add-on's `package.json` names for a command, and returns its default export. */
export function loadAddOnCommand({ directory, commands }: AddOn, name: string): Promise<unknown> {
  return importDefault(join(directory, commands.get(name)!))
}

async function importDefault<T>(file: string): Promise<T> {
  return (await import(pathToFileURL(file).href)).default
}
