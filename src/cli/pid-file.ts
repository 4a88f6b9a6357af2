import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { isProcessRunning, type Logger } from '../kernel/index.js'

const FILE_NAME = 'AxonIQ.pid'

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
      if (!existsSync(this.file) || readFileSync(this.file, 'utf8').trim() !== this.content) return
      if (this.#previous !== undefined && isRunning(this.#previous))
        writeFileSync(this.file, `${this.#previous}\n`)
      else rmSync(this.file)
    } catch (error) {
      this.log.warn({ file: this.file, error }, 'failed to remove PID file')
    }
  }

  #write(directory: string): void {
    try {
      mkdirSync(directory, { recursive: true })
      if (existsSync(this.file)) this.#warnAboutExisting()
      writeFileSync(this.file, `${this.content}\n`)
    } catch (error) {
      this.log.warn({ file: this.file, error }, 'failed to write PID file; continuing without it')
    }
  }

  #warnAboutExisting(): void {
    this.#previous = readFileSync(this.file, 'utf8').trim()
    this.log.warn(
      { file: this.file, content: this.#previous },
      'replacing existing PID file; either the last shutdown was unclean or another server is running in this directory'
    )
  }
}

function isRunning(content: string): boolean {
  const [, pid, host] = /^(\d+)@(.+)$/.exec(content) ?? []
  return host === hostname() && Number(pid) !== process.pid && isProcessRunning(Number(pid))
}
