/**
 * Validates an append against the producer state (duplicates, epochs, sequences and transactions),
 * before anything is written.
 */
import { InvalidTxnStateError } from '../../base/errors.ts'
import type { Batch } from '../../records/batch.ts'
import type { EngineRules } from '../config/kafka-version.ts'
import { JavaLongHashMap } from './java-long-hash-map.ts'
import {
  type AppendOrigin,
  type CompletedTxn,
  type ProducerAppendInfo,
  refuseOldEpoch,
} from './producer-append-info.ts'
import type { BatchMetadata, ProducerStateEntry } from './producer-state-entry.ts'
import type { VerificationGuard, Verifications } from './verification.ts'

/**
 * The result of the check: either the effect that the append would have on its producers and
 * transactions, or the stored batch of which it is a duplicate.
 */
export type ProducerCheck =
  | {
      /** The updates of the producers, in the order in which Kafka applies them. */
      readonly producers: readonly ProducerAppendInfo[]
      readonly completed: readonly CompletedTxn[]
    }
  | { readonly duplicate: BatchMetadata }

/** The producers that an append is checked against. */
export interface KnownProducers {
  producer(producerId: bigint): ProducerStateEntry | undefined
  prepareUpdate(producerId: bigint, origin: AppendOrigin): ProducerAppendInfo
  /**
   * Returns the producer's verification entry, or undefined unless its transaction is being
   * verified with the coordinator.
   */
  verification(producerId: bigint): ReturnType<Verifications['get']>
}

export interface ProducerCheckOptions {
  readonly origin: AppendOrigin
  /**
   * Whether a transactional batch is rejected unless its transaction is open in this log or has
   * been verified; false by default. A guard requires that very verification.
   */
  readonly requireVerified?: boolean | VerificationGuard | undefined
  /** See `LogAppend.transactionVersion`. */
  readonly transactionVersion?: number | undefined
}

const NOTHING: ProducerCheck = { producers: [], completed: [] }

/** The limit for decompressing a control batch. A marker's record has only 17 bytes. */
const MAX_MARKER_BYTES = 1024

/**
 * Checks an append against the known producers, without changing them.
 *
 * Kafka: storage/internals/log/UnifiedLog.java, analyzeAndValidateProducerState
 */
export function checkProducers(
  knownProducers: KnownProducers,
  batches: readonly Batch[],
  { origin, requireVerified = false, transactionVersion }: ProducerCheckOptions,
  rules: EngineRules | undefined,
): ProducerCheck {
  let producers: JavaLongHashMap<ProducerAppendInfo> | undefined
  const completed: CompletedTxn[] = []
  // Most appends have one batch, and so one producer, which needs no ordered map.
  const isSingleBatch = batches.length === 1
  for (const batch of batches) {
    if (!batch.hasProducerId) continue
    const { producerId } = batch
    if (origin === 'client') {
      const duplicate = knownProducers.producer(producerId)?.findDuplicateBatch(batch)
      if (duplicate !== undefined) return { duplicate }
    }
    if (
      // From Kafka 4.2 on, an old epoch is rejected before the verification is checked.
      rules?.checksProducerEpochFirst === true &&
      origin !== 'replication' &&
      batch.isTransactional
    )
      refuseOldEpoch(knownProducers.producer(producerId), batch.producerEpoch, batch.baseOffset)
    if (requireVerified !== false) checkVerified(knownProducers, batch, requireVerified)
    // Kafka never compresses a marker. A compressed one must be small, because it is decompressed
    // during the append and at each replay of the producer state.
    if (origin === 'replication' && batch.isControl && batch.compressionType !== 'none')
      Array.from(batch.records({ maxDecompressedBytes: MAX_MARKER_BYTES }))
    let info = producers?.get(producerId)
    if (info === undefined) {
      info = knownProducers.prepareUpdate(producerId, origin)
      if (!isSingleBatch) (producers ??= new JavaLongHashMap()).put(producerId, info)
    }
    const txn = info.append(batch, transactionVersion)
    if (txn !== undefined) completed.push(txn)
    if (isSingleBatch) return { producers: [info], completed }
  }
  if (producers === undefined) return NOTHING
  return { producers: Array.from(producers.entries(), ([, info]) => info), completed }
}

/** Kafka: UnifiedLog.batchMissingRequiredVerification */
function checkVerified(
  knownProducers: KnownProducers,
  batch: Batch,
  guard: true | VerificationGuard,
): void {
  const { producerId, producerEpoch } = batch
  if (!batch.isTransactional || batch.isControl) return
  const entry = knownProducers.producer(producerId)
  const isOpen = entry?.currentTxnFirstOffset !== undefined && entry.producerEpoch === producerEpoch
  const verification = knownProducers.verification(producerId)
  const isVerified = verification !== undefined && (guard === true || guard.entry === verification)
  if (isOpen || isVerified) return
  throw new InvalidTxnStateError(
    `producer ${producerId} sends a batch of a transaction that was not verified, or that has ended since`,
    batch.place,
  )
}
