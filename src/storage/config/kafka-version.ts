/**
 * The differences between Kafka's releases that kafkats reproduces, in the log engine and in the
 * output of `dump`. Other code asks for one of these rules, and never compares versions.
 */
import { InvalidArgumentError } from '../../base/errors.ts'

/**
 * The behaviours of Kafka's log engine that differ between releases, as far as they show in
 * responses or files.
 */
export interface EngineRules {
  /**
   * Whether closing a log opens both indexes of its active segment, which creates missing ones, and
   * trims no other indexes. Kafka: UnifiedLog.prepareActiveSegmentForClose
   */
  readonly closeEndsActiveSegment: boolean
  /**
   * Whether the emptied batch that the cleaner keeps, so that the log does not end early, is the
   * one at the high watermark. In earlier releases it is the one at the end of the cleaned range.
   * Kafka: Cleaner.cleanInto
   */
  readonly cleanerKeepsBatchAtHighWatermark: boolean
  /**
   * Whether an entry of a `.txnindex` is refused if its whole version is not 0. Earlier releases
   * refuse it if the first of the version's two bytes is above 0. Kafka: TransactionIndex.iterable
   */
  readonly readsWholeTxnVersion: boolean
  /**
   * Whether a transactional batch with an old producer epoch is refused for that epoch, before its
   * verification and its marker are checked. Kafka: UnifiedLog.analyzeAndValidateProducerState
   */
  readonly checksProducerEpochFirst: boolean
}

/** The output details of kafka-dump-log.sh that differ between releases. Kafka: DumpLogSegments */
export interface DumpRules {
  /** Whether a stray `}` follows the checksum of a record of magic 0 or 1. */
  readonly hasBraceAfterCrc: boolean
  /** Whether the line of a producer without a batch ends with a space. */
  readonly hasBlankAfterProducer: boolean
  /** Whether the state of a transaction is printed as its name, and not as its number. */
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
 * The supported releases, each with its rules. `engine` is undefined for 3.9 and 4.0, whose engines
 * kafkats does not reproduce.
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

/** Returns the first release in which an engine rule is true, or undefined if there is none. */
export function firstReleaseWith(rule: keyof EngineRules): Release | undefined {
  return (Object.keys(RELEASES) as Release[]).find((release) => RELEASES[release].engine?.[rule])
}

/**
 * Returns the rules of `kafka-dump-log.sh` for a version such as `4.4` or `4.4.0`. Throws
 * InvalidArgumentError for an unknown release.
 */
export function dumpRulesOf(text: string): DumpRules {
  return RELEASES[releaseOf(text, Object.keys(RELEASES) as Release[])].dump
}

/**
 * Parses a version such as `4.4` or `4.4.0`. Throws InvalidArgumentError for a release whose engine
 * kafkats does not reproduce.
 */
export function parseKafkaVersion(text: string): KafkaVersion {
  return releaseOf(text, KAFKA_VERSIONS)
}

function releaseOf<R extends Release>(text: string, known: readonly R[]): R {
  const found = known.find((release) => text === release || text.startsWith(`${release}.`))
  if (found !== undefined) return found
  throw new InvalidArgumentError(`the rules of Kafka ${text} are not known`, {
    hint: `supported versions: ${known.join(', ')}`,
  })
}
