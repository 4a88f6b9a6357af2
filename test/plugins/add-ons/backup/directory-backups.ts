import { verifyCommand } from '../../../../plugins/add-ons/backup/commands/verify-command.js'
import { DirectoryRepository } from '../../../../plugins/add-ons/backup/repository/directory-repository.js'
import { type OpenedBackup, openBackup } from '../../../../plugins/add-ons/backup/verify.js'
import { type FileSystem, NodeFileSystem } from '../../../../src/storage/index.js'

export function openDirectory(fs: FileSystem, directory: string): Promise<OpenedBackup> {
  return openBackup(new DirectoryRepository(fs), directory)
}

/** Runs `myelin backup verify`. */
export async function verifyDirectory(directory: string, fs: FileSystem = new NodeFileSystem()) {
  return verifyCommand(await openDirectory(fs, directory))
}
