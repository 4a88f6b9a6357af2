// Copies the storage engines whose npm packages have install scripts, so that Myelin's package carries them without those scripts.
import { cpSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { build } from 'esbuild'
import { librariesOf, licenceTexts } from './libraries.mjs'

/** What each package needs beside its code and prebuilt files: the header with the engine's version, and the licences of native code. */
const ENGINE_FILES = {
  rocksdb: [
    'deps/rocksdb/rocksdb/include/rocksdb/version.h',
    'deps/rocksdb/rocksdb/LICENSE.Apache',
    'deps/rocksdb/rocksdb/LICENSE.leveldb',
    'deps/snappy/snappy-1.1.7/COPYING'
  ],
  'classic-level': [
    'deps/leveldb/leveldb-1.20/include/leveldb/db.h',
    'deps/leveldb/leveldb-1.20/LICENSE',
    'deps/snappy/snappy/COPYING'
  ]
}

/** Writes a package without dependencies for each engine to `<root>/dist/engines`, unless that version is there already. */
export async function carryEngines(root) {
  for (const [name, files] of Object.entries(ENGINE_FILES)) {
    const source = join(root, 'node_modules', name)
    const target = join(root, 'dist/engines', name)
    const { version, license, main } = JSON.parse(readFileSync(join(source, 'package.json'), 'utf8'))
    const manifest = JSON.stringify({ name, version, license, main: 'index.cjs' })
    const manifestFile = join(target, 'package.json')
    if (existsSync(manifestFile) && readFileSync(manifestFile, 'utf8') === manifest) continue
    rmSync(target, { recursive: true, force: true })
    const { metafile } = await build({
      absWorkingDir: root,
      entryPoints: [join(source, main)],
      outfile: join(target, 'index.cjs'),
      bundle: true,
      platform: 'node',
      metafile: true,
      logLevel: 'warning'
    })
    for (const file of ['prebuilds', ...files])
      cpSync(join(source, file), join(target, file), { recursive: true })
    writeFileSync(join(target, 'THIRD-PARTY-LICENSES.txt'), licenceTexts(librariesOf(metafile, root)))
    // The manifest comes last, so that an interrupted copy is never used.
    writeFileSync(manifestFile, manifest)
  }
}
