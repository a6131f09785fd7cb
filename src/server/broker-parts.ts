import type { BrokerLogs } from '../storage/index.ts'
import type { BackgroundWork } from './scheduling/background-work.ts'
import type { BrokerServices } from './services.ts'
import type { Metric } from './metrics/text.ts'
import type { Interceptors } from './interceptors/interceptors.ts'
import type { BoundListener } from './listen.ts'

/** What a running broker consists of. */
export interface BrokerParts extends BoundListener {
  readonly services: BrokerServices
  readonly logs: BrokerLogs
  /** Further listeners. */
  readonly moreEntrances?: readonly BoundListener[] | undefined
  readonly background: BackgroundWork
  readonly interceptors: Interceptors
  readonly openMs: number
  readonly recovered: boolean
  readonly notes: readonly string[]
  readonly losses: readonly string[]
  readonly upcoming?: readonly string[]
  readonly onClosed: (() => void) | undefined
  /** What a member of a cluster adds to the broker's metrics. */
  readonly metrics?: (() => Iterable<Metric>) | undefined
  /** What a member of a cluster does first when it stops, while it still serves. */
  readonly leave?: (() => Promise<void>) | undefined
}
