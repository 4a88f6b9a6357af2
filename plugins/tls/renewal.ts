import { type Clock, type Logger, reasonOf, type Timer } from '../../src/kernel/index.js'
import { daysUntilExpiry, isExpiring, monitoredCertificates } from './expiry.js'
import { formatDate } from './material/key-pair.js'
import { type FileContents, parseTlsMaterial, readTlsFiles } from './material/material.js'
import { subjectOf } from './material/names.js'
import type { TlsPortState } from './tls-port-state.js'

export interface CertificateReloaderOptions {
  readonly ports: readonly TlsPortState[]
  readonly clock: Clock
  readonly log: Logger
  /** The polling interval; 0 disables polling. */
  readonly intervalMs: number
}

const REMINDER_MS = 24 * 60 * 60_000

/**
 * Polls the certificate files and reloads them when they change. It compares contents rather than modification times, because Kubernetes
 * replaces files by switching a symlink. Tools write the key and the certificate separately, so a port keeps its old certificate until all
 * of its new files are consistent.
 */
export class CertificateReloader {
  readonly #timer: Timer | undefined
  readonly #remindedMs = new Map<TlsPortState, number>()
  #isPolling = false

  constructor(private readonly options: CertificateReloaderOptions) {
    const { clock, intervalMs, ports } = options
    if (intervalMs > 0 && ports.length > 0) this.#timer = clock.every(intervalMs, () => void this.poll())
    this.#remind()
  }

  stop(): void {
    this.#timer?.cancel()
  }

  /** Checks all ports for changed files. Never rejects; problems are logged. */
  async poll(): Promise<void> {
    // Polls must not pile up while the disk is unresponsive.
    if (this.#isPolling) return
    this.#isPolling = true
    for (const port of this.options.ports) await this.#renew(port)
    this.#isPolling = false
    this.#remind()
  }

  async #renew(port: TlsPortState): Promise<void> {
    const { log, clock } = this.options
    const { config, material: served } = port
    try {
      const files = await readTlsFiles(config)
      if (isSame(files, served.files)) {
        port.reloadError = undefined
        return
      }
      const material = await parseTlsMaterial(config, files, clock.now())
      port.serve(material)
      const { certificate, warnings } = material
      log.info(
        { port: config.port, name: subjectOf(certificate), validUntil: formatDate(certificate.validTo) },
        'reloaded certificates'
      )
      for (const warning of warnings) log.warn({ port: config.port }, warning)
    } catch (error) {
      const reason = reasonOf(error)
      if (reason === port.reloadError) return
      port.reloadError = reason
      log.warn(
        { port: config.port, reason, validUntil: formatDate(served.certificate.validTo) },
        'rejected the updated certificate files; serving the previous certificate until the files are valid'
      )
    }
  }

  #remind(): void {
    const { ports, clock, log } = this.options
    const nowMs = clock.now()
    for (const port of ports) {
      const certificate = monitoredCertificates(port.material).find(one => isExpiring(one, nowMs))
      const isDue = nowMs - (this.#remindedMs.get(port) ?? Number.NEGATIVE_INFINITY) >= REMINDER_MS
      if (!isDue || certificate === undefined) continue
      this.#remindedMs.set(port, nowMs)
      const days = daysUntilExpiry(certificate, nowMs)
      const fields = {
        port: port.config.port,
        name: subjectOf(certificate),
        days,
        validUntil: formatDate(certificate.validTo)
      }
      log.warn(fields, days < 0 ? 'certificate has expired; renew it' : 'certificate expires soon; renew it')
    }
  }
}

function isSame(one: FileContents, other: FileContents): boolean {
  return [...one].every(([file, content]) => other.get(file)?.equals(content))
}
