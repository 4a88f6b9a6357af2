import { spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  copyFileSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readFileSync,
  readlinkSync,
  symlinkSync,
  writeFileSync
} from 'node:fs'
import { join } from 'node:path'
import { killOnExit } from '../support/process-guard.js'
import { repository } from '../support/repository.js'
import { shippedServer } from '../support/shipped-server.js'

const DOCKER = join(repository, 'deploy/docker')
const dockerfile = readFileSync(join(DOCKER, 'Dockerfile'), 'utf8')
const instruction = (name: string) => new RegExp(`^${name} (.*)`, 'm').exec(dockerfile)![1]!

/** What the Dockerfile declares. */
export const IMAGE = {
  entrypoint: JSON.parse(instruction('ENTRYPOINT')) as string[],
  workdir: instruction('WORKDIR'),
  user: Number(instruction('USER')),
  env: { PATH: '/opt/bin:/usr/bin:/bin', ...Object.fromEntries([instruction('ENV').split('=')]) }
}

/** The host's directories that take the place of the base image. */
const SYSTEM = ['/usr', '/bin', '/sbin', '/lib', '/lib64', '/dev'].filter(existsSync)

export interface Mount {
  readonly source: string
  readonly target: string
  readonly isReadOnly: boolean
}

export interface ContainerOptions {
  /** The container's root directory, from `createRoot`. */
  readonly root: string
  readonly isRootReadOnly: boolean
  readonly mounts: readonly Mount[]
  /** The command prefix that enters the pod's network namespace and sets its host name. */
  readonly prefix: readonly string[]
  readonly user: number
  readonly groups: readonly [primary: number, ...supplementary: number[]]
  readonly env: Readonly<Record<string, string>>
}

/** Lays out a root directory as the Dockerfile does, with this checkout as the package. Names resolve only through its `etc/hosts`. */
export function createRoot(root: string): void {
  shippedServer()
  for (const path of ['etc', 'proc', 'opt/bin', 'opt/myelin', 'axonserver/data'])
    mkdirSync(join(root, path), { recursive: true })
  for (const path of SYSTEM) {
    if (lstatSync(path).isSymbolicLink()) symlinkSync(readlinkSync(path), join(root, path))
    else mkdirSync(join(root, path))
  }
  writeFileSync(join(root, 'etc/nsswitch.conf'), 'hosts: files\n')
  writeFileSync(join(root, 'opt/bin/node'), '')
  symlinkSync('/opt/myelin/bin/myelin.cjs', join(root, 'opt/bin/myelin'))
  symlinkSync('data/_security', join(root, 'axonserver/security'))
  copyFileSync(join(DOCKER, 'axonserver.properties'), join(root, 'axonserver/axonserver.properties'))
}

/** A process that runs as PID 1 in a root directory of its own, without capabilities. Its mounts disappear with it. */
export class Container {
  output = ''
  exitCode: number | undefined
  readonly exited: Promise<number>
  readonly #pid: number

  constructor(options: ContainerOptions, command: readonly string[]) {
    const [group, ...groups] = options.groups
    const [file, ...args] = [
      ...options.prefix,
      ...['unshare', '--mount', '--pid', '--fork', 'sh', '-ec', `${mountScript(options)}\nexec "$@"`, 'sh'],
      ...['chroot', options.root, 'setpriv', `--reuid=${options.user}`, `--regid=${group}`],
      ...[`--groups=${[group, ...groups]}`, '--no-new-privs', '--bounding-set=-all'],
      ...['env', '-i', '-C', IMAGE.workdir, ...Object.entries(options.env).map(entry => entry.join('='))],
      ...command
    ]
    const child = spawn(file!, args, { stdio: ['ignore', 'pipe', 'pipe'], detached: true })
    killOnExit(child)
    this.#pid = child.pid!
    for (const stream of [child.stdout, child.stderr]) stream.on('data', chunk => (this.output += chunk))
    this.exited = once(child, 'close').then(([code]) => {
      this.exitCode = (code as number | null) ?? -1
      return this.exitCode
    })
  }

  /** Sends SIGTERM, and SIGKILL after the grace period, or at once if that is 0. Resolves with the exit code. */
  async stop(graceMs: number): Promise<number> {
    if (graceMs > 0) this.#signal('SIGTERM')
    const timer = setTimeout(() => this.#signal('SIGKILL'), graceMs)
    return this.exited.finally(() => clearTimeout(timer))
  }

  #signal(signal: NodeJS.Signals): void {
    try {
      if (this.exitCode === undefined) process.kill(-this.#pid, signal)
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
    }
  }
}

function mountScript({ root, isRootReadOnly, mounts }: ContainerOptions): string {
  const system = SYSTEM.filter(path => !lstatSync(path).isSymbolicLink())
  const bind = (source: string, target: string, isReadOnly: boolean) =>
    `mount --rbind ${isReadOnly ? '-o ro' : ''} '${source}' '${join(root, target)}'`
  for (const { target } of mounts) mkdirSync(join(root, target), { recursive: true })
  return [
    bind(root, '.', isRootReadOnly),
    ...system.map(path => bind(path, path, true)),
    bind(repository, 'opt/myelin', true),
    bind(process.execPath, 'opt/bin/node', true),
    `mount -t proc proc '${join(root, 'proc')}'`,
    ...mounts.map(({ source, target, isReadOnly }) => bind(source, target, isReadOnly))
  ].join('\n')
}
