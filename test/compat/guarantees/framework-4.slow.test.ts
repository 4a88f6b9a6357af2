import t from 'tap'
import { missingProgram } from '../../support/client-checks.js'
import { checkGuarantees } from './checks.js'
import { javaStack } from './java-stack.js'

const options = { skip: missingProgram('java', 'mvn') ?? false }

t.test('Axon Framework 4 reads its own writes, and applies no command twice', options, async t =>
  checkGuarantees(t, { ...(await javaStack(t, 'framework')), isDcb: false, consumer: ['processor=deposits'] })
)
