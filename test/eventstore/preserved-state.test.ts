import t from 'tap'
import { PreservedState } from '../../src/eventstore/index.js'
import { FaultyFileSystem } from '../../src/storage/testing.js'

const position = { index: 1, term: 1 }
const checkpoint = { segments: { segment: 0, length: 0, nextToken: 0 } }
const MANIFEST = { contextId: 1, dcb: false, position, logEnd: position, checkpoint, segments: [] }

for (const name of ['manifest', 'keys-0'])
  t.test(`a preserved store is rejected if its file ${name} is corrupt or missing`, async t => {
    const fs = new FaultyFileSystem({ seed: 1 })
    const state = new PreservedState({ fs, directory: '/events/orders' })
    const keys = async function* () {
      yield Buffer.alloc(100, 'k')
    }
    await state.write(MANIFEST, { keys: keys() })
    await state.verify()

    const path = `${state.path}/${name}`
    const file = await fs.open(path, 'write')
    await file.write([Buffer.of(0)], 80)
    await file.close()
    await t.rejects(state.verify(), { message: `${path} is corrupt` })
    await fs.remove(path)
    await t.rejects(state.verify(), { message: `${path} is missing` })
  })
