import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import t from 'tap'
import { BINDINGS, type Binding, findBindingByName } from '../../../plugins/rocksdb/bindings.js'
import { type BindingChoice, chooseBinding } from '../../../plugins/rocksdb/choose-binding.js'
import { findInstalledBinding, type InstalledBinding } from '../../../plugins/rocksdb/installed-binding.js'
import { type ProbeResult, probeBinding } from '../../../plugins/rocksdb/probe.js'
import { currentRuntime, describeRuntime, type Runtime } from '../../../plugins/rocksdb/runtime.js'
import type { StoreMarker } from '../../../plugins/rocksdb/store-marker.js'
import { ProbeCache, verifyBinding } from '../../../plugins/rocksdb/verify-binding.js'
import { temporaryDirectory } from './support/state-stores.js'

const RUNTIME: Runtime = {
  nodeVersion: '26.15.1',
  platform: 'linux',
  arch: 'x64',
  libc: 'glibc',
  cpuModel: 'a CPU',
  preloaded: []
}

const VERSIONS: Readonly<Record<string, readonly [version: string, engineVersion: string]>> = {
  rocksdb: ['5.2.1', '6.17.3'],
  harperfast: ['2.15.0', '11.13.2'],
  'classic-level': ['3.0.0', '1.20']
}

function installed(name: string, overrides: Partial<InstalledBinding> = {}): InstalledBinding {
  const [version, engineVersion] = VERSIONS[name]!
  return {
    binding: findBindingByName(name)!,
    version,
    engineVersion,
    entry: '/nowhere.js',
    isPrebuilt: true,
    ...overrides
  }
}

function markerOf(name: string, overrides: Partial<StoreMarker> = {}): StoreMarker {
  const { binding, version, engineVersion } = installed(name)
  const { family } = binding
  return {
    format: 1,
    family,
    binding: binding.name,
    bindingVersion: version,
    engineVersion,
    createdBy: 'a test',
    isInitialized: true,
    ...overrides
  }
}

interface World {
  readonly setting?: string
  readonly marker?: StoreMarker
  /** Bindings whose probe fails for a reason that may pass. */
  readonly failing?: readonly string[]
  readonly missing?: readonly string[]
  readonly broken?: Readonly<Record<string, string>>
  readonly found?: readonly InstalledBinding[]
}

function choose({
  setting = 'auto',
  marker,
  failing = [],
  missing = [],
  broken = {},
  found = []
}: World): Promise<BindingChoice> {
  return chooseBinding({
    directory: '/data/state',
    setting,
    marker,
    runtime: RUNTIME,
    find: ({ name }: Binding) =>
      missing.includes(name)
        ? undefined
        : (found.find(candidate => candidate.binding.name === name) ?? installed(name)),
    verify: async ({ binding: { name } }): Promise<ProbeResult> => {
      if (failing.includes(name)) return { works: false, why: 'the probe failed', isFinal: false }
      return name in broken
        ? { works: false, why: broken[name]!, isFinal: true }
        : { works: true, isFinal: true }
    }
  })
}

const chosen = async (world: World): Promise<string> => (await choose(world)).installed.binding.name

