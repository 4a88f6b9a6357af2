// Shortens the start, during which Node.js resolves and links each import of each file.
import { readFileSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'

const BARE_IMPORT = /import"[^"]*\/(chunk-\w+\.js)";/g

/**
 * esbuild makes an entry point import every chunk that it depends on, even indirectly. This removes each import without bindings whose
 * chunk is imported by another of those chunks, so the same files are loaded. The paths in `metafile` are relative to `root`.
 */
export function dropRedundantImports({ outputs }, root) {
  const chunksOf = file =>
    outputs[file].imports
      .filter(({ kind, external }) => kind === 'import-statement' && !external)
      .map(({ path }) => path)
  for (const file of Object.keys(outputs)) {
    const indirect = chunksOf(file)
      .flatMap(chunksOf)
      .map(path => basename(path))
    const code = readFileSync(join(root, file), 'utf8')
    writeFileSync(
      join(root, file),
      code.replace(BARE_IMPORT, (statement, chunk) => (indirect.includes(chunk) ? '' : statement))
    )
  }
}
