import { dirname } from 'node:path'
import type { PropertyIndex } from '../property-index.js'
import { resolveList } from '../resolved-values.js'
import { createConfigFileReader, type FileSource } from './files.js'
import { type ConfigurationLocation, resolveLocations } from './locations.js'
import { matchesProfiles } from './profiles.js'
import type { ConfigurationSource } from './source.js'

export interface DocumentSearchOptions {
  readonly locations: readonly ConfigurationLocation[]
  /** The name of the files to read from a directory, without extension. */
  readonly baseName: string
  /** The sources other than files. */
  readonly nonFileSources: readonly ConfigurationSource[]
  readonly index: PropertyIndex
  readonly env: NodeJS.ProcessEnv
  readonly cwd: string
}

const IMPORT = 'spring.config.import'

/**
 * Reads the active documents in order of increasing precedence, each followed by its imports. Each location is imported only once, so
 * import cycles are harmless. If `profiles` is undefined (not yet known), documents that have a profile condition are skipped.
 */
export function readDocuments(
  search: DocumentSearchOptions,
  profiles: readonly string[] | undefined
): FileSource[] {
  const { baseName, nonFileSources, index, env, cwd } = search
  const documents: FileSource[] = []
  const seen = new Set<string>()

  const read = (locations: readonly ConfigurationLocation[]): void => {
    const reader = createConfigFileReader(locations, baseName, cwd, index)
    const found = [...reader.base(), ...(profiles ?? []).flatMap(profile => reader.forProfile(profile))]
    for (const document of found.filter(({ profiles: condition }) => matchesProfiles(condition, profiles))) {
      seen.add(document.path)
      documents.push(document)
      readImports(document, dirname(document.path))
    }
  }

  const readImports = ({ matched }: ConfigurationSource, directory: string): void => {
    const entry = matched.find(({ match }) => match.name === IMPORT)
    if (entry === undefined) return
    const written = resolveList([...documents, ...nonFileSources], IMPORT, index, env, entry)
    for (const location of resolveLocations(written, `${IMPORT} (${entry.where})`, cwd, directory)) {
      if (seen.has(location.path)) continue
      seen.add(location.path)
      read([location])
    }
  }

  read(search.locations)
  for (const source of nonFileSources) readImports(source, cwd)
  return documents
}
