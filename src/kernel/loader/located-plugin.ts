import type { Plugin } from '../plugin.js'

/** A plugin that was found but not yet loaded. */
export interface LocatedPlugin {
  /** The entry in `myelin.plugins`. */
  readonly specifier: string
  readonly origin: string
  readonly directory: string
  /** The file to import. */
  readonly file: string
  readonly isBuiltIn: boolean
}

/** A plugin that has been imported and whose manifest is valid. */
export interface LoadedPlugin {
  readonly plugin: Plugin
  readonly origin: string
}
