import { basename, join, sep } from 'node:path'
import { type FileSystem, parseSegmentFileName, StorageIoError } from '../../storage/index.js'
import { PRESERVED, PreservedFolder } from './preserved/preserved-folder.js'
import { LABEL_FILE, type ReplicaLabel, readLabel } from './removal/replica-label.js'
import { isIncoming, RETURNED } from './transfer/segment-install.js'

export interface ContextDirectoriesOptions {
  readonly fs: FileSystem
  /** axoniq.axonserver.event.storage */
  readonly directory: string
  readonly suffix: string
  /** Absolute paths of files and directories that the server uses for other things, or may use later. */
  readonly usedPaths: readonly string[]
}

/** The name of the context, and its generation. */
const DIRECTORY_NAME = /^(?:context\.)*?([^.]+)(?:\.(\d+))?$/

/** How many contexts of its name there had been when this directory was created, including its own. */
export function generationOf(directory: string): number {
  return Number(DIRECTORY_NAME.exec(basename(directory))?.[2] ?? 1)
}

/**
 * Chooses the directory for the events of a context: `<event storage>/<its directory>`. If this path is used for something else, it is
 * `<event storage>/context.<its directory>`. No other context can have that path, because names of contexts have no dot. Existing event
 * files are found again, so a context keeps its directory when the properties change.
 */
export class ContextDirectories {
  constructor(private readonly options: ContextDirectoriesOptions) {}

  async of(name: string): Promise<string> {
    return (await this.inspect(name)).directory
  }

  /** `hasOtherFiles`: the directory holds more than segments. Most do not, which saves a start the search for each kind of leftover. */
  async inspect(
    name: string
  ): Promise<{ readonly directory: string; readonly isEmpty: boolean; readonly hasOtherFiles: boolean }> {
    const { fs, directory } = this.options
    const own = join(directory, name)
    const other = join(directory, `context.${name}`)
    const found = (path: string, names: readonly string[]) => ({
      directory: path,
      isEmpty: names.length === 0,
      hasOtherFiles: !names.every(file => this.#isSegment(file) || file === LABEL_FILE)
    })
    const names = await fs.list(own)
    // A label shows that a replica was created here, so the fallback directory is not in use. This saves each context a stat.
    if (names.includes(LABEL_FILE)) return found(own, names)
    if (await fs.exists(other)) return found(other, await fs.list(other))
    return (await this.#isFree(own, names)) ? found(own, names) : found(other, [])
  }

  /** The existing directories of all contexts that have had this name, the newest first. */
  async allOf(context: string): Promise<string[]> {
    const { fs, directory } = this.options
    return (await fs.list(directory))
      .filter(name => name.includes(context) && DIRECTORY_NAME.exec(name)?.[1] === context)
      .sort((a, b) => generationOf(b) - generationOf(a))
      .map(name => join(directory, name))
  }

  /**
   * Reads the labels of the directories whose names are wanted. `isPreserved`: the directory holds a preserved store. An I/O error in one
   * of them rejects, unless `onUnreadable` is given, which gets the name of that directory.
   */
  async labels(
    isWanted: (name: string) => boolean = () => true,
    onUnreadable?: (name: string, error: StorageIoError) => void
  ): Promise<(ReplicaLabel & { readonly isPreserved: boolean })[]> {
    const { fs } = this.options
    const labels = []
    for (const name of await fs.list(this.options.directory)) {
      const directory = join(this.options.directory, name)
      if (!isWanted(name) || !DIRECTORY_NAME.test(name)) continue
      try {
        const label = (await fs.exists(join(directory, LABEL_FILE))) && (await readLabel({ fs, directory }))
        if (label)
          labels.push({ ...label, isPreserved: await new PreservedFolder({ fs, directory }).isComplete() })
      } catch (error) {
        if (onUnreadable === undefined || !(error instanceof StorageIoError)) throw error
        onUnreadable(name, error)
      }
    }
    return labels
  }

  /** Where a context from a backup waits until it is created. */
  restored(context: string): string {
    return join(this.options.directory, `${context}.from.backup`)
  }

  async holdsEvents(place: string): Promise<boolean> {
    return (await this.options.fs.list(place)).some(name => this.#isSegment(name))
  }

  /** A directory with events counts as free: older versions put contexts into directories that the server also used for other things. */
  async #isFree(place: string, names: readonly string[]): Promise<boolean> {
    const { fs } = this.options
    if (
      names.some(
        name => this.#isSegment(name) || isIncoming(name) || [PRESERVED, RETURNED, LABEL_FILE].includes(name)
      )
    )
      return true
    if (names.length > 0 || this.#isUsed(place)) return false
    return !(await fs.exists(place)) || fs.isDirectory(place)
  }

  /** Ignores upper and lower case, as some file systems do. */
  #isUsed(place: string): boolean {
    const wanted = place.toLowerCase()
    return this.options.usedPaths.some(path => {
      const used = path.toLowerCase()
      return used === wanted || used.startsWith(wanted + sep)
    })
  }

  #isSegment(name: string): boolean {
    return parseSegmentFileName(name, this.options.suffix) !== undefined
  }
}
