/** The long form of the cost fuzzer, `npm run fuzz:cost`. README.md describes its options. */
import { parseArgs } from 'node:util'
import { Random } from '../support/random.js'
import { MIB } from './attack.js'
import { fuzzCosts } from './fuzzer.js'

const { values } = parseArgs({
  options: {
    only: { type: 'string' },
    from: { type: 'string' },
    kind: { type: 'string', multiple: true, default: ['cheap', 'request', 'flood'] },
    'memory-mb': { type: 'string', default: '400' },
    exhaustive: { type: 'boolean', default: false },
    cluster: { type: 'boolean', default: false },
    checkout: { type: 'string' }
  }
})
const share = (kind: string) => Number(values.kind.includes(kind))
const { attacks, findings } = await fuzzCosts({
  memoryBytesMax: Number(values['memory-mb']) * MIB,
  isExhaustive: values.exhaustive,
  isCluster: values.cluster,
  checkout: values.checkout,
  random: Random.seeded(),
  shares: { cheap: share('cheap'), request: share('request'), flood: share('flood') },
  only: values.only === undefined ? undefined : new RegExp(values.only),
  from: values.from,
  log: line => process.stdout.write(`${line}\n`)
})
process.stdout.write([`\n${attacks} attacks, ${findings.length} findings`, ...findings, ''].join('\n'))
process.exit(findings.length === 0 ? 0 : 1)