t.test('one of the installed bindings is chosen', async t => {
  await t.test(
    'the first working binding is chosen, and the reasons for skipping the others are reported',
    async t => {
      t.equal(await chosen({}), 'harperfast')
      t.equal(await chosen({ broken: { harperfast: 'glibc is too old' } }), 'rocksdb')
      const choice = await choose({ broken: { rocksdb: 'it aborts', harperfast: 'glibc is too old' } })
      t.equal(choice.installed.binding.name, 'classic-level')
      t.strictSame(choice.skipped, ['harperfast: glibc is too old', 'rocksdb: it aborts'])
    }
  )

  await t.test('a LevelDB store is not created where RocksDB could run', async t => {
    const broken = { rocksdb: 'it aborts' }
    await t.rejects(choose({ broken, missing: ['harperfast'] }), {
      message:
        /"npm ci".*engine=classic-level\. No state store was created.*rocksdb-js is not installed; rocksdb: it aborts\)$/
    })
    await t.rejects(choose({ broken, failing: ['harperfast'] }), {
      message: /No state store.*probe failed/
    })
    await t.rejects(choose({ missing: ['rocksdb', 'harperfast'] }), {
      message: /the package rocksdb is not installed/
    })
    t.equal(await chosen({ broken, missing: ['harperfast'], setting: 'classic-level' }), 'classic-level')
    t.equal(
      await chosen({ broken, missing: ['harperfast'], marker: markerOf('classic-level') }),
      'classic-level'
    )
  })

  await t.test('the binding that wrote the directory is tried first', async t => {
    for (const { name } of BINDINGS) t.equal(await chosen({ marker: markerOf(name) }), name)
  })

  await t.test(
    'a newer engine of the same family can open the store, but an older one or another family cannot',
    async t => {
      t.equal(await chosen({ marker: markerOf('rocksdb'), broken: { rocksdb: 'it aborts' } }), 'harperfast')
      await t.rejects(choose({ marker: markerOf('harperfast'), missing: ['harperfast'] }), {
        message:
          /^No storage engine can open \/data\/state\. .*written by harperfast 2\.15\.0, and this is Node 26.*rocksdb 5\.2\.1 \(RocksDB 6\.17\.3\) is older than the RocksDB 11\.13\.2 that wrote.*classic-level 3\.0\.0 \(LevelDB 1\.20\) would destroy data written by harperfast/
      })
      await t.rejects(choose({ marker: markerOf('classic-level'), missing: ['classic-level'] }), {
        message:
          /would destroy data written by classic-level 3\.0\.0.*Run the release of Myelin that wrote it/
      })
      await t.rejects(choose({ marker: markerOf('rocksdb'), setting: 'classic-level' }), {
        message: /would destroy/
      })
    }
  )

  await t.test('an older release of the same binding is rejected', async t => {
    const older = installed('harperfast', { version: '2.14.0', engineVersion: '11.12.0' })
    await t.rejects(choose({ marker: markerOf('harperfast'), found: [older] }), {
      message: /@harperfast\/rocksdb-js 2\.14\.0 \(RocksDB 11\.12\.0\) is older than/
    })
  })

  await t.test(
    'if the engine version is unknown, only the same or a newer release of the same binding is used',
    async t => {
      const stripped = { engineVersion: undefined }
      const marker = markerOf('rocksdb', stripped)
      const world = { marker, found: [installed('rocksdb', stripped), installed('harperfast', stripped)] }
      t.equal(await chosen(world), 'rocksdb')
      await t.rejects(choose({ ...world, broken: { rocksdb: 'it aborts' } }), {
        message:
          /@harperfast\/rocksdb-js 2\.15\.0 \(RocksDB\) may not be able to read data written by rocksdb 5\.2\.1/
      })
    }
  )

  await t.test(
    'a configured binding is either used or rejected with a reason, but never substituted',
    async t => {
      t.equal(await chosen({ setting: 'classic-level' }), 'classic-level')
      await t.rejects(choose({ setting: 'rocksdb', broken: { rocksdb: 'it aborts' } }), {
        message:
          'myelin.storage.engine=rocksdb does not work with Node 26.15.1 on linux-x64 (glibc) (rocksdb: it aborts). Set myelin.storage.engine=auto'
      })
      await t.rejects(choose({ setting: 'harperfast', missing: ['harperfast'] }), {
        message: /is not installed/
      })
      await t.rejects(choose({ setting: 'lmdb' }), {
        message:
          'myelin.storage.engine=lmdb is not a known engine: use one of auto, harperfast, rocksdb, classic-level'
      })
    }
  )

  await t.test('when no binding works, the error lists each reason and what to install', async t => {
    await t.rejects(
      choose({ missing: ['classic-level'], broken: { harperfast: 'it aborts', rocksdb: 'no binary' } }),
      {
        message: /^No storage engine works with Node 26.*harperfast: it aborts; rocksdb: no binary.*"npm ci"/
      }
    )
  })
})

