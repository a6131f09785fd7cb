/** What differs when a program starts a broker, and no operator reads its log. */
import { InvalidArgumentError, KafkatsError } from '../../base/errors.ts'
import { messageOf } from '../../base/platform/system-errors.ts'
import { warn } from '../../base/platform/warn.ts'
import type { BrokerOptions } from '../broker-options.ts'
import type { BrokerParts } from '../broker-parts.ts'
import { unappliedOptions, type WantedTopics, warnOfUnapplied } from './unapplied-options.ts'

/** A topic that was written for a cluster would silently have one replica. */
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

/** Puts the options in place of the flags of `serve` in the hint of a refusal. A command in quotes keeps its flags. */
export function withOptionsInHint(error: unknown): unknown {
  if (!(error instanceof KafkatsError)) return error
  const hint = error.hint?.replace(/"[^"]*"|--[a-z-]+/g, (text) => OPTIONS[text] ?? text)
  return Object.assign(error, { hint })
}

export function warnOfOffline(partition: string, reason: unknown): void {
  warn(`${partition} is offline: ${messageOf(reason)}`)
}

/** Tells the program what the start has removed, cannot serve, or has not applied. */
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
