/**
 * Extra checks and reports for a broker that a program starts through the library, where no
 * operator reads the output of `kafkats serve`.
 */
import { InvalidArgumentError, KafkatsError } from '../../base/errors.ts'
import { messageOf } from '../../base/platform/system-errors.ts'
import { warn } from '../../base/platform/warn.ts'
import type { BrokerOptions } from '../broker-options.ts'
import type { BrokerParts } from '../broker-parts.ts'
import { unappliedOptions, type WantedTopics, warnOfUnapplied } from './unapplied-options.ts'

/**
 * Refuses an initial topic with several replicas unless `lenientReplication` is set, because the
 * topic would silently get only one.
 */
export function refuseReplicas({ topics = {}, lenientReplication }: BrokerOptions): void {
  for (const [name, { replicationFactor = 1 }] of Object.entries<WantedTopics[string]>(topics)) {
    if (replicationFactor === 1 || lenientReplication === true) continue
    throw new InvalidArgumentError(
      `the topic ${name} cannot have ${replicationFactor} replicas on one broker`,
      {
        hint: 'startCluster starts several brokers; with lenientReplication the topic gets one replica',
      },
    )
  }
}

const OPTIONS: Readonly<Record<string, string>> = {
  '--accept-loss': 'acceptLoss: true',
  '--read-only': 'readOnly: true',
}

/**
 * Replaces the flags of `serve` in an error's hint with the library's options. A quoted command
 * keeps its flags.
 */
export function withOptionsInHint(error: unknown): unknown {
  if (!(error instanceof KafkatsError)) return error
  const hint = error.hint?.replace(/"[^"]*"|--[a-z-]+/g, (text) => OPTIONS[text] ?? text)
  return Object.assign(error, { hint })
}

export function warnOfOffline(partition: string, reason: unknown): void {
  warn(`${partition} is offline: ${messageOf(reason)}`)
}

/**
 * Reports to the program, mostly as process warnings, the data that the start has removed or will
 * soon delete, the offline partitions, and the options that had no effect.
 */
export function reportStart(
  {
    services,
    logs,
    losses,
    upcoming = [],
  }: Pick<BrokerParts, 'losses' | 'services' | 'upcoming'> & {
    readonly logs: Pick<BrokerParts['logs'], 'offline'>
  },
  { topics, onOffline }: BrokerOptions,
): void {
  for (const text of [...losses, ...upcoming]) warn(text)
  for (const [partition, { error }] of logs.offline) onOffline?.(partition, error)
  unappliedOptions(services, topics).forEach(warnOfUnapplied)
}
