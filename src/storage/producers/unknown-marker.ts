import { InvalidTxnStateError } from '../../base/errors.ts'

/**
 * The error for a producer's control batch whose type no known release of Kafka writes. It keeps
 * its parent's `name`, because the subclass is not public.
 */
export class UnknownMarkerError extends InvalidTxnStateError {
  override readonly name = 'InvalidTxnStateError'
}
