import { resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { compareServers, comparisonText, SCENARIOS } from './compare-servers.js'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    rounds: { type: 'string', default: '15' },
    seconds: { type: 'string', default: '0.5' },
    only: { type: 'string' }
  }
})
const scenarios = SCENARIOS.filter(name => (values.only ?? name) === name)
if (positionals.length < 2 || scenarios.length === 0) {
  console.error(
    'usage: npm run bench:versions -- [--rounds N] [--seconds N] [--only append|stream|aggregate|command] NAME=CHECKOUT NAME=CHECKOUT ...'
  )
  process.exit(2)
}
const candidates = positionals.map(argument => {
  const [name = '', checkout = '.'] = argument.split('=')
  return { name, options: { checkout: resolve(checkout) } }
})
const options = {
  rounds: Number(values.rounds),
  seconds: Number(values.seconds),
  warmUpSeconds: 4,
  scenarios
}
for (const comparison of await compareServers(candidates, options)) console.log(comparisonText(comparison))
