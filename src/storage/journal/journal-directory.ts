import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import type { Settings } from '../../kernel/index.js'

const PROPERTY = 'myelin.journal.directory'
const INHERITED = 'axoniq.axonserver.replication.log-storage-folder'
/** Cannot collide with a context name, because those start with a letter. */
const DEFAULT_NAME = '_journal'
const JOURNAL_FILE = /^(identity|\d{10}\.journal)$/

/**
 * Returns the journal directory. Unless a property overrides it, the journal is stored next to the state store, so that one volume or
 * backup covers both. A node that already has the legacy default directory, `./log`, keeps using it. Throws if both directories contain a
 * journal.
 */
export function resolveJournalDirectory(settings: Settings): string {
  const legacy = settings.string(PROPERTY)!
  if (settings.isSet(PROPERTY) || settings.isSet(INHERITED)) return legacy
  const preferred = join(settings.string('axoniq.axonserver.controldb-path')!, DEFAULT_NAME)
  const [legacyNames, preferredNames] = [listIfExists(legacy), listIfExists(preferred)]
  if (!holdsJournal(preferredNames)) return legacyNames === undefined ? preferred : legacy
  if (!holdsJournal(legacyNames)) return preferred
  throw new Error(
    `Both ${legacy} and ${preferred} contain a journal, but this node can use only one. Set ${PROPERTY} to the correct directory, or move the unwanted journal elsewhere`
  )
}

/** Returns the entries of a directory, or undefined if it does not exist. */
function listIfExists(directory: string): readonly string[] | undefined {
  try {
    return readdirSync(directory)
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code === 'ENOENT' || code === 'ENOTDIR') return undefined
    throw error
  }
}

function holdsJournal(names: readonly string[] | undefined): boolean {
  return names?.some(name => JOURNAL_FILE.test(name)) ?? false
}
