import t from 'tap'
import { testOptions } from './programs.js'
import { moveAndReturn } from './scenario.js'

t.test(
  'an application on the JDBC stores, with tokens in two databases, moves to Myelin and back',
  testOptions,
  t => moveAndReturn(t, { build: 'boot-3', store: 'jdbc', serializer: 'jackson', hasSecondDatabase: true })
)
