import { relative } from 'node:path'
import t from 'tap'
import { findScripts } from './find-scripts.js'
import { replayFile } from './replay-file.js'

const directory = process.env.MYELIN_RAFT_TESTDATA

if (directory === undefined || directory === '') {
  const skip = 'MYELIN_RAFT_TESTDATA does not name a directory with scenario files'
  t.test("another implementation's scenario files produce the same output", { skip }, async () => {})
} else {
  const { scripts } = findScripts(directory)
  t.test('the directory contains scenario files', async t => {
    t.not(scripts.length, 0, directory)
  })
  for (const path of scripts) {
    t.test(`${relative(directory, path)} produces the same output`, async t => {
      const { failure } = replayFile(path)
      t.equal(failure, undefined, failure ?? 'all output matches')
    })
  }
}
