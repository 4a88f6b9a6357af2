import { basename, join } from 'node:path'
import t from 'tap'
import { findScripts } from '../conformance/find-scripts.js'
import { replayFile, rewriteFile } from '../conformance/replay-file.js'
import { repository } from '../support/repository.js'

// UPDATE=1 overwrites the expected output in the files with the actual output, for review.
const { scripts } = findScripts(join(repository, 'test/scenarios'))

t.test('the directory contains scenario files', async t => {
  t.not(scripts.length, 0)
})

for (const path of scripts.filter(each => each.endsWith('.txt'))) {
  t.test(`${basename(path, '.txt').replaceAll('-', ' ')}`, async t => {
    if (process.env.UPDATE === '1') rewriteFile(path)
    const { failure } = replayFile(path)
    t.equal(failure, undefined, failure ?? 'all output matches')
  })
}
