import type { JoinClusterBody } from '../../../../../src/api/index.js'
import type { State } from '../../state.js'
import { Field, Form, type FormValues } from '../components/form.js'
import { sendMutation, url } from '../server.js'
import { DcbField } from './context-forms.js'
import { FindingCard } from './findings.js'

/** The overview of a node that is not in a cluster yet. */
export function ClusterSetup({ state }: { state: State }) {
  const { node, notJoined, mayAdminister } = state
  // The panel below explains why an automatic join has not succeeded.
  const findings = state.health.findings.filter(({ kind }) => kind !== 'notJoined' || notJoined === undefined)
  const server = location.origin + location.pathname.replace(/\/$/, '')
  const initialise = ({ context, dcb }: FormValues) =>
    sendMutation('POST', url`v2/cluster/init?context=${context!}&dcb=${String(dcb !== undefined)}`)
  const join = ({ host, port }: FormValues) =>
    sendMutation<JoinClusterBody>('POST', 'v1/cluster', {
      internalHostName: host!,
      internalGrpcPort: Number(port)
    })
  return (
    <>
      <div class="health-summary degraded">
        <h1>{node} is not in a cluster yet.</h1>
        <p class="muted">It has no contexts, so applications cannot use it.</p>
      </div>
      {findings.map(finding => (
        <FindingCard key={finding.title} finding={finding} state={state} />
      ))}
      {notJoined !== undefined ? (
        <div class="panel padded">
          <p>
            This node joins its cluster automatically, because{' '}
            <code>axoniq.axonserver.autocluster.first</code> is set. No command is needed, and the node keeps
            retrying. It has not joined yet for this reason:
          </p>
          <pre>{notJoined}</pre>
        </div>
      ) : (
        <div class="two-columns">
          <div class="panel padded">
            <h2>Create a new cluster</h2>
            <p class="muted">Do this on the first node only. A single node is enough to get started.</p>
            {mayAdminister && (
              <Form submit="Initialise" run={initialise}>
                <Field label="First context" name="context" defaultValue="default" required />
                <DcbField />
              </Form>
            )}
            <pre class="command">myelin init-cluster -S {server}</pre>
          </div>
          <div class="panel padded">
            <h2>Join a cluster</h2>
            <p class="muted">This node becomes a primary in every context of the cluster.</p>
            {mayAdminister && (
              <Form submit="Join" run={join}>
                <div class="row">
                  <Field label="Host of a node in the cluster" name="host" required />
                  <Field
                    label="Internal port of that node"
                    name="port"
                    type="number"
                    min="1"
                    max="65535"
                    defaultValue="8224"
                    required
                  />
                </div>
              </Form>
            )}
            <pre class="command">myelin register-node -S {server} -h OTHER-NODE</pre>
          </div>
        </div>
      )}
    </>
  )
}
