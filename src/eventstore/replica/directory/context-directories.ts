import { basename, join, sep } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import {
  type FileSystem,
  parseSegmentFileName,
  STAGING_DIRECTORY,
  StorageIoError
} from '../../../storage/index.js'
import type { RenamedDirectory } from '../../core/event-store-options.js'
import { PRESERVED_DIRECTORY, PreservedState } from './preserved-state.js'
import { LABEL_FILE, type ReplicaLabel, readLabel } from './replica-label.js'

export interface ContextDirectoriesOptions {
  readonly fs: FileSystem
  /** Root directory of the event storage (axoniq.axonserver.event.storage). */
  readonly directory: string
  readonly suffix: string
  /** Absolute paths of files and directories that the server uses, or may later use, for other purposes. */
  readonly usedPaths: readonly string[]
}

/** Suffix of the event files in a backup, regardless of the suffix that the node is configured with. */
export const BACKUP_SUFFIX = '.events'

/** Subdirectory of a context's directory. To replace lost offloaded segments, operators copy event files from a backup into it. */
export const RESTORED_DIRECTORY = 'restored'

/** Subdirectory of a context's directory, in which a rejoining member used to keep its preserved store. No longer written. */
export const RETURNED_DIRECTORY = 'returned'

/** Appended to the path of a context's directory. A rejoining member keeps its store there until it has received some of the context. */
export const SET_ASIDE_SUFFIX = '.before.rejoin'

/** Parses the first token from the name of an event file that has `suffix` or `BACKUP_SUFFIX`. Returns undefined for any other name. */
export function parseEventFileName(name: string, suffix: string): number | undefined {
  return parseSegmentFileName(name, suffix) ?? parseSegmentFileName(name, BACKUP_SUFFIX)
}

/** Captures the context name and the generation. */
const DIRECTORY_NAME = /^(?:context\.)*?([^.]+)(?:\.(\d+))?(?:\.before\.rejoin)?$/

/** Returns the generation of a context directory: 1 for the first context with its name, 2 for `orders.2`, and so on. */
export function directoryGeneration(directory: string): number {
  return Number(DIRECTORY_NAME.exec(basename(directory))?.[2] ?? 1)
}

/** Returns the name of the context that an entry of the event storage belongs to, and which generation of that name it is. */
export function ownerOfDirectory(
  entry: string,
  renamed: readonly RenamedDirectory[] = []
): { readonly name: string | undefined; readonly generation: number } {
  const parse = (text: string) => ({
    name: DIRECTORY_NAME.exec(text)?.[1],
    generation: directoryGeneration(text)
  })
  const own = parse(entry)
  return renamed.find(({ directory }) => isDeepStrictEqual(parse(directory), own)) ?? own
}

/** Lists the existing directories of all contexts that have had this name, newest first. Each is followed by the store set aside for it. */
export async function listGenerations(
  { fs, directory }: Pick<ContextDirectoriesOptions, 'fs' | 'directory'>,
  context: string,
  renamed: readonly RenamedDirectory[] = []
): Promise<string[]> {
  const stems = [context, ...renamed.flatMap(one => (one.name === context ? one.directory : []))]
  const ownerOf = (entry: string) => ownerOfDirectory(entry, renamed)
  return (await fs.list(directory))
    .filter(entry => stems.some(stem => entry.includes(stem)) && ownerOf(entry).name === context)
    .sort((a, b) => ownerOf(b).generation - ownerOf(a).generation)
    .map(entry => join(directory, entry))
}

/** Returns the directory into which a context's backup is restored. The files stay there until the context is created. */
export function restoreTarget({ directory }: { readonly directory: string }, context: string): string {
  return join(directory, `${context}.from.backup`)
}

/**
 * Chooses the directory for a context's events. This is normally `<event storage>/<name>`, or `<event storage>/context.<name>` if that path
 * is used for something else. The fallback cannot collide with another context, because context names contain no dots. Existing event files
 * take precedence, so a context keeps its directory when the configuration changes.
 */
export class ContextDirectories {
  constructor(private readonly options: ContextDirectoriesOptions) {}

  /** Returns the path for a `ContextDefinition.directory`. */
  async resolve(name: string): Promise<string> {
    return (await this.inspect(name)).directory
  }

  /**
   * Like `resolve`, but also describes the contents. `hasOtherFiles` is set if the directory holds anything other than segments and the
   * replica label. It is rarely set, so startup can usually skip the checks for leftover files.
   */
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
    // A replica label proves that this directory is the one in use. Skipping the fallback directory saves one stat per context.
    if (names.includes(LABEL_FILE)) return found(own, names)
    if (await fs.exists(other)) return found(other, await fs.list(other))
    return (await this.#isAvailable(own, names)) ? found(own, names) : found(other, [])
  }

  /**
   * Reads the replica label of each directory whose name passes `filter`. `isPreserved` is set if the directory holds a preserved store.
   * I/O errors are passed to `onUnreadable` with the directory name. Without that callback, an I/O error rejects the promise.
   */
  async readLabels(
    filter: (name: string) => boolean = () => true,
    onUnreadable?: (name: string, error: StorageIoError) => void
  ): Promise<(ReplicaLabel & { readonly isPreserved: boolean })[]> {
    const { fs } = this.options
    const labels = []
    for (const name of await fs.list(this.options.directory)) {
      const directory = join(this.options.directory, name)
      if (!filter(name) || !DIRECTORY_NAME.test(name)) continue
      try {
        const label = (await fs.exists(join(directory, LABEL_FILE))) && (await readLabel({ fs, directory }))
        if (label)
          labels.push({ ...label, isPreserved: await new PreservedState({ fs, directory }).isComplete() })
      } catch (error) {
        if (onUnreadable === undefined || !(error instanceof StorageIoError)) throw error
        onUnreadable(name, error)
      }
    }
    return labels
  }

  async holdsEvents(path: string): Promise<boolean> {
    return (await this.options.fs.list(path)).some(name => this.#isSegment(name))
  }

  /** A directory that holds events is always available to its context, because older releases let contexts use shared directories. */
  async #isAvailable(path: string, names: readonly string[]): Promise<boolean> {
    const { fs } = this.options
    const isOfReplica = (name: string) =>
      this.#isSegment(name) ||
      STAGING_DIRECTORY.test(name) ||
      [PRESERVED_DIRECTORY, RETURNED_DIRECTORY].includes(name)
    if (names.some(isOfReplica)) return true
    if (names.length > 0 || this.#isUsed(path)) return false
    return !(await fs.exists(path)) || fs.isDirectory(path)
  }

  /** Compares case-insensitively, as some file systems do. */
  #isUsed(path: string): boolean {
    const candidate = path.toLowerCase()
    return this.options.usedPaths.some(path => {
      const used = path.toLowerCase()
      return used === candidate || used.startsWith(candidate + sep)
    })
  }

  #isSegment(name: string): boolean {
    return parseSegmentFileName(name, this.options.suffix) !== undefined
  }
}
