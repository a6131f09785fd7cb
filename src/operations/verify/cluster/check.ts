/**
 * What the checks of a running cluster share: the connection, the chosen partitions, the reporter of
 * findings, and the list of what could not be checked.
 */
import type { KafkatsError } from '../../../base/errors.ts'
import { shellQuoted } from '../../../base/text/shell-quoted.ts'
import type { Cluster } from '../../../kafka/client/cluster.ts'
import { namesText } from '../../../kafka/internal-topics/placement/notes.ts'
import type { FindingReporter } from '../../../sources/finding.ts'
import type { TopicChoice } from '../../../sources/locate/source.ts'
import type { OperationOptions } from '../../../sources/operation.ts'
import { isMissingLeader } from './ask-again.ts'
import type { ClusterState } from './state.ts'

export interface ClusterCheckOptions
  extends OperationOptions, Pick<TopicChoice, 'topic' | 'partition'> {
  /** The flags with which the user has logged in, which the commands in the hints repeat. */
  readonly loginFlags?: readonly string[] | undefined
}

export interface ClusterCheck {
  readonly cluster: Cluster
  readonly options: ClusterCheckOptions
  readonly state: ClusterState
  /** A finding's `file` names its subject, such as `broker 3`, `orders-0` or the cluster's address. */
  readonly reporter: FindingReporter
  readonly notChecked: NotChecked
}

/** Collects the questions that got no answer, so that one finding can name them all. */
export class NotChecked {
  readonly #errors = new Map<string, KafkatsError[]>()
  #isNeeded = false

  /**
   * @param what the subject of the question, such as `the log directories`
   * @param isNeeded whether the verdict is incomplete without the answer
   */
  add(what: string, error: KafkatsError, isNeeded = true): void {
    this.#isNeeded ||= isNeeded
    const errors = this.#errors.get(what) ?? []
    errors.push(error)
    this.#errors.set(what, errors)
  }

  /** Reports the finding, or gives only a note if the verdict needs none of the answers. */
  report({ reporter, cluster, options }: ClusterCheck): void {
    if (this.#errors.size === 0) return
    const parts = Array.from(this.#errors, ([what, errors]) => {
      const [first, ...others] = new Set(errors.map(({ message }) => message))
      return `${what} (${first}${others.length === 0 ? '' : `, and ${others.length} more`})`
    })
    // Hints often differ only in their last part, so each part is given once.
    const hints = new Set([...this.#errors.values()].flat().flatMap((it) => hintOf(it).split('; ')))
    const message = `not checked: ${parts.join('; ')}`
    if (!this.#isNeeded) return options.onNote?.(message)
    reporter.report('C11-not-checked', { file: cluster.bootstrap }, message, [...hints].join('; '))
  }
}

/**
 * Records an unanswered question about the whole cluster. The verdict on a chosen topic does not
 * need the answer, because the metadata tells whether that topic is served.
 */
export function addClusterQuestion(
  { options, notChecked }: ClusterCheck,
  what: string,
  error: KafkatsError,
): void {
  notChecked.add(what, error, options.topic === undefined)
}

/** Records unanswered questions, except those that a reported lack of leaders explains. */
export function addUnlessLeaderless(
  { state, notChecked }: ClusterCheck,
  what: string,
  errors: readonly KafkatsError[],
): void {
  const isExplained = state.degraded.values().some(({ leader }) => leader < 0)
  for (const error of errors)
    if (!isExplained || !isMissingLeader(error)) notChecked.add(what, error)
}

function hintOf({ hint, kafkaError }: KafkatsError): string {
  if (kafkaError === 'UNSUPPORTED_VERSION') return '--topic asks only about one topic'
  return hint ?? 'run the command again'
}

/** Words a command of kafkats for this cluster, in quotes, so that the user can paste it. */
export function kafkatsCommand(
  { cluster, options }: ClusterCheck,
  name: string,
  ...flags: readonly string[]
): string {
  const connection = ['--bootstrap-server', cluster.bootstrap, ...(options.loginFlags ?? [])]
  return `"${['kafkats', name, ...connection, ...flags].map(shellQuoted).join(' ')}"`
}

/** The flag with which each of Kafka's tools takes a file of client properties, in 4.1 and 4.4. */
const CONFIG_FLAGS = {
  'kafka-cluster.sh unregister': '--config',
  'kafka-leader-election.sh': '--admin.config',
  'kafka-reassign-partitions.sh': '--command-config',
} as const
type KafkaTool = keyof typeof CONFIG_FLAGS

/** Words a command of Kafka's own tools, for a change that kafkats does not make. */
export function kafkaCommand(check: ClusterCheck, tool: KafkaTool, flags: string): string {
  return `"${kafkaCommandLine(check, tool, flags)}"`
}

/** Like {@link kafkaCommand}, but without the quotes, for a line of its own. */
export function kafkaCommandLine(
  { cluster, options: { loginFlags = [] } }: ClusterCheck,
  tool: KafkaTool,
  flags: string,
): string {
  // Kafka's tools log in only from a file, so a login by other flags gets a placeholder for one.
  const file = loginFlags.find((_, index) => loginFlags[index - 1] === '--command-config')
  // The tools have nothing like --connect-to, whose words are therefore no login.
  const hasLogin = loginFlags.some((word) => word.startsWith('--') && word !== '--connect-to')
  const login = !hasLogin ? [] : [CONFIG_FLAGS[tool], file ?? 'CLIENT_PROPERTIES']
  const connection = ['--bootstrap-server', cluster.bootstrap, ...login]
  return `${tool} ${connection.map(shellQuoted).join(' ')} ${flags}`
}

/** Returns `broker 3` or `brokers 2 and 3`. */
export function brokersText(ids: readonly number[]): string {
  return `${ids.length === 1 ? 'broker' : 'brokers'} ${namesText(ids.map(String))}`
}
