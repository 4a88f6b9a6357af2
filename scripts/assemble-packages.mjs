#!/usr/bin/env node
// Completes both packages from the output of tsc and bundle.mjs: fills packages/client, and adds declarations for CommonJS to `myelin`.
import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

const root = fileURLToPath(new URL('../', import.meta.url))
const compiled = join(root, 'dist/src')
const client = join(root, 'packages/client/dist')

rmSync(client, { recursive: true, force: true })
cpSync(join(root, 'LICENSE'), join(client, '../LICENSE'))
cpSync(join(root, 'dist/bundle/src/client.cjs'), join(client, 'client.cjs'))
// The map contains the sources, whose paths must not lead out of the package.
const map = JSON.parse(readFileSync(join(root, 'dist/bundle/src/client.cjs.map'), 'utf8'))
map.sources = map.sources.map(source => source.replace('../../../', '../'))
// No error of an application arises in the wire formats, so their file names and lines are enough.
map.sourcesContent = map.sourcesContent.map((text, i) => (map.sources[i].includes('/src/wire/') ? '' : text))
writeFileSync(join(client, 'client.cjs.map'), JSON.stringify(map))
cpSync(join(root, 'dist/bundle/src/client.js'), join(client, 'client.mjs'))
for (const name of ['client.d.cts', 'client.d.mts'])
  writeFileSync(join(client, name), "export * from './types/client/entry.cjs'\n")
writeCommonJsDeclarations(['client/entry'], join(client, 'types'))
writeCommonJsDeclarations(['client/entry', 'testing'], compiled)

/** Copies the declarations that `entries` need as .d.cts files. With `--module node16`, CommonJS cannot import those of an ES module. */
function writeCommonJsDeclarations(entries, target) {
  const modules = new Set(entries)
  for (const module of modules) {
    const text = readFileSync(join(compiled, `${module}.d.ts`), 'utf8').replace(
      /(?<=(?:from |import[ (])['"])(\.[^'"]+)\.js(?=['"])/g,
      (_, path) => {
        modules.add(join(dirname(module), path))
        return `${path}.cjs`
      }
    )
    mkdirSync(join(target, dirname(module)), { recursive: true })
    writeFileSync(join(target, `${module}.d.cts`), text)
  }
}
