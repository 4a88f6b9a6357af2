import type { Processor, ProcessorWarning, Segment, State } from '../../state.js'
import { ActionButton } from '../components/action.js'
import { DialogButton } from '../components/dialog.js'
import { Select } from '../components/form.js'
import { Heading, NotFound, Status, Tile, UnresponsiveNodesWarning } from '../components/layout.js'
import { Table } from '../components/table.js'
import { Time } from '../components/time.js'
import { formatDuration, formatNames, NO_VALUE } from '../format.js'
import { encodeQueryString, link, type RouteParams, route } from '../route.js'
import { sendMutation, url } from '../server.js'
import { formatLag, ProcessorTable, renderProcessorStatus, SegmentBar } from './processor-table.js'

/** Shows all event processors, or the one named in the URL. */
export function Processors({ state }: { state: State }) {
  const { name, context, store } = route.value.parameters
  if (name === undefined)
    return (
      <>
        <Heading
          title="Event processors"
          note="The progress of projections and sagas, as reported by their applications."
        />
        <UnresponsiveNodesWarning state={state} />
        <ProcessorTable processors={state.processors} />
      </>
    )
  const found = state.processors.find(
    row => row.name === name && row.context === context && row.tokenStoreIdentifier === store
  )
  if (found === undefined)
    return (
      <NotFound
        what={`Processor ${name}`}
        why="No connected application reports this processor. It will appear here when an application does."
        back="processors"
      />
    )
  return (
    <ProcessorDetails
      processor={found}
      maySteer={found.isStreaming && state.contexts.some(row => row.name === context && row.maySteer)}
    />
  )
}

function ProcessorDetails({ processor, maySteer }: { processor: Processor; maySteer: boolean }) {
  const { name, context, tokenStoreIdentifier, isKeptBalanced, warnings, advancedAtMs } = processor
  const { canPlay, canPause, canSplit, canMerge } = processor
  const instruction = (path: string) => () => instruct(processor, path)
  const balance = (method: string, path: string, strategy: string) =>
    sendMutation(
      method,
      url`v1/processors/${name}/${path}?` + encodeQueryString({ context, tokenStoreIdentifier, strategy })
    )
  return (
    <>
      <Heading
        title={name}
        note={`${processor.mode} processor of ${formatNames(processor.applications)} in ${context}`}
      >
        {maySteer && (
          <>
            <ActionButton label="Start" isPossible={canPlay} run={instruction('start')} />
            <ActionButton label="Pause" isPossible={canPause} run={instruction('pause')} />
            <ActionButton label="Split" isPossible={canSplit} run={instruction('segments/split')} />
            <ActionButton label="Merge" isPossible={canMerge} run={instruction('segments/merge')} />
            <ActionButton
              label="Balance"
              isPossible={canPause}
              run={() => balance('PATCH', 'loadbalance', 'threadNumber')}
            />
            <ActionButton
              label="Auto-balance"
              isOn={isKeptBalanced}
              run={() => balance('PUT', 'autoloadbalance', isKeptBalanced ? 'disabled' : 'threadNumber')}
            />
          </>
        )}
      </Heading>
      <div class="tiles">
        <Tile label="State" value={renderProcessorStatus(processor)} />
        <Tile label="Events behind" value={formatLag(processor.lag)} />
        <Tile label="Time behind" value={formatDuration(processor.lagMs)} />
        <Tile
          label="Last advanced"
          value={advancedAtMs === undefined ? NO_VALUE : <Time ms={advancedAtMs} />}
        />
        {processor.isStreaming && <Tile label="Balancing" value={isKeptBalanced ? 'Automatic' : 'Manual'} />}
      </div>
      {processor.isStreaming && <SegmentBar processor={processor} />}
      {(processor.isInError || processor.isStalled) && <Diagnosis processor={processor} />}
      {warnings.map(warning => (
        <p key={warning.message} class="callout degraded">
          <strong>{warning.message}.</strong> {remedyOf(warning, processor)}
        </p>
      ))}
      <Table
        title="Segments"
        rows={processor.segments}
        textOf={row => `${row.segmentId} ${row.clientId}`}
        empty="No segments are claimed."
        columns={[
          { title: 'Segment', cell: row => row.segmentId },
          { title: 'Share', cell: row => `1/${row.onePartOf}` },
          { title: 'Instance', cell: row => row.clientId },
          {
            title: 'State',
            cell: row => {
              const problem =
                row.errorState || (processor.isStalled && row.lag === processor.lag && 'Stalled')
              return (
                <Status is={problem ? 'broken' : 'works'}>
                  {problem || (row.replaying ? 'Replaying' : 'Running')}
                </Status>
              )
            }
          },
          { title: 'Token', kind: 'numeric', cell: row => row.tokenPosition },
          { title: 'Events behind', kind: 'numeric', cell: row => formatLag(row.lag) },
          maySteer && {
            title: 'Actions',
            kind: 'actions',
            cell: row => <Move processor={processor} segment={row} />
          }
        ]}
      />
    </>
  )
}

/** Says where a processor is stuck, and why if the application reports it. */
function Diagnosis({
  processor: { context, isInError, segments, lag, nextToken }
}: {
  processor: Processor
}) {
  const culprit = segments.find(row => row.errorState) ?? segments.find(row => row.lag === lag)
  return (
    <p class="callout broken">
      <strong>The processor {isInError ? 'has failed' : 'is stalled'}.</strong>{' '}
      {nextToken !== undefined && (
        <>
          It has not passed <a href={link('events', { context, at: nextToken })}>event {nextToken}</a>; the
          cause may be a later event of the same batch.{' '}
        </>
      )}
      {culprit &&
        `Segment ${culprit.segmentId} on ${culprit.clientId} reports ${culprit.errorState || 'no error'}. `}
      {isInError || culprit === undefined
        ? "Find the cause in the application's log and fix it. Then start the processor if it has stopped."
        : 'Take a thread dump of that instance to see what its handler is waiting for.'}
    </p>
  )
}

function Move({ processor, segment: { segmentId, clientId } }: { processor: Processor; segment: Segment }) {
  const targets = processor.freeThreadInstances.filter(id => id !== clientId)
  if (targets.length === 0) return <small>No other instance has a free thread</small>
  return (
    <DialogButton
      label="Move"
      title={`Move segment ${segmentId}`}
      submit="Move"
      run={({ target }) => instruct(processor, `segments/${segmentId}/move`, { target })}
    >
      <Select label="Target instance" name="target" options={targets} />
    </DialogButton>
  )
}

function remedyOf({ kind }: ProcessorWarning, { canPause, freeThreadInstances }: Processor): string {
  if (kind === 'silentNode') return 'Avoid changes until the node responds. If it does not, check its log.'
  if (kind === 'claimedTwice')
    return 'If this persists, events will be handled twice. Configure all instances with the same token store.'
  if (!canPause) return 'The processor is paused, so it has released its segments. Start the processor.'
  if (freeThreadInstances.length === 0)
    return 'No instance has a free thread. Add threads or instances, or merge segments.'
  return "Unclaimed segments are normally claimed within seconds. If this persists, check that all nodes are responding, and check the application's log."
}

function instruct(
  { applications, name, context, tokenStoreIdentifier }: Processor,
  instruction: string,
  more: RouteParams = {}
): Promise<string> {
  const path = url`v1/components/${applications[0] || '-'}/processors/${name}`
  return sendMutation(
    'PATCH',
    `${path}/${instruction}?${encodeQueryString({ context, tokenStoreIdentifier, ...more })}`
  )
}
