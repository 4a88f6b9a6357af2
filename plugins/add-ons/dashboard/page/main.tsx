import { computed } from '@preact/signals'
import { render } from 'preact'
import { useEffect } from 'preact/hooks'
import { NoticeToast } from './components/action.js'
import { Dialog } from './components/dialog.js'
import { ErrorBoundary } from './components/error-boundary.js'
import { NotFound } from './components/layout.js'
import { Time } from './components/time.js'
import { Header, Navigation } from './header.js'
import { connectionError, liveState, subscribeToState } from './live.js'
import { route } from './route.js'
import { shown } from './sections.js'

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
      <div class="columns">
        <Navigation state={state} />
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
      </div>
      <Dialog />
      <NoticeToast />
    </>
  )
}
