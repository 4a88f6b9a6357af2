import {
  closeSync,
  fstatSync,
  openSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  type Stats,
  statSync,
  writeFileSync
} from 'node:fs'
import { hostname } from 'node:os'
import { dirname, join } from 'node:path'
import { isProcessRunning } from '../../kernel/index.js'
import type { LocalTls } from '../../wire/index.js'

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
  /** Reads a file that the endpoint names. Returns undefined if the current user or the node's user may not read it. */
  read(path: string): Buffer | undefined
}

/** The port that commands use without an endpoint file. */
export const DEFAULT_HTTP_PORT = 8024
const FILE_NAME = 'myelin-endpoint.json'
/** The permission bits for others. Those for the group are three bits higher. */
const READ = 0o4
const WRITE = 0o2
const SEARCH = 0o1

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
      writeFileSync(temporary, `${JSON.stringify(endpoint, undefined, 2)}\n`, { flag: 'wx', mode: 0o640 })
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
    const writer = statSync(path)
    // The file decides where tokens are sent, and in a directory such as /tmp, anyone can create it.
    if (![process.getuid?.() ?? writer.uid, statSync(directory).uid].includes(writer.uid)) return undefined
    // Windows has no such bit, and reports it as set.
    if (process.platform !== 'win32' && (writer.mode & WRITE) !== 0) return undefined
    const endpoint = JSON.parse(readFileSync(path, 'utf8')) as NodeEndpoint
    const { machine, pid, http } = endpoint
    if (machine !== hostname() || !(pid > 0) || typeof http.host !== 'string') return undefined
    return { path, endpoint, isRunning: isProcessRunning(pid), read: file => readOnBehalfOf(writer, file) }
  } catch {
    return undefined
  }
}

/** Checks the writer's access, so that a compromised node cannot make `sudo myelin` send it a file that only root may read. */
function readOnBehalfOf(writer: Stats, path: string): Buffer | undefined {
  const grants = ({ uid, gid, mode }: Stats, bit: number) =>
    uid === writer.uid || (mode & (bit | (gid === writer.gid ? bit << 3 : 0))) !== 0
  const isReachable = (file: string): boolean =>
    dirname(file) === file || (grants(statSync(dirname(file)), SEARCH) && isReachable(dirname(file)))
  try {
    if ([0, process.getuid?.()].includes(writer.uid)) return readFileSync(path)
    const real = realpathSync(path)
    // The open file is checked, because the writer could replace it with a link between a check by name and the read.
    const descriptor = openSync(real, 'r')
    try {
      return grants(fstatSync(descriptor), READ) && isReachable(real) ? readFileSync(descriptor) : undefined
    } finally {
      closeSync(descriptor)
    }
  } catch {
    return undefined
  }
}
