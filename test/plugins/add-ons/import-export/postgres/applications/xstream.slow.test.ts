import t from 'tap'
import { testOptions } from './programs.js'
import { moveAndReturn } from './scenario.js'

t.test('an application on Hibernate 6 and XStream moves to Myelin and back', testOptions, t =>
  moveAndReturn(t, { build: 'boot-3', store: 'jpa', serializer: 'xstream', reservesIndexes: true })
)
