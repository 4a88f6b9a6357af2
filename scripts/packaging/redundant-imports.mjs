// Shortens the start, during which Node.js resolves and links each import of each file.
import { readFileSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { REQUIRE_BANNER } from './libraries.mjs'

const BARE_IMPORT = /import"[^"]*\/(chunk-\w+\.js)";/g
/** esbuild turns each `require` that it cannot bundle into a call of this helper, which one chunk defines. */
const REQUIRE_HELPER = 'var __require='

/**
 * Removes two kinds of imports that esbuild adds, although they change nothing. The paths in `metafile` are relative to `root`.
 *
 * * An entry point imports every chunk that it depends on, even indirectly. An import without bindings goes if another of those chunks
 *   imports the same chunk, so the same files are loaded.
 * * Every file begins with `REQUIRE_BANNER`, which only the chunk with the helper needs.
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
    let code = readFileSync(join(root, file), 'utf8')
    if (!code.includes(REQUIRE_HELPER)) code = code.replace(`${REQUIRE_BANNER.js}\n`, '')
    writeFileSync(
      join(root, file),
      code.replace(BARE_IMPORT, (statement, chunk) => (indirect.includes(chunk) ? '' : statement))
    )
  }
}
