// Vendors the storage engines whose npm packages have install scripts, so that Myelin's package can ship them without those scripts.
import { cpSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { build } from 'esbuild'
import { bundledLibraries, licenseTexts } from './libraries.mjs'

/** The files that each engine needs besides its code and prebuilt binaries: its version header and the licenses of its native code. */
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

/** Writes each engine to `<root>/dist/engines` as a package without dependencies, unless the same versions are already there. */
export async function vendorEngines(root) {
  const loader = JSON.parse(readFileSync(join(root, 'node_modules/node-gyp-build/package.json'), 'utf8'))
  for (const [name, files] of Object.entries(ENGINE_FILES)) {
    const source = join(root, 'node_modules', name)
    const target = join(root, 'dist/engines', name)
    const { version, license, main } = JSON.parse(readFileSync(join(source, 'package.json'), 'utf8'))
    const manifest = JSON.stringify({
      name,
      version,
      license,
      main: 'index.cjs',
      loaderVersion: loader.version
    })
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
    writeFileSync(join(target, 'THIRD-PARTY-LICENSES.txt'), licenseTexts(bundledLibraries(metafile, root)))
    // Write the manifest last, so that an interrupted copy is never used.
    writeFileSync(manifestFile, manifest)
  }
}
