import { computed } from '@preact/signals'
import { render } from 'preact'
import { useEffect } from 'preact/hooks'
import type { State } from '../state.js'
import { NoticeToast } from './components/action.js'
import { Dialog } from './components/dialog.js'
import { ErrorBoundary } from './components/error-boundary.js'
import { NotFound } from './components/layout.js'
import { Time, TimeFormatSelect } from './components/time.js'
import { Events } from './events/events.js'
import { Search } from './events/search.js'
import { connectionError, liveState, subscribeToState } from './live.js'
import { link, route } from './route.js'
import { Applications } from './views/applications.js'
import { Contexts } from './views/contexts.js'
import { Commands, Queries } from './views/handlers.js'
import { Overview } from './views/overview.js'
import { Plugins } from './views/plugins.js'
import { Processors } from './views/processors.js'
import { Settings } from './views/settings.js'
import { Streams } from './views/streams.js'

const mayReadEvents = ({ contexts }: State) => contexts.some(context => context.mayReadEvents)
const mayListPlugins = (state: State) => state.isInitialised && state.mayListPlugins
const isInitialised = (state: State) => state.isInitialised

const VIEWS = [
  { name: 'overview', title: 'Overview', View: Overview },
  { name: 'contexts', title: 'Contexts', View: Contexts, isOffered: isInitialised },
  {
    name: 'applications',
    title: 'Applications',
    View: Applications,
    isOffered: isInitialised,
    hasDetails: true
  },
  { name: 'commands', title: 'Commands', View: Commands, isOffered: isInitialised, hasDetails: true },
  { name: 'queries', title: 'Queries', View: Queries, isOffered: isInitialised, hasDetails: true },
  { name: 'processors', title: 'Processors', View: Processors, isOffered: isInitialised },
  { name: 'streams', title: 'Streams', View: Streams, isOffered: isInitialised, hasDetails: true },
  { name: 'events', title: 'Events', View: Events, isOffered: mayReadEvents },
  { name: 'search', title: 'Search', View: Search, isOffered: mayReadEvents },
  { name: 'plugins', title: 'Plugins', View: Plugins, isOffered: mayListPlugins },
  { name: 'settings', title: 'Settings', View: Settings }
]
const HEALTH_LABELS = { works: 'Healthy', degraded: 'Degraded', broken: 'Broken' }

const shown = computed(() => VIEWS.find(({ name }) => name === route.value.view))

subscribeToState(computed(() => shown.value?.hasDetails === true))
render(<App />, document.getElementById('app')!)

function App() {
  const state = liveState.value
  const view = shown.value
  const title = [route.value.parameters.name, view?.title, state?.node, 'Myelin'].filter(Boolean).join(' – ')
  useEffect(() => {
    document.title = title
    // Move the focus to the new view for keyboard and screen reader users.
    if (!document.activeElement?.closest('main, dialog'))
      document.querySelector('main')?.focus({ preventScroll: true })
    scrollTo(0, 0)
  }, [title])
  if (state === undefined)
    return (
      <main>
        <p role="status">{connectionError.value ?? 'Loading…'}</p>
      </main>
    )
  const isStale = connectionError.value !== undefined
  return (
    <>
      <Header state={state} isStale={isStale} />
      {isStale && (
        <p class="outage" role="alert">
          No response from {state.node} since <Time ms={state.nowMs} isAbsolute />. The data below is from
          that time. Retrying…
        </p>
      )}
      <main class={isStale ? 'stale' : ''} tabIndex={-1}>
        {view ? (
          <ErrorBoundary key={view.name}>
            <view.View state={state} />
          </ErrorBoundary>
        ) : (
          <NotFound
            what={`Page ${route.value.view}`}
            why="The link may be from a different version of Myelin."
            back="overview"
          />
        )}
      </main>
      <Dialog />
      <NoticeToast />
    </>
  )
}

function Header({ state, isStale }: { state: State; isStale: boolean }) {
  const { severity } = state.verdict
  return (
    <header>
      <a class="brand" href="#overview">
        <img src="dashboard/icon.svg" alt="" />
        Myelin <small>{state.node}</small>
      </a>
      <nav aria-label="Pages">
        {VIEWS.filter(({ isOffered }) => isOffered?.(state) ?? true).map(view => (
          <a key={view.name} href={link(view.name)} aria-current={view === shown.value && 'page'}>
            {view.title}
          </a>
        ))}
      </nav>
      <div class="row">
        {state.isInitialised && !isStale && (
          <a href="#overview" class={`status ${severity}`}>
            {HEALTH_LABELS[severity]}
          </a>
        )}
        <TimeFormatSelect />
        {state.user !== undefined && (
          <form method="post" action="logout">
            <button type="submit">Log out {state.user}</button>
          </form>
        )}
      </div>
    </header>
  )
}
