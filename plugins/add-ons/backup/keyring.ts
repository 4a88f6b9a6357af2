import { join } from 'node:path'
import { reasonOf } from '../../../src/kernel/index.js'
import type { BackupSettings } from './properties.js'
import { BackupKey, type Keyring } from './repository/sealing.js'

type ReadFile = (path: string) => Buffer

const SECRET_REFERENCE = /^secret:(\w[\w.-]*)$/
/** A key is not stretched, so it must be random. This is the length of 24 random bytes in base64. */
const KEY_CHARACTERS_MIN = 32

/** Reads the backup keys that the properties name. Throws, without quoting a key, if one is missing or too short. */
export function loadKeyring(settings: BackupSettings, readFile: ReadFile): Keyring {
  const load = (property: string, value: string) => {
    const [, name] = SECRET_REFERENCE.exec(value) ?? []
    const path = name && join(settings.string('myelin.secrets.directory')!, name)
    // A variable that is filled from a file ends with a line break. The key must be the same in the list of former keys, which is trimmed.
    const secret = path ? readSecret(readFile, path, property) : value.trim()
    if (secret.length >= KEY_CHARACTERS_MIN) return new BackupKey(secret)
    throw new Error(
      `${property} must be secret:FILE or a key, and a key must have at least ${KEY_CHARACTERS_MIN} characters. Create one with: openssl rand -base64 32`
    )
  }
  const key = settings.string('myelin.backup.key')
  const current = key ? load('myelin.backup.key', key) : undefined
  const all = current ? [current] : []
  for (const former of settings.list('myelin.backup.former-keys'))
    all.push(load('myelin.backup.former-keys', former))
  return { current, all, allowsUnsealed: settings.boolean('myelin.backup.allow-unsealed') }
}

function readSecret(readFile: ReadFile, path: string, property: string): string {
  try {
    // Editors and `echo` add a line break.
    return readFile(path)
      .toString('utf8')
      .replace(/\r?\n$/, '')
  } catch (error) {
    throw new Error(
      `${property} names a secret that cannot be read (${reasonOf(error)}). Put the backup key into ${path}`
    )
  }
}
