import {
  hasPolicy,
  isSameConfig,
  CLEANUP_POLICY,
  RETENTION_CONFIGS,
} from '../../kafka/internal-topics/placement/destination-configs.ts'
import { unlessRefused } from '../../kafka/client/refusal.ts'
import type { ConfigProperties } from '../../storage/index.ts'
import { configChanges, withValuesOf } from '../cluster/accepted-configs.ts'
import { type ConfigPlan, riskNotes, withRetention } from './config-plan.ts'
import { countExpiring } from './expiring-records.ts'
import { sentRecords } from './redelivery.ts'
import type { TopicNote } from './topic-notes.ts'
import { isIncomplete, type TopicPlan, turnsRetentionOn } from './topic-plan.ts'

/**
 * Gives a topic the temporary configs that suspend its retention, compaction and limits during a
 * restore, and removes them afterwards. The steps are {@link begin}, {@link suspend} and
 * {@link finish}, and each returns the warnings that the plan could not foresee.
 *
 * Each config is in the restore journal (operations/restore/restore-journal.ts) before it is set in
 * the cluster. A cluster may accept a config and then clamp or ignore it, so the values that it
 * describes are the ones that count.
 */
export class SuspendedTopic {
  readonly plan: TopicPlan
  /** The planned configs, corrected to the values that the cluster has applied. */
  configs: ConfigPlan
  /**
   * The number of restored records that retention would delete. It starts as planned, and is
   * corrected for the time that the restore has taken.
   */
  expiringRecords: number | null
  readonly #hasRecordsToSend: boolean

  constructor(plan: TopicPlan) {
    this.plan = plan
    this.configs = plan.configs
    this.expiringRecords = plan.expiringRecords
    this.#hasRecordsToSend = plan.partitions.some(isIncomplete)
  }

  /** Writes the restore journal, before anything is changed. */
  begin(): TopicNote[] {
    const error = this.#hasRecordsToSend ? this.#writeJournal(false) : undefined
    if (error === undefined) return []
    const pairs = Object.entries(this.configs.replaced).flatMap(([name, { was }]) =>
      typeof was === 'string' ? `${name}=${was}` : [],
    )
    const risk =
      pairs.length > 0
        ? `an interruption may lose ${pairs.join(', ')}`
        : 'a later run does not know of this one'
    return [
      {
        text: (topics) =>
          `for ${topics}, ${risk}; set XDG_STATE_HOME to a writable directory. No journal is kept`,
        reason: error.message,
      },
    ]
  }

