import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { filesWith } from '../../../support/files-with.js'

export const MASTER = 'jJ3vT0mQ8r5xWc1yLh7uBn4sEa9dKf2gZp6oVi+XtAM='
export const OTHER_MASTER = 'Qw8eRt2yUi6oPa1sDf5gHj9kLz3xCv7bNm0+/4qWeRs='

/** Installs the master secret in a node's directory, and returns the directory. */
export function withSecret(directory: string, secret = MASTER, name = 'master'): string {
  mkdirSync(join(directory, 'secrets'), { recursive: true })
  writeFileSync(join(directory, 'secrets', name), `${secret}\n`)
  return directory
}

/** Returns the wrapped keys that a node's journal holds, oldest first. */
export function wrappedKeys(directory: string): string[] {
  return filesWith(directory, '"plugin":"encryption"').flatMap(file =>
    Array.from(readFileSync(file, 'latin1').matchAll(/\["[\w-]{22}","([\w-]{80})"\]/g), match => match[1]!)
  )
}

/** Returns the files that hold any quarter of a wrapped key, because the state store's compression may split it. */
export function filesWithKey(directory: string, wrapped: string): string[] {
  return [...new Set(wrapped.match(/.{20}/g)!.flatMap(quarter => filesWith(directory, quarter)))]
}

/** Returns the email of each event that a node serves. */
export async function emails(url: string, aggregateId: string, path = 'events'): Promise<unknown[]> {
  const text = await (await fetch(`${url}/v1/${path}?aggregateId=${aggregateId}`)).text()
  if (text.includes('AXONIQ-')) throw new Error(text)
  return Array.from(
    text.matchAll(/^data:(.*)$/gm),
    ([, event]) => JSON.parse(JSON.parse(event!).payload.data).email
  )
}

/** Appends the first event of an aggregate. */
export async function register(url: string, id: string, email: string, type = 'Joined'): Promise<void> {
  const payload = { type, data: JSON.stringify({ email }) }
  const messages = [{ aggregateType: 'Member', aggregateIdentifier: id, aggregateSequenceNumber: 0, payload }]
  const response = await fetch(`${url}/v1/events`, {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify({ messages })
  })
  if (!response.ok) throw new Error(await response.text())
}
