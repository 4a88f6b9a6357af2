import t from 'tap'
import { missingProgram } from '../../support/client-checks.js'
import { checkGuarantees } from './checks.js'
import { javaStack } from './java-stack.js'

const options = { skip: missingProgram('java', 'mvn') ?? false }

t.test('Axon Framework 5 reads its own writes, and applies no command twice', options, async t =>
  checkGuarantees(t, {
    ...(await javaStack(t, 'framework5')),
    isDcb: true,
    consumer: ['processor=deposits', 'events=myelin.compat.bank.Bank$Deposited']
  })
)
