import { InvalidTxnStateError } from '../../base/errors.ts'

/** A producer's control batch has a type that no known Kafka writes. */
export class UnknownMarkerError extends InvalidTxnStateError {
  override readonly name = 'InvalidTxnStateError'
}