  /** Creates or changes the topic. Throws as {@link riskNotes}. */
  async suspend(): Promise<TopicNote[]> {
    const { target } = this.plan
    const { during, after, replaced, notes: plannedNotes } = this.configs
    const before = target.configs.own
    await (target.existed ? target.alter(during) : target.create(during))
    const { own, effective } = target.configs
    // If a config has changed, the journal gets the value that the cluster shows, which it may have
    // clamped.
    const clamped = Object.entries(replaced).map(
      ([name, { value, was }]) =>
        [name, { value: own[name] === before[name] ? value : (own[name] ?? value), was }] as const,
    )
    this.configs = { ...this.configs, replaced: Object.fromEntries(clamped) }
    if (!this.#hasRecordsToSend) return []
    this.#writeJournal(false)
    // Whether the ACLs let the user change a new topic can be asked only now.
    if (!target.existed) await target.findAcceptedConfigs(during, after)
    const risks = riskNotes(effective, this.plan, (name) =>
      during[name] === undefined
        ? undefined
        : `the cluster has accepted ${name}=${during[name]} but does not show it`,
    )
    const unchecked: TopicNote = {
      text: (topics) =>
        `the cluster does not describe the configs of ${topics}, so it is not known whether it has applied them`,
    }
    return [
      ...risks.filter(({ text }) => !plannedNotes.some((each) => each.text('') === text(''))),
      ...(target.isDescribed ? [] : [unchecked]),
    ]
  }

  /** Sets the final configs, as far as the cluster allows it. */
  async finish(): Promise<TopicNote[]> {
    if (turnsRetentionOn(this.plan)) await this.#planRetention()
    const { target } = this.plan
    const { during, after, replaced } = this.configs
    const reasons = new Map<string, string>()
    const moveTo = async (to: ConfigProperties): Promise<void> => {
      const { configs, refused } = await target.findAcceptedConfigs(target.requestedConfigs, to)
      for (const [name, { message }] of refused) reasons.set(name, message)
      await target.alter(configs)
    }
    // Some services never switch the policy back, and retention would then delete what compaction was to keep.
    await moveTo(withValuesOf(during, after, [CLEANUP_POLICY]))
    const staysUncompacted =
      hasPolicy(after, 'compact') && !hasPolicy(target.configs.effective, 'compact')
    await moveTo(
      staysUncompacted
        ? withValuesOf(after, target.requestedConfigs, [CLEANUP_POLICY, ...RETENTION_CONFIGS])
        : after,
    )

    const { own, effective } = target.configs
    // These configs have not reached their final state: a temporary value was not removed, or a
    // final value is not in effect.
    const differingNames = Object.keys({ ...during, ...after }).filter((name) =>
      after[name] === undefined
        ? own[name] !== undefined && own[name] === replaced[name]?.value
        : !isSameConfig(after[name], effective[name]),
    )
    const remainingTemporaryConfigs = Object.entries(replaced).filter(
      ([name, { value }]) => own[name] === value,
    )
    // The restore is unfinished only if one of them was to change at this step.
    const isFinished = !differingNames.some((name) => name in configChanges(during, after))
    this.configs = { ...this.configs, replaced: Object.fromEntries(remainingTemporaryConfigs) }
    if (this.#hasRecordsToSend || target.earlierJournalEntry !== undefined)
      this.#writeJournal(isFinished)
    this.configs = {
      ...this.configs,
      after: withValuesOf(after, own, differingNames),
      ...(staysUncompacted && { replaced: {} }),
    }
    // If retention could not be turned off, no advice names the topic's own limit, so the note
    // does.
    const ownLimit = (name: string): string => {
      const { was } = replaced[name] ?? {}
      return typeof was === 'string' && was !== after[name] ? ` (its own value was ${was})` : ''
    }
    return differingNames.map((name) => ({
      text: (topics) =>
        `${name} of ${topics} is ${effective[name] ?? 'not set'} instead of ${after[name] ?? 'the default'}${ownLimit(name)}`,
      reason:
        reasons.get(name) ??
        (staysUncompacted && RETENTION_CONFIGS.includes(name)
          ? 'it would delete the latest values of keys'
          : 'the cluster does not show what it has accepted'),
    }))
  }

  /**
   * Adds the topic's retention limits to the final configs, unless records have expired meanwhile
   * or the cluster does not accept the limits.
   */
  async #planRetention(): Promise<void> {
    const { target, partitions, limits } = this.plan
    const logs = partitions.map(({ log }) => log)
    this.expiringRecords = await countExpiring(target, logs, limits, Date.now())
    if (this.expiringRecords !== 0) return
    const planned = withRetention(this.configs, limits)
    const changed = withValuesOf(target.requestedConfigs, planned.after, Object.keys(limits))
    if (await unlessRefused(target.validate(changed).then(() => true))) this.configs = planned
  }

  #writeJournal(isFinished: boolean): Error | undefined {
    const { target } = this.plan
    // A run that sends no records keeps the earlier run's account of where the records are.
    const { source, partitions } =
      (this.#hasRecordsToSend ? undefined : target.earlierJournalEntry) ?? sentRecords(this.plan)
    const { replaced } = this.configs
    return target.journal.write({
      topicId: target.topicId ?? null,
      isFinished,
      replaced,
      source,
      partitions,
    })
  }
}
