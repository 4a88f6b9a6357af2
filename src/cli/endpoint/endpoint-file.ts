import {
  closeSync,
  constants,
  fstatSync,
  openSync,
  realpathSync,
  renameSync,
  rmSync,
  type Stats,
  statSync,
  writeFileSync
} from 'node:fs'
import { hostname } from 'node:os'
import { basename, dirname, join, sep } from 'node:path'
import {
  formatAddress,
  isOfAnotherUser,
  isProcessRunning,
  isWorldWritable,
  parseAddress
} from '../../kernel/index.js'
import type { LocalTls } from '../../wire/index.js'
import { isReadableByOwnerOf, type OpenedFile, readChecked } from './checked-read.js'

/** How commands reach a running node. A newer or older command may read it, so members are only ever added. It contains no secret. */
export interface NodeEndpoint {
  readonly pid: number
  /** The operating system's host name. The directory may be mounted on other machines too. */
  readonly machine: string
  readonly http: LocalPort & {
    readonly contextPath: string
    /** Whether the port listens on all interfaces. */
    readonly isWildcard: boolean
  }
  readonly grpc?: LocalPort | undefined
  /** Set if the actuator has a port of its own. */
  readonly actuator?: LocalPort | undefined
  /** The absolute path of the system token, if access control is enabled. */
  readonly tokenFile?: string | undefined
  /** Ties the content to the file that the node wrote. A copy, such as one from an archive or a repository, does not match it. */
  readonly inodes?: string | undefined
}

export interface LocalPort {
  /** The host at which this machine reaches the port. */
  readonly host: string
  readonly port: number
  readonly tls?: LocalTls | undefined
}

/** An endpoint file that was written on this machine. */
export interface EndpointFile {
  readonly path: string
  readonly endpoint: NodeEndpoint
  /** Whether the node's process exists. */
  readonly isRunning: boolean
  /** Whether a node of the current user or of root wrote this very file. Only then may it decide where the user's token goes. */
  readonly isOwn: boolean
  /**
   * Reads a file that the endpoint names. Returns undefined if the current user or the node's user may not read it, or if it is outside the
   * directory and the endpoint file is a copy.
   */
  read(path: string): Buffer | undefined
}

/** The port that commands use without an endpoint file. */
export const DEFAULT_HTTP_PORT = 8024
const FILE_NAME = 'myelin-endpoint.json'
const CONTEXT_PATH = /^(\/[\w.~-]+)*$/

/** Returns the locations of the file, in order. The second is for containers, whose working directory is read-only. */
function pathsIn(directory: string): string[] {
  return [join(directory, FILE_NAME), join(directory, 'data', FILE_NAME)]
}

/** Finds the endpoint of the node whose working directory this is. */
export function findEndpointFile(directory: string): EndpointFile | undefined {
  const files = pathsIn(directory).flatMap(path => readEndpointFile(path, directory) ?? [])
  return files.find(({ isRunning }) => isRunning) ?? files[0]
}

/** Writes the file atomically, and returns its path. Throws if no location is writable. */
export function writeEndpointFile(directory: string, endpoint: NodeEndpoint): string {
  const errors: unknown[] = []
  for (const path of pathsIn(directory)) {
    try {
      const temporary = `${path}.${process.pid}`
      rmSync(temporary, { force: true })
      const descriptor = openSync(temporary, 'wx', 0o640)
      try {
        const inodes = inodesOf(statSync(directory), fstatSync(descriptor))
        writeFileSync(descriptor, `${JSON.stringify({ ...endpoint, inodes }, undefined, 2)}\n`)
      } finally {
        closeSync(descriptor)
      }
      renameSync(temporary, path)
      return path
    } catch (error) {
      errors.push(error)
    }
  }
  throw errors[0]
}

/**
 * Removes this process's file if it names the default port, so that commands reach whichever server uses that port next. Any other file
 * stays, because without it, commands that are meant for this node would go to the default port.
 */
export function releaseEndpointFile(directory: string): void {
  const file = findEndpointFile(directory)
  try {
    if (file?.endpoint.pid === process.pid && file.endpoint.http.port === DEFAULT_HTTP_PORT) rmSync(file.path)
  } catch {
    // Commands recognize a stale file.
  }
}

/** Returns undefined if the file is missing, unreadable, malformed, untrusted or from another machine. */
function readEndpointFile(path: string, directory: string): EndpointFile | undefined {
  try {
    const parent = statSync(directory)
    // The file decides where tokens are sent, and in a directory such as /tmp, anyone can create it, or a link to another one.
    const file = readChecked(
      path,
      ({ stats, realPath }) =>
        (!isOfAnotherUser(stats) || stats.uid === parent.uid) &&
        !isWorldWritable(stats) &&
        realPath === join(realpathSync(dirname(path)), basename(path))
    )
    if (file === undefined) return undefined
    const { stats, content } = file
    const endpoint = JSON.parse(content.toString()) as NodeEndpoint
    if (endpoint.machine !== hostname() || !isWellFormed(endpoint)) return undefined
    const isGroupWritable = process.platform !== 'win32' && (stats.mode & constants.S_IWGRP) !== 0
    const isOriginal = endpoint.inodes === inodesOf(parent, stats) && !isGroupWritable
    const mayName = (named: OpenedFile) =>
      isReadableByOwnerOf(stats, named) &&
      (isOriginal || named.realPath.startsWith(realpathSync(directory) + sep))
    return {
      path,
      endpoint,
      isRunning: isProcessRunning(endpoint.pid),
      isOwn: isOriginal && !isOfAnotherUser(stats),
      read: named => readChecked(named, mayName)?.content
    }
  } catch {
    return undefined
  }
}

/** Checks the members from which addresses are built, so that none of them can smuggle in another host. */
function isWellFormed({ pid, http, grpc, actuator }: NodeEndpoint): boolean {
  const isAddress = ({ host, port }: LocalPort) =>
    Number.isInteger(port) && parseAddress(formatAddress(host, port))?.host === host
  return (
    Number.isInteger(pid) &&
    pid > 0 &&
    typeof http.contextPath === 'string' &&
    CONTEXT_PATH.test(http.contextPath) &&
    [http, grpc, actuator].every(port => port === undefined || isAddress(port))
  )
}

function inodesOf(directory: Stats, file: Stats): string {
  return `${directory.ino}/${file.ino}`
}
