import t from 'tap'
import { withQuoteApart } from '../../../src/cluster/health/former-quotes.js'
import { PluginReports } from '../../../src/cluster/routing/plugin-reports.js'

const QUOTE = 'Ada reports: ada@example.com. Its client reports: twice'

t.test('the quotes of release 0.5 are taken out of the meaning of a problem', async t => {
  const meanings = {
    persistentStreams: `Its projections may be out of date. Segment 0 is stuck at event 1 (A, id a). Its client reports: ${QUOTE}`,
    eventProcessors: `Its projections may be out of date. Client 1@shop reports: ${QUOTE}`,
    plugins: `Cause: ${QUOTE}. Its work is not done while this node leads the context`
  }
  for (const [component, meaning] of Object.entries(meanings)) {
    const { text } = withQuoteApart({
      component,
      kind: '',
      severity: 'degraded',
      text: { title: '', meaning, remedy: '' }
    })
    t.equal(text!.quote, QUOTE)
    t.notMatch(text!.meaning, /ada/i)
  }
})

t.test("and out of the reason why a plugin's work fails", async t => {
  const reports = new PluginReports()
  const failing = [
    { plugin: 'a', reason: QUOTE, isBlocking: false },
    { plugin: 'b', reason: 'the secret is missing', isBlocking: true }
  ]
  reports.set('old', { loaded: [], contexts: [{ contextId: 1, running: 1, stored: 1, failing }] })
  t.match(reports.contextOn('old', 1)!.failing, [{ reason: /^it keeps failing$/, quote: QUOTE }, failing[1]])
})
