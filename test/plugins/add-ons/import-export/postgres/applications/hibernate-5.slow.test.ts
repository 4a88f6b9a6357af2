import t from 'tap'
import { testOptions } from './programs.js'
import { moveAndReturn } from './scenario.js'

t.test(
  'an application on Hibernate 5 and Jackson with default typing moves to Myelin and back',
  testOptions,
  t => moveAndReturn(t, { build: 'boot-2', store: 'jpa', serializer: 'default-typing' })
)