t.test('bindings are verified before use', async t => {
  const verify = async (name: string, runtime: Runtime) => {
    let probes = 0
    const result = await verifyBinding(installed(name), runtime, {
      find: async () => undefined,
      store: async () => {},
      probe: async () => {
        probes++
        return { works: true, isFinal: true }
      }
    })
    return [result.works, probes]
  }

  const jemalloc = { ...RUNTIME, preloaded: ['/usr/lib/libjemalloc.so.2'] }

  await t.test('with glibc and a preloaded allocator, rocksdb is rejected without a probe', async t => {
    t.strictSame(await verify('rocksdb', jemalloc), [false, 0])
  })

  await t.test('in all other cases, a binding is probed', async t => {
    for (const { name } of BINDINGS) t.strictSame(await verify(name, RUNTIME), [true, 1])
    t.strictSame(await verify('rocksdb', { ...RUNTIME, preloaded: ['libeatmydata.so'] }), [true, 1])
    t.strictSame(await verify('rocksdb', { ...jemalloc, libc: 'musl' }), [true, 1])
    t.strictSame(await verify('harperfast', jemalloc), [true, 1])
  })
})

t.test('probe results are cached', async t => {
  const file = join(await temporaryDirectory(t), 'deep', 'bindings.json')
  const works: ProbeResult = { works: true, isFinal: true }
  const crashes: ProbeResult = { works: false, why: 'it crashed the probe with SIGILL', isFinal: true }

  await t.test(
    'a result applies only to the same Node version, CPU, preloaded libraries and package',
    async t => {
      const cache = new ProbeCache(file, RUNTIME)
      await cache.store(installed('harperfast'), works)
      await cache.store(installed('rocksdb'), crashes)
      t.strictSame(await new ProbeCache(file, RUNTIME).find(installed('harperfast')), works)
      t.strictSame(await cache.find(installed('rocksdb')), crashes)
      t.equal(await cache.find(installed('rocksdb', { version: '5.2.2' })), undefined)
      t.equal(await cache.find(installed('rocksdb', { isPrebuilt: false })), undefined)
      for (const change of [
        { nodeVersion: '26.16.0' },
        { arch: 'arm64' },
        { libc: 'musl' },
        { cpuModel: 'old' },
        { preloaded: ['libhoard.so'] }
      ]) {
        const elsewhere = new ProbeCache(file, { ...RUNTIME, ...change } as Runtime)
        t.equal(await elsewhere.find(installed('harperfast')), undefined)
      }
    }
  )

  await t.test('a result that may change is not cached', async t => {
    const cache = new ProbeCache(file, { ...RUNTIME, cpuModel: 'another CPU' })
    await cache.store(installed('harperfast'), { works: false, why: 'no space left', isFinal: false })
    t.equal(await cache.find(installed('harperfast')), undefined)
  })

  await t.test('the number of cached results is limited', async t => {
    for (let i = 0; i < 40; i++) {
      await new ProbeCache(file, { ...RUNTIME, nodeVersion: `26.0.${i}` }).store(installed('rocksdb'), works)
    }
    t.equal(Object.keys(JSON.parse(await readFile(file, 'utf8')) as object).length, 32)
  })

  await t.test('an unreadable cache file is treated as empty', async t => {
    for (const text of ['{', 'null', '7']) {
      await writeFile(file, text)
      const cache = new ProbeCache(file, RUNTIME)
      t.equal(await cache.find(installed('rocksdb')), undefined)
      await cache.store(installed('rocksdb'), works)
      t.strictSame(await cache.find(installed('rocksdb')), works)
    }
  })

  await t.test('an unwritable cache file merely causes another probe', async t => {
    const inTheWay = join(await temporaryDirectory(t), 'file')
    await writeFile(inTheWay, '')
    const cache = new ProbeCache(join(inTheWay, 'bindings.json'), RUNTIME)
    await cache.store(installed('rocksdb'), works)
    t.equal(await cache.find(installed('rocksdb')), undefined)
  })
})

