// What the core and the add-ons declare together. A kernel collects it when it starts, so a test without one gets it from here.

import { FINDINGS as BACKUP_FINDINGS } from '../../plugins/add-ons/backup/findings.js'
import { CLUSTER_FINDING_KINDS, PROBLEM_KINDS } from '../../src/cluster/index.js'
import * as configuration from '../../src/kernel/config/configuration.js'
import { fromDeclaration } from '../../src/kernel/config/declared-settings.js'
import * as core from '../../src/kernel/config/index.js'
import { loadAddOnProperties } from '../../src/kernel/loader/add-ons.js'

const ofAddOns = await loadAddOnProperties()

export const PROPERTY_TABLE = [...core.PROPERTY_TABLE, ...ofAddOns.map(fromDeclaration)]
export const FINDING_KINDS = { ...CLUSTER_FINDING_KINDS, ...PROBLEM_KINDS, ...BACKUP_FINDINGS }
export type FindingKind = keyof typeof FINDING_KINDS

type Options = Parameters<typeof core.loadConfiguration>[0]

const withAddOns = (options: Options) => ({
  ...options,
  declarations: [...ofAddOns, ...(options.declarations ?? [])]
})

export const loadConfiguration = (options: Options) => core.loadConfiguration(withAddOns(options))
export const checkConfiguration = (options: Options) => core.checkConfiguration(withAddOns(options))
export const readConfiguration = (options: Options) => configuration.readConfiguration(withAddOns(options))
export const createSettings = (values: Parameters<typeof core.createSettings>[0], cwd?: string) =>
  core.createSettings(values, cwd, ofAddOns)
