import type { Benchmark } from '../measuring/run.js'
import { axon4, axon4Cached, axon5 } from './axon.js'
import { failover } from './failover.js'
import { growth } from './growth.js'
import { messagingNodes } from './messaging-nodes.js'
import { neighbours } from './neighbours.js'
import { scaleClassic, scaleDcb } from './scale.js'
import { startup } from './startup.js'
import { lastRelease, oneNode, threeNodes } from './throughput.js'
import { typescript } from './typescript.js'

/** The benchmarks behind docs/benchmarks.md, one for each section. */
export const SCENARIOS = {
  typescript,
  'one-node': oneNode,
  'three-nodes': threeNodes,
  'axon-5': axon5,
  axon: axon4,
  'axon-cached': axon4Cached,
  release: lastRelease,
  startup,
  neighbours,
  failover,
  growth,
  'scale-classic': scaleClassic,
  'scale-dcb': scaleDcb,
  'messaging-nodes': messagingNodes
} as const satisfies Record<string, Benchmark>
export type ScenarioName = keyof typeof SCENARIOS
