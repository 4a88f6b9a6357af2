import t from 'tap'
import { testOptions } from './programs.js'
import { moveAndReturn } from './scenario.js'

t.test('an application on Axon Framework 5 moves to Myelin and back', testOptions, t =>
  moveAndReturn(t, { build: 'framework-5', store: 'jpa-5', serializer: 'jackson' })
)
