import { join, sep } from 'node:path'
import { type FileSystem, parseSegmentFileName } from '../storage/index.js'
import { PRESERVED } from './preserved/preserved-folder.js'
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
  async inspect(name: string): Promise<{ readonly directory: string; readonly hasOtherFiles: boolean }> {
    const { fs, directory } = this.options
    const own = join(directory, name)
    const other = join(directory, `context.${name}`)
    const found = (path: string, names: readonly string[]) => ({
      directory: path,
      hasOtherFiles: !names.every(file => this.#isSegment(file))
    })
    if (await fs.exists(other)) return found(other, await fs.list(other))
    const names = await fs.list(own)
    return (await this.#isFree(own, names)) ? found(own, names) : found(other, [])
  }

  /** The existing directories of all contexts that have had this name, the newest first. */
  async allOf(context: string): Promise<string[]> {
    const { fs, directory } = this.options
    return (await fs.list(directory))
      .map(name => ({ name, parts: DIRECTORY_NAME.exec(name) ?? [] }))
      .filter(({ parts }) => parts[1] === context)
      .sort((a, b) => Number(b.parts[2] ?? 1) - Number(a.parts[2] ?? 1))
      .map(({ name }) => join(directory, name))
  }

  /** Where a context from a backup waits until it is created. */
  restored(context: string): string {
    return join(this.options.directory, `${context}.from.backup`)
  }

  async holdsEvents(place: string): Promise<boolean> {
    return (await this.options.fs.list(place)).some(name => this.#isSegment(name))
  }

  /** Can be repeated after a crash. It replaces no file, because a start in between may have begun an empty one of the same name. */
  async moveEvents(from: string, to: string): Promise<void> {
    const { fs } = this.options
    const moved = new Set(await fs.list(to))
    const names = (await fs.list(from)).filter(name => this.#isSegment(name) && !moved.has(name))
    if (names.length === 0) return
    await fs.createDirectory(to)
    for (const name of names) await fs.rename(join(from, name), join(to, name))
    await fs.syncDirectory(to)
    await fs.syncDirectory(from)
  }

  /** A directory with events counts as free: older versions put contexts into directories that the server also used for other things. */
  async #isFree(place: string, names: readonly string[]): Promise<boolean> {
    const { fs } = this.options
    if (
      names.some(name => this.#isSegment(name) || isIncoming(name) || name === PRESERVED || name === RETURNED)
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
