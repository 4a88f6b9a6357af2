import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { join } from 'node:path'
import type { Logger } from '../kernel/index.js'

const FILE_NAME = 'AxonIQ.pid'

/** Tells scripts the process id of the server. The server does not need the file, and also runs if it cannot be written. */
export class PidFile {
  /** Content of the file before this server replaced it. */
  #other: string | undefined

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

  /** Removes the file unless another server has replaced it. Restores the previous content if its server is still running. */
  remove(): void {
    try {
      if (!existsSync(this.file) || readFileSync(this.file, 'utf8').trim() !== this.content) return
      if (this.#other !== undefined && isRunning(this.#other)) writeFileSync(this.file, `${this.#other}\n`)
      else rmSync(this.file)
    } catch (error) {
      this.log.warn({ file: this.file, error }, 'the process id file could not be removed')
    }
  }

  #write(directory: string): void {
    try {
      mkdirSync(directory, { recursive: true })
      if (existsSync(this.file)) this.#warnAboutOther()
      writeFileSync(this.file, `${this.content}\n`)
    } catch (error) {
      this.log.warn(
        { file: this.file, error },
        'the process id file could not be written; the server starts without it'
      )
    }
  }

  #warnAboutOther(): void {
    this.#other = readFileSync(this.file, 'utf8').trim()
    this.log.warn(
      { file: this.file, content: this.#other },
      'a process id file is there already, and is replaced: the last stop was not clean, or another server runs in this directory'
    )
  }
}

function isRunning(content: string): boolean {
  const [, pid, host] = /^(\d+)@(.+)$/.exec(content) ?? []
  if (host !== hostname() || Number(pid) === process.pid) return false
  try {
    return process.kill(Number(pid), 0)
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM'
  }
}
