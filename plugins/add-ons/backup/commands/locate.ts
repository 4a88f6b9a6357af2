import { readFileSync } from 'node:fs'
import { Writable } from 'node:stream'
import { type ParsedArguments, restrictFilePermissions } from '../../../../src/cli/index.js'
import { all, type Kernel } from '../../../../src/kernel/index.js'
import { NodeFileSystem, ObjectStore } from '../../../../src/storage/index.js'
import { loadKeyring } from '../keyring.js'
import { openLatest } from '../latest.js'
import type { BackupSettings } from '../properties.js'
import { BackupCache } from '../repository/backup-cache.js'
import { type BackupStorage, isUrl, parseBucketUrl, repositoryOf } from '../repository/locations.js'
import { type OpenedBackup, openBackup, requireTrust } from '../verify.js'

/** Loads the configuration and plugins of the node in the working directory, with `properties` as overrides. Does not start the plugins. */
export async function prepareKernel(properties: readonly string[]): Promise<Kernel> {
  restrictFilePermissions()
  const { Kernel } = await import('../../../../src/kernel/kernel.js')
  return Kernel.prepare({
    argv: properties,
    env: process.env,
    cwd: process.cwd(),
    output: new Writable({ write: (_chunk, _encoding, done) => done() })
  })
}

/** Resolves a command's operand, which is a path or a URL. Only a URL needs the plugins and the backup keys. */
export async function locate(
  operand: string,
  prepare: () => Promise<Kernel>,
  allowsUnsealed = false
): Promise<BackupStorage & { readonly location: string }> {
  const fs = new NodeFileSystem()
  if (!isUrl(operand)) return { fs, location: operand }
  const location = parseBucketUrl(operand)
  const kernel = await prepare()
  try {
    const configured = loadKeyring(kernel.settings as BackupSettings, readFileSync)
    const keyring = { ...configured, allowsUnsealed: allowsUnsealed || configured.allowsUnsealed }
    const objectStores = kernel.resolve(all(ObjectStore))
    return { fs, location, objectStores, keyring, cache: new BackupCache(), isUnbounded: true }
  } finally {
    await kernel.stop()
  }
}

/** Opens the backup that an operand names, or with `--latest`, the newest current backup under it. */
export async function openOperand(
  operand: string,
  args: ParsedArguments,
  prepare: () => Promise<Kernel>,
  warn: (text: string) => void
): Promise<OpenedBackup> {
  const storage = await locate(operand, prepare, args.has('allow-unsealed'))
  const { location, keyring } = storage
  const backup = await (args.has('latest')
    ? openLatest(storage, location, warn)
    : openBackup(repositoryOf(storage, location), location))
  requireTrust(backup, keyring)
  return backup
}
