import { randomBytes } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Myelin } from './myelin.js'
import { EVENT_TYPE } from './sample-event.js'

/** The properties that a server needs for `encrypt`. */
export const ENCRYPTION_PROPERTIES = { 'myelin.plugins': '+encryption' }

/** Whose data the events hold: that of one person, or each that of its entity. */
export const SUBJECT = { one: '$.from', perEntity: 'tag.account' } as const

const MASTER_SECRET = randomBytes(32).toString('base64')

/** Makes a single node encrypt two fields of every event in a context. */
export async function encrypt(system: Myelin, context: string, subject: string): Promise<void> {
  const secrets = join(system.server().directory, 'secrets')
  mkdirSync(secrets, { recursive: true })
  writeFileSync(join(secrets, 'master'), MASTER_SECRET)
  const plugin = ['-p', 'encryption', '-c', context]
  const fields = ['$.to', '$.description'].map(field => `${EVENT_TYPE}:${subject}:${field}`)
  await system.run('configure-plugin', ...plugin, '-prop', 'key=secret:master', `fields=${fields}`)
  await system.run('activate-plugin', ...plugin)
}
