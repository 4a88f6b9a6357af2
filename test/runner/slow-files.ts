/**
 * Path prefixes that only `npm run test:all` runs, so that `npm test` finishes within five minutes on two cores, including the first build.
 * Add a file here if it takes more than about five seconds.
 */
export const SLOW_FILES = [
  'test/access/access-control.test.ts',
  'test/access/passwords.test.ts',
  'test/cli/admin-commands.test.ts',
  'test/cli/convert-context.test.ts',
  'test/cli/dcb-contexts.test.ts',
  'test/cli/quarantine.test.ts',
  'test/cli/security-settings.test.ts',
  'test/cli/start-scripts.test.ts',
  'test/cluster/deployments/',
  'test/cluster/forked-history.test.ts',
  'test/cluster/formation.test.ts',
  'test/cluster/health/stuck-work.test.ts',
  'test/cluster/late-access.test.ts',
  'test/cluster/lost-journal.test.ts',
  'test/cluster/membership/first-quorum.test.ts',
  'test/cluster/membership/unregistered-voter.test.ts',
  'test/cluster/preserved-stores.test.ts',
  'test/cluster/processes/',
  'test/cluster/quorum-recovery.test.ts',
  'test/cluster/repair/',
  'test/cluster/replicas/failing-volume.test.ts',
  'test/cluster/replicas/missing-volume.test.ts',
  'test/cluster/replicas/quarantine.test.ts',
  'test/cluster/retention/',
  'test/cluster/secured/',
  'test/cluster/stale-configuration.test.ts',
  'test/cluster/template.test.ts',
  'test/cluster/transformations/',
  'test/compat/',
  'test/consensus/driver/idle-groups.test.ts',
  'test/consensus/driver/with-journal.test.ts',
  'test/consensus/driver/random-rollbacks.test.ts',
  'test/docs/guides.test.ts',
  'test/docs/tutorials.test.ts',
  'test/durability/',
  'test/eventstore/crash.test.ts',
  'test/eventstore/dcb/tag-index.test.ts',
  'test/eventstore/dcb/conditional-appends.test.ts',
  'test/eventstore/lost-state.test.ts',
  'test/eventstore/old-aggregates.test.ts',
  'test/eventstore/rebuilt-indexes.test.ts',
  'test/eventstore/recovery.test.ts',
  'test/eventstore/removal-crash.test.ts',
  'test/eventstore/stored-extents.test.ts',
  'test/eventstore/streams/processes.test.ts',
  'test/eventstore/streams/selection.test.ts',
  'test/eventstore/transfer-crash.test.ts',
  'test/eventstore/transfer-ranges.test.ts',
  'test/eventstore/transfer-stream.test.ts',
  'test/eventstore/transfer.test.ts',
  'test/eventstore/transformations/power-cuts.test.ts',
  'test/hostile/',
  'test/kernel/bundle.test.ts',
  'test/kernel/examples.test.ts',
  'test/kernel/plugin-recipes.test.ts',
  'test/plugins/backup/',
  'test/plugins/dashboard/application.test.ts',
  'test/plugins/dashboard/behind-proxy.test.ts',
  'test/plugins/dashboard/cluster.test.ts',
  'test/plugins/dashboard/members.test.ts',
  'test/plugins/dashboard/one-node.test.ts',
  'test/plugins/dashboard/overview.test.ts',
  'test/plugins/grpc/over-grpc-js.test.ts',
  'test/plugins/rest/api-description.test.ts',
  'test/plugins/rest/contract.test.ts',
  'test/plugins/rest/login.test.ts',
  'test/plugins/rest/operations.test.ts',
  'test/plugins/rest/swagger-ui.test.ts',
  'test/plugins/rocksdb/classic-level.test.ts',
  'test/plugins/rocksdb/corruption.test.ts',
  'test/plugins/rocksdb/newest-lts.test.ts',
  'test/plugins/rocksdb/open-state-store.test.ts',
  'test/plugins/rocksdb/rocksdb.test.ts',
  'test/plugins/tls/files.test.ts',
  'test/plugins/tls/nodes.test.ts',
  'test/plugins/tls/ports.test.ts',
  'test/plugins/tls/renewal.test.ts',
  'test/search/two-nodes.test.ts',
  'test/simulation/cluster/',
  'test/simulation/simulation.test.ts',
  'test/storage/journal/crash.test.ts',
  'test/storage/journal/journal.test.ts',
  'test/storage/journal/raft-traffic-corruption.test.ts',
  'test/storage/journal/raft-traffic-errors.test.ts',
  'test/storage/journal/raft-traffic.test.ts',
  'test/storage/segments/segment-crash.test.ts',
  'test/storage/segments/segment-corruption.test.ts',
  'test/storage/segments/segment-repair.test.ts',
  'test/upgrade/',
  'test/wire/http2/h2spec.test.ts',
  'test/wire/scan.test.ts'
]

/** Slow files that always run, so that `npm test` covers a real client, a restart and a multi-process cluster. */
export const ALWAYS_RUN = [
  'test/cluster/processes/any-node.test.ts',
  'test/compat/node-stubs.test.ts',
  'test/durability/restart.test.ts'
]

/**
 * Files that need two cores to themselves, because their clients must respond within the server's timeouts. They run last, one at a time.
 */
export const RUN_ALONE = [
  'test/cluster/processes/roaming.test.ts',
  'test/compat/axon-framework-5.test.ts',
  'test/hostile/bounds.test.ts'
]

/**
 * Path prefixes of long tests that use simulated time. Running slowly cannot change their results, so they run alongside the others at the
 * lowest priority and use otherwise idle CPU time.
 */
const RUN_IN_BACKGROUND = ['test/simulation/cluster/', 'test/simulation/simulation.test.ts']

export function runsInBackground(file: string): boolean {
  return RUN_IN_BACKGROUND.some(start => file.startsWith(start))
}

export function isSlow(file: string): boolean {
  return SLOW_FILES.some(start => file.startsWith(start)) && !ALWAYS_RUN.includes(file)
}
