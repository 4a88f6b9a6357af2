import { constants, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { isProcessRunning, type Logger, withOpenFile } from '../kernel/index.js'

const FILE_NAME = 'AxonIQ.pid'
/** Links are not followed, because in a shared directory, another user could place one that leads to any file. */
const READ = constants.O_NOFOLLOW | constants.O_RDONLY
const WRITE = constants.O_NOFOLLOW | constants.O_WRONLY | constants.O_CREAT | constants.O_TRUNC

/** The server's PID file. Only scripts use it, so a failure to write the file does not stop the server. */
export class PidFile {
  /** The file's contents before this server overwrote it. */
  #previous: string | undefined

  private constructor(
    private readonly file: string,
    private readonly content: string,
    private readonly log: Logger
  ) {}

  static write(directory: string, log: Logger): PidFile {
    const pidFile = new PidFile(join(directory, FILE_NAME), `${process.pid}@${hostname()}`, log)
    pidFile.#write(directory)
    return pidFile
  }

  /** Removes the file, unless another server has overwritten it. If the file's previous owner is still running, restores that PID. */
  remove(): void {
    try {
      if (!existsSync(this.file) || read(this.file) !== this.content) return
      if (this.#previous !== undefined && isRunning(this.#previous)) write(this.file, this.#previous)
      else rmSync(this.file)
    } catch (error) {
      this.log.warn({ file: this.file, error }, 'failed to remove PID file')
    }
  }

  #write(directory: string): void {
    try {
      mkdirSync(directory, { recursive: true })
      if (existsSync(this.file)) this.#warnAboutExisting()
      write(this.file, this.content)
    } catch (error) {
      this.log.warn({ file: this.file, error }, 'failed to write PID file; continuing without it')
    }
  }

  #warnAboutExisting(): void {
    this.#previous = read(this.file)
    this.log.warn(
      { file: this.file, content: this.#previous },
      'replacing existing PID file; either the last shutdown was unclean or another server is running in this directory'
    )
  }
}

function read(file: string): string {
  return withOpenFile(file, descriptor => readFileSync(descriptor, 'utf8').trim(), READ)
}

function write(file: string, content: string): void {
  withOpenFile(file, descriptor => writeFileSync(descriptor, `${content}\n`), WRITE)
}

function isRunning(content: string): boolean {
  const [, pid, host] = /^(\d+)@(.+)$/.exec(content) ?? []
  return host === hostname() && Number(pid) !== process.pid && isProcessRunning(Number(pid))
}
