import t from 'tap'
import { FaultyFileSystem } from '../../../src/storage/testing.js'
import { entry, groupAppend, journalOn, NO_CHECKPOINTS } from './fixture.js'

const MIB = 1024 * 1024
const FILE_BYTES = 4 * MIB

for (const freeBytes of [FILE_BYTES - MIB, FILE_BYTES + MIB]) {
  t.test(`no file is preallocated on a disk with only ${freeBytes / MIB} MiB of free space`, async t => {
    const fs = new FaultyFileSystem({ seed: 1, spaceBytes: freeBytes })
    let leastBytes = freeBytes
    fs.injectFault(() => {
      const usedBytes = fs.paths.reduce((sum, path) => sum + fs.contentOf(path).length, 0)
      leastBytes = Math.min(leastBytes, freeBytes - usedBytes)
      return undefined
    })
    const journal = journalOn(fs.attach(), { fileBytes: FILE_BYTES })
    await journal.open(NO_CHECKPOINTS)
    for (let i = 1; i <= 20; i++) await journal.append([groupAppend(1, [entry(i, 1, 20_000)])])
    await journal.close()
    t.ok(leastBytes > freeBytes - MIB, `${leastBytes} bytes were free at the lowest point`)
  })
}
