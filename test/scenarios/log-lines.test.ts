import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { repository } from '../support/repository.js'

/**
 * The wording of etcd-io/raft's log lines, with `%` for a value. Its scenario files compare these byte for byte. Our own scenarios cannot
 * protect them, because `UPDATE=1` records whatever the core prints. Change a line here only if etcd has changed it.
 */
const ETCD_LINES = [
  // Roles and terms
  'newRaft % [peers: [%], term: %, commit: %, applied: %, lastindex: %, lastterm: %]',
  '% became follower at term %',
  '% became pre-candidate at term %',
  '% became candidate at term %',
  '% became leader at term %',
  '% stepped down to follower since quorum is not active',
  '% [term: %] received a % message with higher term from % [term: %]',
  '% [term: %] ignored a % message with lower term from % [term: %]',
  '% [term: %] ignored entry appends from a MsgStorageAppendResp message with lower term [term: %]',
  // Elections
  '% is unpromotable and can not campaign',
  '% cannot campaign at term % since there are still pending configuration changes to apply',
  '% ignoring MsgHup because already leader',
  '% is starting a new election at term %',
  '% [logterm: %, index: %] sent % request to % at term %',
  '% received %% from % at term %',
  '% has received % % votes and % vote rejections',
  '% [logterm: %, index: %, vote: %] % % % % [logterm: %, index: %] at term %',
  'lease is not expired (remaining ticks: %)',
  // Proposals and configuration changes
  '% no leader at term %; dropping proposal',
  '% not forwarding to leader % at term %; dropping proposal',
  '% [term %] transfer leadership to % is in progress; dropping proposal',
  '% appending new entries to log would exceed uncommitted entry size limit; dropping proposal',
  '% ignoring conf change % at config %: %',
  'possible unapplied conf change at index % (applied to %)',
  'must transition out of joint config first',
  'not in joint state; refusing empty conf change',
  '% switched to configuration %',
  'initiating automatic transition out of joint configuration %',
  'not initiating automatic transition out of joint configuration %: raft proposal dropped',
  // Replication
  '% [logterm: %, index: %] rejected MsgApp [logterm: %, index: %] from %',
  '% received MsgAppResp(rejected, hint: (index %, term %)) from % for index %',
  '% decreased progress of % to [%]',
  '% no progress available for %',
  '% failed to send message to % because it is unreachable [%]',
  'found conflict at index % [existing term: %, conflicting term: %]',
  // The unstable log
  'replace the unstable entries from index %',
  'truncate the unstable entries before index %',
  'entry at index % missing from unstable log; ignoring',
  'matched unstable snapshot',
  'entry at (index,term)=(%,%) mismatched with entry at (%,%) in unstable log; ignoring',
  // Snapshots
  'ignore sending snapshot to % since it is not recently active',
  '% failed to send snapshot to % because snapshot is temporarily unavailable',
  '% [firstindex: %, commit: %] sent snapshot[index: %, term: %] to % [%]',
  '% paused sending replication messages to % [%]',
  '% recovered from needing snapshot, resumed sending replication messages to % [%]',
  '% snapshot %, resumed sending replication messages to % [%]',
  'log [%] starts to restore snapshot [index: %, term: %]',
  '% [commit: %] % snapshot [index: %, term: %]',
  '% [commit: %, lastindex: %, lastterm: %] restored snapshot [index: %, term: %]',
  '% [commit: %, lastindex: %, lastterm: %] fast-forwarded commit to snapshot [index: %, term: %]',
  '% attempted to restore snapshot as leader; should never happen',
  '% attempted to restore snapshot but it is not in the ConfState %; should never happen',
  // Leadership transfer, and requests without a leader
  '% [term %] starts to transfer leadership to %',
  '% sends MsgTimeoutNow to % immediately as % already has up-to-date log',
  '% sent MsgTimeoutNow to % after received MsgAppResp',
  '% [term %] received MsgTimeoutNow from % and starts an election to get leadership.',
  '% [term % state %] ignored MsgTimeoutNow from %',
  '% [term %] transfer leadership to % is in progress, ignores request to same node %',
  '% [term %] abort previous transferring leadership to %',
  '% is already leader. Ignored transferring leadership to self',
  '% is learner. Ignored transferring leadership',
  '% forgetting leader % at term %',
  'ignoring MsgForgetLeader due to ReadOnlyLeaseBased',
  'dropping leader transfer msg',
  'dropping index reading msg'
]

t.test("the core's log lines have etcd's wording", async t => {
  const core = join(repository, 'src/consensus/core')
  const code = readdirSync(core, { recursive: true, encoding: 'utf8' })
    .filter(file => file.endsWith('.ts'))
    .map(file => readFileSync(join(core, file), 'utf8').replaceAll(/\$\{[^}]*\}/g, '%'))
    .join('\n')
  const reworded = ETCD_LINES.filter(line => !code.includes(`\`${line}\``) && !code.includes(`'${line}'`))
  t.strictSame(reworded, [])
})
