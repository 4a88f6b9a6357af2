import childProcess from 'node:child_process'
import crypto from 'node:crypto'
import dns from 'node:dns'
import fs from 'node:fs'
import http from 'node:http'
import http2 from 'node:http2'
import net from 'node:net'
import os from 'node:os'
import timers from 'node:timers'
import timerPromises from 'node:timers/promises'
import tls from 'node:tls'

/** The values that all files in a process share, by name. */
export type ProcessState = ReadonlyMap<string, unknown>

/** The objects whose members a test is likely to replace. */
const SHARED_OBJECTS = {
  globalThis,
  Buffer,
  console,
  Date,
  Math,
  childProcess,
  crypto,
  dns,
  dnsPromises: dns.promises,
  fs,
  fsPromises: fs.promises,
  http,
  http2,
  net,
  os,
  timers,
  timerPromises,
  tls
}

/** Libraries add members when they are loaded, which is harmless. So only the members that Node.js itself has are watched. */
const MEMBERS = Object.entries(SHARED_OBJECTS).flatMap(([name, object]) =>
  Object.entries(Object.getOwnPropertyDescriptors(object))
    // A getter may load a module, or warn of a deprecation.
    .filter(([, descriptor]) => 'value' in descriptor)
    .map(([key]) => ({ name: `${name}.${key}`, object, key }))
    // graceful-fs, which Playwright contains, wraps these when it is loaded, and leaves their behaviour as it is.
    .filter(member => member.name !== 'fs.close' && member.name !== 'fs.closeSync')
)

export function processState(): ProcessState {
  return new Map<string, unknown>([
    ...MEMBERS.map(({ name, object, key }) => [name, Reflect.get(object, key)] as const),
    ...Object.entries(process.env).map(([name, value]) => [`process.env.${name}`, value] as const),
    ['process.exitCode', process.exitCode],
    ['the working directory', process.cwd()],
    ['the user', process.geteuid?.()],
    ['the listeners for uncaught errors', process.listenerCount('uncaughtException')],
    ['the listeners for unhandled rejections', process.listenerCount('unhandledRejection')]
  ])
}

/** Returns the names of the values that differ from those in `before`. */
export function changesSince(before: ProcessState): string[] {
  const now = processState()
  const names = new Set([...before.keys(), ...now.keys()])
  return [...names].filter(name => !Object.is(before.get(name), now.get(name)))
}
