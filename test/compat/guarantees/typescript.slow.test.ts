import { fileURLToPath } from 'node:url'
import t from 'tap'
import { checkGuarantees } from './checks.js'

const command = [process.execPath, fileURLToPath(new URL('bank-main.js', import.meta.url))]

t.test('the TypeScript client reads its own writes, and applies no command twice', t =>
  checkGuarantees(t, { command, isDcb: true, consumer: ['stream=deposits'] })
)