/** The test runner adds its own options to every child process, so the test for clean options cannot run under it. */
const recorded = Object.keys(process.env).some(name => name.startsWith('_TAPJS_PROCESSINFO'))
  ? 'cannot run under the test runner: run this file on its own'
  : false

t.test('a binding is probed in a child process', async t => {
  const directory = await temporaryDirectory(t)
  const libraries = join(directory, 'libraries')
  await mkdir(libraries)
  const tryLibrary = async (source: string, timeoutMs?: number): Promise<ProbeResult> => {
    const entry = join(libraries, `${Math.abs(source.length)}.cjs`)
    await writeFile(entry, source)
    return probeBinding(installed('classic-level', { entry }), join(directory, 'state'), timeoutMs)
  }

  await t.test('a library that aborts its process is reported with a final result', async t => {
    t.match(await tryLibrary('process.abort()'), {
      works: false,
      why: /^it crashed the probe with SIGABRT/,
      isFinal: true
    })
  })

  await t.test('a library that fails to load is reported with its error and a final result', async t => {
    t.match(await tryLibrary('throw new Error("GLIBC_2.34 not found")'), {
      works: false,
      why: 'it failed to load: GLIBC_2.34 not found',
      isFinal: true
    })
  })

  await t.test('a library that lacks a dependency is reported with a result that is not final', async t => {
    t.match(await tryLibrary('require("a-missing-package")'), { why: /is not installed/, isFinal: false })
  })

  await t.test('a library that fails during use is reported with a result that is not final', async t => {
    const source = 'exports.ClassicLevel = class { async open() { throw new Error("Invalid argument") } }'
    t.match(await tryLibrary(source), {
      works: false,
      why: 'the probe failed: Invalid argument',
      isFinal: false
    })
  })

  await t.test(
    'a probe that the machine or an operator cuts short has no result, and blames no engine',
    async t => {
      const hang = 'for (;;);'
      for (const [source, reason, timeoutMs] of [
        [hang, 'it did not finish within 0.1 s', 100],
        [`process.kill(process.pid, "SIGKILL"); ${hang}`, 'it was ended by SIGKILL'],
        [`process.kill(process.pid, "SIGTERM"); ${hang}`, 'it was ended by SIGTERM'],
        ['throw new Error("Cannot allocate memory")', 'Cannot allocate memory'],
        ['console.error("uv_thread_create failed"); process.abort()', 'uv_thread_create failed'],
        ['exports.ClassicLevel = class { open() { throw new Error("No space left") } }', 'No space left']
      ] as const)
        await t.rejects(tryLibrary(source, timeoutMs), {
          message: new RegExp(`could not finish \\(${reason}\\).*start the node again$`)
        })
    }
  )

  await t.test('a library that returns wrong data is reported as not working', async t => {
    const source = `exports.ClassicLevel = class {
      async open() {}
      batch() { return { put() {}, async write() {} } }
      async getMany() { return [undefined] }
    }`
    t.match(await tryLibrary(source), {
      works: false,
      why: /the value read back differs from the value written/
    })
  })

  await t.test(
    "the server's options do not reach the child process, and no files are left behind",
    { skip: recorded },
    async t => {
      const before = process.env.NODE_OPTIONS
      process.env.NODE_OPTIONS = '--require=/does/not/exist.js'
      try {
        t.match(await tryLibrary('throw new Error("reached")'), { why: 'it failed to load: reached' })
      } finally {
        if (before === undefined) delete process.env.NODE_OPTIONS
        else process.env.NODE_OPTIONS = before
      }
      t.strictSame(await readdir(join(directory, 'state')), [])
    }
  )

  await t.test('classic-level works on every machine that runs this test', async t => {
    const found = findInstalledBinding(findBindingByName('classic-level')!)
    if (found === undefined) return t.pass('not installed', { skip: 'classic-level is not installed' })
    t.strictSame(await probeBinding(found, join(directory, 'state')), { works: true, isFinal: true })
  })

  t.match(describeRuntime(currentRuntime()), /^Node \d+\.\d+\.\d+ on \w+-\w+/)
})
