/** What differs when a program starts a broker, and no operator reads its log. */
import { join } from 'node:path'
import { InvalidArgumentError } from '../../base/errors.ts'
import { messageOf } from '../../base/platform/system-errors.ts'
import { warn } from '../../base/platform/warn.ts'
import { advice, kafkats } from '../../base/text/advice.ts'
import { ensureLossAccepted } from '../../storage/index.ts'
import type { Broker } from '../broker.ts'
import type { BrokerOptions } from '../broker-options.ts'
import type { ClusterTopic } from '../test-cluster/options.ts'
import type { LogLoss } from './plan.ts'
import { unappliedOptions, warnOfUnapplied } from './unapplied-options.ts'

/** Throws LossNotAcceptedError if recovery would remove valid records from the logs of a directory. */
export function ensureRecordsStay(root: string, losses: readonly LogLoss[]): void {
  ensureLossAccepted(
    losses.map(({ name, records }) => ({ dir: join(root, name), records })),
    false,
    () =>
      advice`${kafkats('verify', { dirs: [root] })} names the repair; acceptLoss: true removes them, and keeps a backup`,
  )
}

/** A topic that was written for a cluster would silently have one replica. */
export function refuseReplicas({ topics = {}, lenientReplication }: BrokerOptions): void {
  for (const [name, { replicationFactor = 1 }] of Object.entries<ClusterTopic>(topics)) {
    if (replicationFactor === 1 || lenientReplication === true) continue
    throw new InvalidArgumentError(
      `the topic ${name} cannot have ${replicationFactor} replicas on one broker`,
      {
        hint: 'startCluster starts several brokers; with lenientReplication the topic gets one replica',
      },
    )
  }
}

export function warnOfOffline(partition: string, reason: unknown): void {
  warn(`${partition} is offline: ${messageOf(reason)}`)
}

/** Tells the program what the start has removed, cannot serve, or has not applied. */
export function reportStart(broker: Broker, { topics, onOffline }: BrokerOptions): void {
  for (const text of [...broker.losses, ...broker.upcoming]) warn(text)
  for (const [partition, { error }] of broker.logs.offline) onOffline?.(partition, error)
  unappliedOptions(broker.services, topics).forEach(warnOfUnapplied)
}
