import { computed } from '@preact/signals'
import type { FunctionComponent } from 'preact'
import type { State } from '../state.js'
import { Tokens } from './accounts/tokens.js'
import { Users } from './accounts/users.js'
import { Events } from './events/events.js'
import { Schedules } from './events/schedules.js'
import { Search } from './events/search.js'
import { Backups, hasBackupPlugin } from './operations/backups.js'
import { Certificates } from './operations/certificates.js'
import { Replicas } from './operations/replicas.js'
import { Storage } from './operations/storage.js'
import { route } from './route.js'
import { Applications } from './views/applications.js'
import { Contexts } from './views/contexts.js'
import { Erasures } from './views/erasures.js'
import { Commands, Queries } from './views/handlers.js'
import { Overview } from './views/overview.js'
import { Plugins } from './views/plugins.js'
import { Processors } from './views/processors.js'
import { Settings } from './views/settings.js'
import { Streams } from './views/streams.js'

interface ViewEntry {
  /** The view's name in the URL. */
  readonly name: string
  readonly title: string
  readonly View: FunctionComponent<{ state: State }>
  /** Whether the navigation links to the view. By default, it always does. */
  readonly isOffered?: (state: State) => boolean
  /** Whether the view needs `State.details`. */
  readonly hasDetails?: boolean
  /** Whether the view shows one context, which the parameter `context` names. */
  readonly hasContext?: boolean
}

const isInitialised = (state: State) => state.isInitialised
const mayReadEvents = ({ contexts }: State) => contexts.some(context => context.mayReadEvents)
const mayListErasures = ({ contexts }: State) => contexts.some(context => context.mayListErasures)
const mayListPlugins = (state: State) => state.isInitialised && state.mayListPlugins
const mayListAccounts = (state: State) => state.isInitialised && state.mayListAccounts
const mayAdministerCluster = (state: State) => state.isInitialised && state.mayAdminister
const mayBackUp = (state: State) => mayAdministerCluster(state) && hasBackupPlugin(state)
/** A node that has left its cluster still has volumes, a quarantine and certificates. */
const mayAdministerNode = (state: State) => state.mayAdminister

/** All views, in the sections of the navigation. */
export const SECTIONS: readonly { readonly title?: string; readonly views: readonly ViewEntry[] }[] = [
  { views: [{ name: 'overview', title: 'Overview', View: Overview }] },
  {
    title: 'Messaging',
    views: [
      {
        name: 'applications',
        title: 'Applications',
        View: Applications,
        isOffered: isInitialised,
        hasDetails: true
      },
      { name: 'commands', title: 'Commands', View: Commands, isOffered: isInitialised, hasDetails: true },
      { name: 'queries', title: 'Queries', View: Queries, isOffered: isInitialised, hasDetails: true }
    ]
  },
  {
    title: 'Event store',
    views: [
      { name: 'events', title: 'Events', View: Events, isOffered: mayReadEvents, hasContext: true },
      { name: 'search', title: 'Search', View: Search, isOffered: mayReadEvents, hasContext: true },
      { name: 'schedules', title: 'Schedules', View: Schedules, isOffered: mayReadEvents, hasContext: true },
      { name: 'processors', title: 'Processors', View: Processors, isOffered: isInitialised },
      { name: 'streams', title: 'Streams', View: Streams, isOffered: isInitialised, hasDetails: true },
      { name: 'erasures', title: 'Erasures', View: Erasures, isOffered: mayListErasures }
    ]
  },
  {
    title: 'Cluster',
    views: [
      { name: 'contexts', title: 'Contexts', View: Contexts, isOffered: isInitialised },
      { name: 'replicas', title: 'Replicas', View: Replicas, isOffered: mayAdministerCluster },
      { name: 'storage', title: 'Storage', View: Storage, isOffered: mayAdministerNode },
      { name: 'backups', title: 'Backups', View: Backups, isOffered: mayBackUp },
      { name: 'plugins', title: 'Plugins', View: Plugins, isOffered: mayListPlugins },
      { name: 'settings', title: 'Settings', View: Settings }
    ]
  },
  {
    title: 'Security',
    views: [
      { name: 'users', title: 'Users', View: Users, isOffered: mayListAccounts },
      { name: 'tokens', title: 'Tokens', View: Tokens, isOffered: mayListAccounts },
      { name: 'certificates', title: 'Certificates', View: Certificates, isOffered: mayAdministerNode }
    ]
  }
]

/** The view that the URL names, if it exists. */
export const shown = computed(() =>
  SECTIONS.flatMap(({ views }) => views).find(({ name }) => name === route.value.view)
)
