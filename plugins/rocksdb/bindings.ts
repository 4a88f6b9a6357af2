import type { Engine } from './engine.js'
import { ClassicLevelEngine, type ClassicLevelLibrary } from './engines/classic-level-engine.js'
import type { HarperfastLibrary } from './engines/harperfast-database.js'
import { HarperfastEngine } from './engines/harperfast-engine.js'
import { type Leveldown, LeveldownEngine } from './engines/leveldown-engine.js'

export type BindingName = 'rocksdb' | 'harperfast' | 'classic-level'

/** The engine that owns a directory. RocksDB and LevelDB files look alike, but opening them with the wrong engine destroys them. */
export type EngineFamily = 'rocksdb' | 'leveldb'

/** An npm package that provides a native storage engine. */
export interface Binding {
  /** The value of `myelin.storage.engine` that selects this binding. */
  readonly name: BindingName
  readonly packageName: string
  readonly family: EngineFamily
  readonly engineName: string
  /** The package file that contains the engine version, and the pattern that extracts the version numbers from it. */
  readonly versionFile: string
  readonly versionNumbers: RegExp
  /** Creates an engine for the database at `location`. `library` is the package's module export. */
  create(library: unknown, location: string): Engine
}

/** The supported bindings, in order of preference. */
export const BINDINGS: readonly Binding[] = [
  {
    name: 'harperfast',
    packageName: '@harperfast/rocksdb-js',
    family: 'rocksdb',
    engineName: 'RocksDB',
    versionFile: 'package.json',
    versionNumbers: /"rocksdb":\s*\{\s*"version":\s*"([\d.]+)/g,
    create: (library, location) => new HarperfastEngine(library as HarperfastLibrary, location)
  },
  {
    name: 'rocksdb',
    packageName: 'rocksdb',
    family: 'rocksdb',
    engineName: 'RocksDB',
    versionFile: 'deps/rocksdb/rocksdb/include/rocksdb/version.h',
    versionNumbers: /#define ROCKSDB_(?:MAJOR|MINOR|PATCH) (\d+)/g,
    create: (library, location) => new LeveldownEngine((library as (location: string) => Leveldown)(location))
  },
  {
    name: 'classic-level',
    packageName: 'classic-level',
    family: 'leveldb',
    engineName: 'LevelDB',
    versionFile: 'deps/leveldb/leveldb-1.20/include/leveldb/db.h',
    versionNumbers: /k(?:Major|Minor)Version = (\d+)/g,
    create: (library, location) => new ClassicLevelEngine(library as ClassicLevelLibrary, location)
  }
]

export function findBindingByName(name: string): Binding | undefined {
  return BINDINGS.find(binding => binding.name === name)
}
