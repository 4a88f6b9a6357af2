// Nearly every module and test imports this file, so it exports only interfaces and small helpers. To run a kernel, import kernel.ts.
export {
  ADDRESS_FORMATS,
  canonicalHost,
  formatAddress,
  isLoopback,
  isSameHost,
  isWildcard,
  localHostOf,
  lookupAddresses,
  lookupHost,
  parseAddress,
  parseBindAddress,
  stripIpv6Brackets
} from './address.js'
export type { ContentHolder, Owner } from './admission/account.js'
export {
  Admission,
  AdmissionControl,
  NO_CONTEXT,
  SERVER_OWNER,
  unlimitedReservation
} from './admission/admission.js'
export { FLUSH_MS_MAX, flushContent } from './admission/content-holders.js'
export type { Loan } from './admission/loan.js'
export { UNAUTHENTICATED } from './admission/policy.js'
export type { Reservation } from './admission/reservation.js'
export { retainableSlice, SlicePacker } from './admission/retainable-slice.js'
export type { SharedResource } from './admission/shared-resource.js'
export { BackgroundTask } from './async/background-task.js'
export { batched, coalesced } from './async/batching.js'
export { DelayedTask } from './async/delayed-task.js'
export { InFlightTracker } from './async/in-flight-tracker.js'
export { KeyedQueue } from './async/keyed-queue.js'
export { Mutex } from './async/mutex.js'
export { Scheduler, SchedulerToken, systemScheduler, type TaskOwner, TURN_MS } from './async/scheduler.js'
export { type Limiter, Semaphore } from './async/semaphore.js'
export { SingleFlight } from './async/single-flight.js'
export { sleep, yieldToEventLoop } from './async/sleep.js'
export { Throttle } from './async/throttle.js'
export { TimeSlice } from './async/time-slice.js'
export { TIMED_OUT, withTimeout } from './async/timeout.js'
export { BufferCollector, freeBuffer, withFullCollections } from './buffer-collector.js'
export { shareOf } from './caller-share.js'
export { Clock, systemClock, type Timer } from './clock.js'
export { defaultBoolean, defaultNumber } from './config/defaults.js'
export { ConfigurationReport, type EffectiveProperty, SECRET_MASK } from './config/effective.js'
export { parseBoolean, parseDataSize, parseDuration, parseList } from './config/formats.js'
export { inspectConfiguration } from './config/inspect.js'
export { nodeIdentity } from './config/node-identity.js'
export type { PropertyName } from './config/property-table.js'
export { isEndpointAvailable } from './config/security/actuator-access.js'
export { findMtlsBypasses, findUnauthenticatedPorts } from './config/security/exposures.js'
export { findTlsEnablingProperty, httpClientAuth, type TlsPort } from './config/security/tls-settings.js'
export { type TrustedProxies, trustedProxies } from './config/security/trusted-proxies.js'
export { ContextPlugin, type ServiceInstance } from './context-plugin.js'
export { escapeControls, escapeLine } from './control-characters.js'
export { type Binding, contribute, provide } from './di/binding.js'
export { all, type Dependency, lazy, optional, type Resolved } from './di/dependency.js'
export { extensionPoint, perContextToken, type Token, token } from './di/token.js'
export { BUCKET_BOUNDS_MS, DurationHistogram } from './duration-histogram.js'
export { DurationTimer, DurationWindow } from './duration-timer.js'
export { Fatal } from './fatal.js'
export { Fifo } from './fifo.js'
export { formatList } from './format-list.js'
export { type Health, HealthCheck, type HealthStatus, healthOf, type Problem } from './health.js'
export { InFlightMap } from './in-flight-map.js'
export type { Kernel, KernelOptions } from './kernel.js'
export { reasonOf } from './kernel-error.js'
export { KERNEL_ERRORS } from './kernel-error-table.js'
export { DashboardAddress, KernelInfo, type KernelPhase } from './kernel-info.js'
export { type AddOn, findAddOns, loadAddOnCommand } from './loader/add-ons.js'
export { defaultPlugins } from './loader/default-plugins.js'
export type { PluginCommandEntry } from './loader/plugin-commands.js'
export { Logger, type LogMethod, silentLogger } from './logger.js'
export { isAuditLogger, LOG_LEVELS, type LoggerLevel, parseLevel } from './logging/level-table.js'
export { LoggerControl } from './logging/logger-control.js'
export { lruCache } from './lru-cache.js'
export { ManualClock } from './manual-clock.js'
export {
  counter,
  diagnostic,
  gauge,
  histogram,
  type Measurement,
  MetricsSource,
  maxGauge,
  rateGauges,
  type Tags,
  timer
} from './measurements.js'
export { isOfAnotherUser, isWorldWritable, withOpenFile } from './open-file.js'
export { parseTime } from './parse-time.js'
export {
  type CheckContext,
  definePlugin,
  type FindingDeclaration,
  type Findings,
  type Plugin,
  type PropertyDeclaration
} from './plugin.js'
export { isProcessRunning } from './process-running.js'
export { readBundledFile, readProduct } from './product.js'
export { publicLabelsOf } from './public-labels.js'
export { type QuoteSource, withoutMessage } from './quote.js'
export { RateMeter } from './rate-meter.js'
export { PluginSettings, Settings } from './settings.js'
export { shellQuote } from './shell-quote.js'
