import t from 'tap'
import { consensusSettings } from '../../../plugins/raft/consensus-options.js'
import { raisedDefaults } from '../../../src/kernel/config/memory-limit.js'
import { PROPERTY_TABLE } from '../../../src/kernel/config/property-table.js'
import type { PluginSettings } from '../../../src/kernel/index.js'
import { MIB } from '../../support/admission.js'
import { checkConfiguration, loadConfiguration } from '../../support/declarations.js'

const MEMORY_MAX = 'myelin.admission.memory-max'
const inputs = (limitMb: number, argv: readonly string[]) => ({
  argv,
  env: {},
  cwd: '/nowhere',
  memoryLimitBytes: limitMb * MIB
})
const load = (limitMb: number, ...argv: string[]) => loadConfiguration(inputs(limitMb, argv))

t.test('the defaults shrink with the limit, and only as far as they must', async t => {
  const sizes = (limitMb: number) => {
    const { settings, memory } = load(limitMb)
    t.notOk(memory?.isTooSmall)
    return [
      settings.number(MEMORY_MAX) / MIB,
      settings.number('myelin.event.read-cache-size') / MIB,
      consensusSettings(settings).limits!.cacheBytesMax! / MIB,
      (settings as PluginSettings).number('myelin.search.concurrent-max')
    ]
  }
  t.same(sizes(2416), [400, 48, 256, 8])
  t.same(sizes(1536), [225, 27, 144, 5])
  t.same(sizes(512), [50, 6, 32, 1])
  t.equal(load(1536, '--myelin.plugins=-search').settings.number(MEMORY_MAX), 400 * MIB)
})

t.test('the read cache gets a share of the memory that is left, unless its size is set', async t => {
  const READ_CACHE = 'myelin.event.read-cache-size'
  const sizeMb = (
    memoryMb: number,
    { limitMb = Number.POSITIVE_INFINITY, heapMb = 4096, argv = [''] } = {}
  ) => {
    // A limit that is just large enough leaves the defaults as they are.
    const { settings } = load(2416, ...argv.filter(Boolean))
    const available = { limitBytes: limitMb * MIB, machineBytes: memoryMb * MIB, heapBytes: heapMb * MIB }
    const raised = raisedDefaults(available, PROPERTY_TABLE, settings as PluginSettings)
    return (raised.get(READ_CACHE) ?? settings.number(READ_CACHE)) / MIB
  }
  t.same(
    [1024, 1536, 4096, 65_536].map(memoryMb => sizeMb(memoryMb)),
    [48, 104, 512, 1024]
  )
  t.equal(sizeMb(65_536, { limitMb: 4096 }), 512, 'a container')
  t.equal(sizeMb(65_536, { heapMb: 256 }), 64, 'a small heap')
  t.equal(sizeMb(65_536, { argv: [`--${READ_CACHE}=48MB`] }), 48)

  const { settings, effective } = load(2516)
  t.equal(settings.number(READ_CACHE), 98 * MIB, 'the plugins need their memory too')
  t.match(
    effective().find(({ name }) => name === READ_CACHE),
    { value: `${98 * MIB}`, source: 'default' }
  )
})

t.test('a value that is set stays, the others make room for it, and both are reported', async t => {
  const { settings, memory, effective } = load(1536, `--${MEMORY_MAX}=400MB`)
  t.same(
    [settings.number(MEMORY_MAX), settings.number('myelin.event.read-cache-size')],
    [400 * MIB, 12 * MIB]
  )
  t.match(memory?.report, /limit is 1536 MB.*clients may hold 400 MB.*lowered to 25%/)
  t.match(
    effective().find(({ name }) => name === 'myelin.event.read-cache-size'),
    { value: `${12 * MIB}`, source: 'memory limit' }
  )
})

t.test('a limit that is too small is reported, but does not prevent startup', async t => {
  t.match(load(256, '--myelin.config.strict=true').memory, {
    isTooSmall: true,
    report: /may need 497 MB.*too small.*Raise it\.$/
  })
  t.match(checkConfiguration(inputs(1024, [`--${MEMORY_MAX}=1GB`])), {
    exitCode: 1,
    text: /too small.*lower myelin.admission.memory-max/
  })
})
