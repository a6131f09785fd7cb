/**
 * Works out what the acknowledgements of a member do to the records in flight. The functions change
 * nothing, and server/share/share-partition.ts applies their result.
 *
 * Kafka: server/share/SharePartition.java, acknowledge
 */
import { DELIVERY_STATES } from '../../kafka/internal-topics/groups/share-state.ts'
import type { AcknowledgementBatch } from '../../kafka/protocol/messages/share-acknowledge-request.ts'
import type { ShareGroupSettings } from '../groups/share/settings.ts'
import { type ApiError, apiError } from '../replicas/api-error.ts'
import type { InFlight, InFlightRange, RecordLock } from './in-flight.ts'

/** A client acknowledges an acquired offset that has no record, such as a transaction marker, as a gap. */
const TYPES = { gap: 0, accept: 1, release: 2, reject: 3, renew: 4 } as const

/**
 * Whether a request's acknowledgements of one partition are in order, and each has one known type,
 * or one for each offset.
 *
 * Kafka: core/server/KafkaApis.scala, validateAcknowledgementBatches
 * @param isRenewal whether the request says that it renews locks
 */
export function areWellFormed(
  batches: readonly AcknowledgementBatch[],
  isRenewal: boolean,
): boolean {
  const maxType = isRenewal ? TYPES.renew : TYPES.reject
  return batches.every(
    ({ firstOffset, lastOffset, acknowledgeTypes: types }, index) =>
      firstOffset <= lastOffset &&
      firstOffset >= (batches[index - 1]?.lastOffset ?? -1n) &&
      (types.length === 1 || BigInt(types.length) === lastOffset - firstOffset + 1n) &&
      types.every((type) => type >= TYPES.gap && type <= maxType),
  )
}

/**
 * Returns the changes for well-formed acknowledgements, or an error if any of them is for a record
 * that the member does not hold. Offsets below the start offset are ignored, so a client may repeat
 * a request, and records may be deleted while they are in flight.
 * @param renewed the member's lock for the records that it renews
 */
export function acknowledge(
  inFlight: InFlight,
  batches: readonly AcknowledgementBatch[],
  renewed: RecordLock,
  settings: ShareGroupSettings,
): InFlightRange[] | ApiError {
  const changes: InFlightRange[] = []
  for (const batch of batches) {
    if (batch.lastOffset < inFlight.startOffset) continue
    if (inFlight.ranges.length === 0)
      return invalidState(
        'Batch record not found. The request batch offsets are not found in the cache.',
      )
    if (batch.lastOffset >= inFlight.endOffset) {
      const which = batch.firstOffset >= inFlight.endOffset ? 'first' : 'last'
      const message = `Batch record not found. The ${which} offset in request is past acquired records.`
      return apiError('INVALID_REQUEST', message)
    }
    for (const { firstOffset, lastOffset, type } of runsOf(batch)) {
      for (const range of inFlight.between(firstOffset, lastOffset)) {
        // Two batches of a well-formed request may have one offset in common.
        if (range.lock === undefined || range.firstOffset === changes.at(-1)?.lastOffset)
          return invalidState(
            'The batch cannot be acknowledged. The batch is not in the acquired state.',
          )
        if (range.lock.memberId !== renewed.memberId)
          return invalidState('Member is not the owner of batch record')
        if (type !== TYPES.renew) changes.push(unlocked(range, type, settings))
        else if (settings.isRenewEnabled) changes.push({ ...range, lock: renewed })
        else return invalidState('Renewing acquisition locks is not enabled for the group.')
      }
    }
  }
  return changes
}

/** Returns acquired records as they are after a release, which archives those at the limit of deliveries. */
export function released(range: InFlightRange, settings: ShareGroupSettings): InFlightRange {
  return unlocked(range, TYPES.release, settings)
}

function unlocked(range: InFlightRange, type: number, settings: ShareGroupSettings): InFlightRange {
  let deliveryState: number = DELIVERY_STATES.archived
  if (type === TYPES.accept) deliveryState = DELIVERY_STATES.acknowledged
  else if (type === TYPES.release && range.deliveryCount < settings.deliveryCountLimit)
    deliveryState = DELIVERY_STATES.available
  return { ...range, deliveryState, lock: undefined }
}

/** Divides a batch into the ranges whose offsets have the same type. */
function* runsOf({
  firstOffset,
  lastOffset,
  acknowledgeTypes: types,
}: AcknowledgementBatch): Generator<{ firstOffset: bigint; lastOffset: bigint; type: number }> {
  for (let start = 0, end = 1; start < types.length; start = end++) {
    const type = types[start] as number
    while (types[end] === type) end++
    yield {
      firstOffset: firstOffset + BigInt(start),
      lastOffset: end === types.length ? lastOffset : firstOffset + BigInt(end - 1),
      type,
    }
  }
}

function invalidState(message: string): ApiError {
  return apiError('INVALID_RECORD_STATE', message)
}
