import t from 'tap'
import { FaultyFileSystem } from '../../../src/storage/testing.js'
import { entry, groupAppend, journalOn, NO_CHECKPOINTS } from './fixture.js'

async function identityOn(fs: FaultyFileSystem, drawn: number): Promise<number> {
  const journal = journalOn(fs, { newIdentity: () => drawn })
  await journal.open(NO_CHECKPOINTS)
  return journal.identity
}

t.test('a journal keeps the identity that it was created with', async t => {
  const fs = new FaultyFileSystem({ seed: 1 })
  t.equal(await identityOn(fs, 7), 7)
  fs.crash()
  t.equal(await identityOn(fs, 8), 7)
  t.equal(
    await identityOn(new FaultyFileSystem({ seed: 1 }), 8),
    8,
    'another empty disk gets a different identity'
  )
})

t.test('a journal with records restores a lost or corrupt identity file', async t => {
  const fs = new FaultyFileSystem({ seed: 1 })
  for (const [i, lose] of [
    () => fs.flipBit('/log/identity', 2, 1),
    () => fs.attach().remove('/log/identity')
  ].entries()) {
    const journal = journalOn(fs.attach(), { newIdentity: () => 7 + i })
    await journal.open(NO_CHECKPOINTS)
    await journal.append([groupAppend(1, [entry(i + 1)])])
    await journal.close()
    await lose()
    t.equal(await identityOn(fs, 9), 7)
    fs.crash()
    t.equal(await identityOn(fs, 10), 7, 'the identity file was rewritten')
  }
})

t.test('an empty journal with a corrupt identity file gets a new identity', async t => {
  const fs = new FaultyFileSystem({ seed: 1 })
  await identityOn(fs, 7)
  fs.flipBit('/log/identity', 2, 1)
  t.equal(await identityOn(fs, 8), 8)
  t.equal(await identityOn(fs, 9), 8)
})
