import { dirname } from 'node:path'
import { type FileSystem, openIfExists, writeFileAndSync } from '../../../storage/index.js'

/** Durably creates or overwrites a small JSON file. A crash may leave a torn file, which `readJsonFile` treats as missing. */
export async function writeJsonFile(fs: FileSystem, path: string, value: object): Promise<void> {
  await writeFileAndSync(fs, path, [Buffer.from(`${JSON.stringify(value)}\n`)])
  await fs.syncDirectory(dirname(path))
}

/** Returns the object in a JSON file, or undefined if the file is missing or does not contain a JSON object. */
export async function readJsonFile(fs: FileSystem, path: string): Promise<object | undefined> {
  const file = await openIfExists(fs, path)
  if (file === undefined) return undefined
  try {
    const bytes = Buffer.alloc(await file.size())
    await file.read(bytes, 0)
    const value: unknown = JSON.parse(bytes.toString('utf8'))
    return typeof value === 'object' && value !== null ? value : undefined
  } catch (error) {
    if (error instanceof SyntaxError) return undefined
    throw error
  } finally {
    await file.close()
  }
}
