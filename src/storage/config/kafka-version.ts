import { InvalidArgumentError } from '../../base/errors.ts'

/** What the releases of Kafka's engine decide differently, as far as it shows in answers or files. */
export interface EngineRules {
  /**
   * Closing a log opens both indexes of its active segment, which creates missing ones, and trims no others.
   * Kafka: UnifiedLog.prepareActiveSegmentForClose
   */
  readonly closeEndsActiveSegment: boolean
  /**
   * The cleaner keeps an emptied batch, so that the log does not end before it, at the high watermark; before, at the end of the
   * range that it cleans. Kafka: Cleaner.cleanInto
   */
  readonly cleanerKeepsBatchAtHighWatermark: boolean
  /**
   * An entry of a `.txnindex` is refused if its whole version is not 0; before, if the first of its two bytes is above 0.
   * Kafka: TransactionIndex.iterable
   */
  readonly readsWholeTxnVersion: boolean
  /**
   * A transactional batch with an old producer epoch is refused for that epoch, before its verification and its marker are checked.
   * Kafka: UnifiedLog.analyzeAndValidateProducerState
   */
  readonly checksProducerEpochFirst: boolean
}

/** What kafka-dump-log.sh of the releases prints differently. Kafka: DumpLogSegments */
export interface DumpRules {
  /** A stray `}` follows the checksum of a record of magic 0 or 1. */
  readonly hasBraceAfterCrc: boolean
  /** The line of a producer without a batch ends with a blank. */
  readonly hasBlankAfterProducer: boolean
  /** The state of a transaction is its name, not its number. */
  readonly hasTransactionStateNames: boolean
}

const ENGINE_4_1: EngineRules = {
  closeEndsActiveSegment: false,
  cleanerKeepsBatchAtHighWatermark: false,
  readsWholeTxnVersion: false,
  checksProducerEpochFirst: false,
}
const ENGINE_4_2: EngineRules = { ...ENGINE_4_1, checksProducerEpochFirst: true }
const ENGINE_4_4: EngineRules = {
  closeEndsActiveSegment: true,
  cleanerKeepsBatchAtHighWatermark: true,
  readsWholeTxnVersion: true,
  checksProducerEpochFirst: true,
}
const DUMP_3_9: DumpRules = {
  hasBraceAfterCrc: true,
  hasBlankAfterProducer: true,
  hasTransactionStateNames: false,
}
const DUMP_4_3: DumpRules = {
  hasBraceAfterCrc: false,
  hasBlankAfterProducer: false,
  hasTransactionStateNames: false,
}
const DUMP_4_4: DumpRules = { ...DUMP_4_3, hasTransactionStateNames: true }

/**
 * The only place that knows releases: each with its rules; what is equal in all of them is not here. The engines of 3.9 and 4.0
 * are not followed.
 */
const RELEASES = {
  '3.9': { engine: undefined, dump: DUMP_3_9 },
  '4.0': { engine: undefined, dump: DUMP_3_9 },
  '4.1': { engine: ENGINE_4_1, dump: DUMP_3_9 },
  '4.2': { engine: ENGINE_4_2, dump: DUMP_3_9 },
  '4.3': { engine: ENGINE_4_2, dump: DUMP_4_3 },
  '4.4': { engine: ENGINE_4_4, dump: DUMP_4_4 },
} as const satisfies Readonly<
  Record<string, { readonly engine: EngineRules | undefined; readonly dump: DumpRules }>
>

type Release = keyof typeof RELEASES

/** A release whose engine kafkats can follow. */
export type KafkaVersion = '4.1' | '4.2' | '4.3' | '4.4'

export const KAFKA_VERSIONS = (Object.keys(RELEASES) as Release[]).filter(
  (release): release is KafkaVersion => RELEASES[release].engine !== undefined,
)

/** The release that the engine follows unless another is asked for. */
export const DEFAULT_KAFKA_VERSION: KafkaVersion = '4.1'

export function engineRulesOf(version: KafkaVersion): EngineRules {
  return RELEASES[version].engine
}

/** The first release whose engine has a rule that those before do not have. */
export function firstReleaseWith(rule: keyof EngineRules): Release | undefined {
  return (Object.keys(RELEASES) as Release[]).find((release) => RELEASES[release].engine?.[rule])
}

/** Rules of `kafka-dump-log.sh` by a text such as `4.4` or `4.4.0`. Throws InvalidArgumentError for an unknown release. */
export function dumpRulesOf(text: string): DumpRules {
  return RELEASES[releaseOf(text, Object.keys(RELEASES) as Release[])].dump
}

/** The release that a text such as `4.4` or `4.4.0` names. Throws InvalidArgumentError for one whose engine is not followed. */
export function parseKafkaVersion(text: string): KafkaVersion {
  return releaseOf(text, KAFKA_VERSIONS)
}

function releaseOf<R extends Release>(text: string, known: readonly R[]): R {
  const found = known.find((release) => text === release || text.startsWith(`${release}.`))
  if (found !== undefined) return found
  throw new InvalidArgumentError(`the rules of Kafka ${text} are not known`, {
    hint: `known are ${known.join(', ')}`,
  })
}
