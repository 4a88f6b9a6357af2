import { signal } from '@preact/signals'
import type { State } from '../state.js'
import { Button } from './components/layout.js'
import { TimeFormatSelect } from './components/time.js'
import { chosenContext } from './events/context-select.js'
import { link } from './route.js'
import { SECTIONS, shown } from './sections.js'

const HEALTH_LABELS = { works: 'Healthy', degraded: 'Degraded', broken: 'Broken' }

/** In a narrow window, the navigation and the session controls are shown only while the menu is open. */
const isMenuOpen = signal(false)
const closeMenu = () => {
  isMenuOpen.value = false
}
addEventListener('hashchange', closeMenu)
addEventListener('keydown', ({ key }) => {
  if (key !== 'Escape' || !isMenuOpen.value) return
  closeMenu()
  document.querySelector<HTMLElement>('.menu')?.focus()
})

export function Header({ state, isStale }: { state: State; isStale: boolean }) {
  const { severity } = state.health
  return (
    <header>
      <a class="brand" href="#overview">
        <img src="dashboard/icon.svg" alt="" />
        Myelin <small>{state.node}</small>
      </a>
      {state.isInitialised && !isStale && (
        <a href="#overview" class={`status ${severity}`}>
          {HEALTH_LABELS[severity]}
        </a>
      )}
      <Button
        label="Menu"
        class="menu"
        aria-expanded={isMenuOpen.value}
        aria-controls="session pages"
        onClick={() => {
          isMenuOpen.value = !isMenuOpen.value
        }}
      />
      <div id="session" class={isMenuOpen.value ? 'open' : ''}>
        <TimeFormatSelect />
        {state.user !== undefined && (
          <form method="post" action="logout">
            <button type="submit" title={state.user}>
              Log out {state.user}
            </button>
          </form>
        )}
      </div>
    </header>
  )
}

/** Links to the views that the user may open. A section without any is omitted. */
export function Navigation({ state }: { state: State }) {
  const sections = SECTIONS.map(({ title, views }) => ({
    title,
    views: views.filter(({ isOffered }) => isOffered?.(state) ?? true)
  })).filter(({ views }) => views.length > 0)
  const context = chosenContext(state)
  return (
    <nav id="pages" aria-label="Pages" class={isMenuOpen.value ? 'open' : ''}>
      {sections.map(({ title, views }) => (
        <div key={title}>
          {title && <small aria-hidden="true">{title}</small>}
          <ul aria-label={title}>
            {views.map(view => (
              <li key={view.name}>
                <a
                  href={link(view.name, view.hasContext ? { context } : {})}
                  aria-current={view === shown.value && 'page'}
                  onClick={closeMenu}
                >
                  {view.title}
                </a>
              </li>
            ))}
          </ul>
        </div>
      ))}
    </nav>
  )
}
