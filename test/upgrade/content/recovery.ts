import { runInProcess } from '../../support/command-line.js'
import { tagsRequest } from '../../support/dcb-messages.js'
import { becomes } from '../../support/retry.js'
import type { ServerProcess } from '../../support/server-process.js'
import { appendUnique, callDcb, sourceEventIds } from './dcb.js'
import { createContext, type Feature, myelin } from './feature.js'
import { listSchedules, scheduleByKey } from './schedules.js'

const SOURCE = 'mistaken'
const COPY = 'rewound'

export const recoveredCopy: Feature = {
  name: 'a recovered copy that is disarmed, and the history of the tags in its source',
  since: '0.5.0',
  async write(server, { dueMs }) {
    const append = (id: string) =>
      becomes(`${id} is stored`, () => appendUnique(server, SOURCE, id), /stored|conflict/)
    await createContext(server, SOURCE, { dcbContext: true })
    await append('good')
    await callDcb(server, SOURCE, 'DcbEventStore/AddTags', tagsRequest(0, ['paid=yes']))
    await append('bad')
    await callDcb(server, SOURCE, 'DcbEventStore/RemoveTags', tagsRequest(0, ['paid=yes']))
    await recoverFirstEvent(server, COPY)
    // During a rolling upgrade this is due at once, so the source would publish it before it could be copied.
    await scheduleByKey(server, COPY, 'held', dueMs)
  },
  async check(server) {
    await becomes('the source has lost the tag', () => sourceEventIds(server, SOURCE, 'paid=yes'), [])
    await checkCopy(server, COPY)
  },
  async resume(server) {
    await myelin(server, `arm-context -c ${COPY} --yes`)
    await becomes('the due event is published', () => sourceEventIds(server, COPY), ['good', 'held'])
    // Only another recovery shows that the source still knows when its tags were changed.
    await recoverFirstEvent(server, 'rewound-again')
    await checkCopy(server, 'rewound-again')
  }
}

async function recoverFirstEvent(server: ServerProcess, copy: string): Promise<void> {
  const command = ['recover-context', '-c', SOURCE, '--into', copy, '--until', '0', '-S', server.url]
  const recover = async () => {
    const { exitCode, errors } = await runInProcess(command)
    return exitCode === 0 ? 'recovered' : errors
  }
  await becomes(`${copy} is recovered`, recover, /^recovered$|already contains a copy/)
  await createContext(server, copy, { dcbContext: true })
}

async function checkCopy(server: ServerProcess, copy: string): Promise<void> {
  await becomes('the mode', async () => (await listSchedules(server, copy)).mode, 'disarmed')
  await becomes('the events before the cut', () => sourceEventIds(server, copy), ['good'])
  await becomes('the tag at the cut', () => sourceEventIds(server, copy, 'paid=yes'), ['good'])
}
