import assert from 'node:assert'
import { once } from 'node:events'
import { type Attack, LARGE_PAYLOAD_BYTES, type Target } from './attack.js'
import { DCB_CONTEXT, type Fixture, PACKAGE } from './fixture.js'

const ERASE = '/myelin.PersonalData/Erase'
const fill = (unit: string) => unit.repeat(LARGE_PAYLOAD_BYTES / unit.length)
const base64 = (text: string) => Buffer.from(text).toString('base64')

/** Payloads that are expensive to parse or to search. */
const PAYLOADS: Readonly<Record<string, () => string>> = {
  'many empty arrays': () => `[${fill('[],')}0]`,
  'many numbers at great depth': () => `${'['.repeat(499)}${fill('0,')}0${']'.repeat(499)}`,
  'many XML elements': () => `<a>${fill('<b/>')}</a>`
}

/** Returns a target whose attacker previews an erasure, for which the node must read what the attacker has stored. */
export function erasureTarget(fixture: Fixture): Target {
  let people = 0
  const erasing = (name: string, kind: Attack['kind'], snapshot: () => string, rest = () => '0'): Attack => ({
    name,
    kind,
    async launch() {
      const client = fixture.client(DCB_CONTEXT)
      const call = (path: string, request: object) =>
        once(
          client
            .duplex(path)
            .end(fixture.encode(path, JSON.stringify(request)))
            .resume(),
          'end'
        )
      const [person, key] = [`${people++}`, base64('erasure')]
      const event = { name: 'Joined', payload: base64(`{"email":"ada@example.com","rest":${rest()}}`) }
      const tag = [{ key: base64('person'), value: base64(person) }]
      await call(`${PACKAGE}event.dcb.DcbEventStore/Append`, { event: [{ event, tag }] })
      await call(`${PACKAGE}event.dcb.DcbSnapshotStore/Add`, {
        key,
        snapshot: { name: 'S', payload: base64(snapshot()) }
      })
      const version = [{ type: 'Joined', number: 1, path: ['email'] }]
      const outcome = await call(ERASE, {
        tagKey: 'person',
        tagValue: person,
        isPreview: true,
        version
      }).then(
        () => 'OK',
        (error: { metadata?: { get(key: string): unknown[] } }) =>
          String(error.metadata?.get('axoniq-errorcode')[0])
      )
      assert.match(outcome, /^(OK|AXONIQ-2002)$/)
      await call(`${PACKAGE}event.dcb.DcbSnapshotStore/Delete`, { key, toSequence: 1 })
      return { outcomes: new Set([outcome]), close: () => client.close() }
    }
  })
  return {
    name: 'erasure of stored payloads',
    attacker: 'ALL',
    example: erasing('the example', 'cheap', () => '{}'),
    attacks: [
      ...Object.entries(PAYLOADS).map(([name, payload]) =>
        erasing(`a snapshot with ${name}`, 'request', payload)
      ),
      erasing('an event with many empty arrays', 'request', () => '{}', PAYLOADS['many empty arrays'])
    ]
  }
}
