import t from 'tap'
import { RepairDirectories } from '../../src/eventstore/replica/integrity/repair-directories.js'
import { MemoryKeyValueStore } from '../../src/storage/index.js'

t.test(
  'a context has at most eight repair directories, and a completed repair frees up capacity',
  async t => {
    const store = new MemoryKeyValueStore()
    await store.open()
    const repairDirectories = new RepairDirectories(store)
    const add = (contextId: number, n: number) =>
      repairDirectories.add(contextId, { path: `/${n}`, directories: [] }, [[n, n + 1]])
    for (let n = 0; n < 8; n++) await add(1, n)
    await t.rejects(add(1, 8), /limit of 8 repair directories.*--forget-directories/)
    await add(2, 0)
    await repairDirectories.forget(1, [0, 7])
    await add(1, 8)
    const restarted = new RepairDirectories(store)
    await restarted.load()
    t.same(restarted.findRecoverable(1, [[0, 100]]), { folders: ['/7', '/8'], ranges: [[7, 9]] })
    t.same(restarted.findRecoverable(2, [[0, 100]]), { folders: ['/0'], ranges: [[0, 1]] })
  }
)
